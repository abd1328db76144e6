package sqlite

import (
	"context"
	"fmt"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// TaskRows is for the Outbox and the Inspector of backend/asynq. Applications do not call it.
func (s *Store) TaskRows(tx waybill.Tx) (taskrows.Store, error) { return s.db.TaskRows(tx) }

func (d *database) TaskRows(tx waybill.Tx) (taskrows.Store, error) {
	if tx == nil {
		return taskRows{d}, nil
	}
	callers, err := callersTx(tx)
	return taskRows{d.withTx(callers)}, err
}

// ReadQueued returns no tasks, because it saves only round trips, and SQLite has none.
func (d *database) ReadQueued(context.Context, []int64) (map[int64]taskrows.Queued, error) {
	return nil, nil
}

// taskRows implements taskrows.Store, which describes its methods.
type taskRows struct{ *database }

func (t taskRows) Find(ctx context.Context, search taskrows.Search) ([]int64, error) {
	first, last := search.Labels()
	return find(ctx, t.database, "look up a task", scan.One[int64], findTaskSQL, first, last, search.Event, taskrows.Newest, search.UniqueKey)
}

const findTaskSQL = `
SELECT * FROM (
    SELECT id FROM waybill_event INDEXED BY waybill_event_dedupe_key
     WHERE dedupe_key BETWEEN ?1 AND ?2 AND ?3 IN ('', name) ORDER BY dedupe_key DESC LIMIT ?4)
 UNION ALL
SELECT event_id FROM waybill_delivery INDEXED BY waybill_delivery_unique_key_1 WHERE unique_key_1 = ?5`

func (t taskRows) Unlabelled(ctx context.Context, receiver string, archived bool, after int64) (events []int64, last int64, err error) {
	const what = "look for tasks of earlier releases"
	table := `waybill_delivery`
	if archived {
		table = `waybill_history`
	}
	if last, err = findOne(ctx, t.database, what, scan.One[int64], `SELECT COALESCE(max(id), 0) FROM `+table); err != nil {
		return nil, 0, err
	}
	events, err = find(ctx, t.searching(), what, scan.One[int64], unlabelledSQL(archived, after), receiver, after)
	return events, last, err
}

func unlabelledSQL(archived bool, after int64) string {
	rows := `waybill_delivery NOT INDEXED WHERE true` // NOT INDEXED leaves the primary key
	switch {
	case archived && after == 0:
		rows = `waybill_history INDEXED BY waybill_history_failed WHERE ` + inStateSQL(taskrows.Archived)
	case archived:
		rows = `waybill_history NOT INDEXED WHERE ` + inStateSQL(taskrows.Archived)
	}
	return `SELECT event_id FROM ` + rows + ` AND receiver = ?1 AND id > ?2
   AND (SELECT dedupe_key IS NULL FROM waybill_event AS e WHERE e.id = event_id)`
}

// entriesSQL selects the rows of receiver ?2 in a state at time ?1. end follows the query of each index.
func entriesSQL(state taskrows.State, end string) string {
	id, table := `id`, `waybill_delivery`
	if state.Settled() {
		id, table = `delivery_id`, `waybill_history`
	}
	var queries []string
	for _, c := range state.Conditions(ownKeySQL, endKeySQL) {
		queries = append(queries, `SELECT * FROM (SELECT `+id+`, `+c.At+` FROM `+table+` WHERE receiver = ?2 AND `+c.SQL+end+`)`)
	}
	return atTimeSQL(strings.Join(queries, ` UNION ALL `)) + end
}

func inStateSQL(state taskrows.State) string {
	return atTimeSQL(state.SQL(ownKeySQL, endKeySQL))
}

func atTimeSQL(text string) string { return `(` + strings.ReplaceAll(text, `now()`, `?1`) + `)` }

func (t taskRows) List(ctx context.Context, s taskrows.Selection, limit int) ([]taskrows.Entry, error) {
	read := func(r scan.Row, e *taskrows.Entry) error { return r.Scan(&e.ID, scan.Time(&e.At)) }
	return find(ctx, t.searching(), "list tasks", read, `SELECT * FROM `+entriesSQL(s.State, ` ORDER BY 2, 1 LIMIT ?3`), t.now(), s.Receiver, limit)
}

func (t taskRows) Count(ctx context.Context, s taskrows.Selection) (int, error) {
	return findOne(ctx, t.searching(), "count tasks", scan.One[int], `SELECT count(*) FROM `+entriesSQL(s.State, ``), t.now(), s.Receiver)
}

func (t taskRows) Move(ctx context.Context, from taskrows.Selection, ids []int64, to taskrows.State) ([]int64, error) {
	statements := moveSQL(from.State, to)
	outcome, answer := to.Outcome()
	return write(ctx, t.database, fmt.Sprintf("make %s tasks %s", from.State, to), func(s *step) (moved []int64, err error) {
	rows:
		for i, id := range ids {
			for _, text := range statements {
				changed, err := s.change(text, s.now, id, outcome, answer, len(ids)-1-i)
				if err != nil {
					return nil, fmt.Errorf("delivery %d: %w", id, err)
				}
				if changed == 0 {
					continue rows
				}
			}
			moved = append(moved, id)
		}
		if !to.Settled() {
			t.notifyAtCommit(map[string]bool{from.Receiver: true}, true)
		}
		return moved, s.noteChanged(moved, 0)
	})
}

// moveSQL returns the statements that move one row. Their parameters are the time, the id, the
// outcome, the answer, and the number of rows that follow.
func moveSQL(from, to taskrows.State) []string {
	owed, settled := ` WHERE id = ?2 AND `+inStateSQL(from), ` WHERE delivery_id = ?2 AND `+inStateSQL(from)
	replace := `UPDATE waybill_history SET retried_at = ?1` + settled
	switch {
	case from.Settled() && to.Settled():
		return []string{settleAgainSQL + settled, replace}
	case from.Settled():
		return []string{runSettledSQL + settled, replace}
	case to.Settled():
		return []string{settleOwedSQL + owed, `DELETE FROM waybill_delivery` + owed}
	}
	return []string{`UPDATE waybill_delivery SET available_at = ` + unlessHeldSQL + `?1 - ?5 END, due_at = min(due_at, ?1)` + owed}
}

const (
	recordMoveSQL = `
INSERT INTO waybill_history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, ended_at, answer, error, unique_key_1, unique_key_2)`

	settleOwedSQL = recordMoveSQL + `
SELECT id, event_id, receiver, target, target_digest, ?3, attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, ?1, ?4, last_error, unique_key_1, unique_key_2
  FROM waybill_delivery`

	settleAgainSQL = recordMoveSQL + `
SELECT delivery_id, event_id, receiver, target, target_digest, ?3, ` + taskrows.RetriedSQL + `, ` + taskrows.RetriedSQL + `, max_attempts,
       due_at, claimed_by, claimed_at, ?1, ?4, error, unique_key_1, unique_key_2
  FROM waybill_history`

	runSettledSQL = `
INSERT OR IGNORE INTO waybill_delivery (id, event_id, receiver, target, target_digest, attempts, starts, max_attempts, available_at, due_at,
       claimed_by, claimed_at, last_error, unique_key_1, unique_key_2)
SELECT delivery_id, event_id, receiver, target, target_digest, ` + taskrows.RetriedSQL + `, ` + taskrows.RetriedSQL + `, max_attempts, ?1 - ?5, ?1,
       claimed_by, claimed_at, error, unique_key_1,
       CASE WHEN NOT EXISTS (SELECT * FROM waybill_delivery AS d INDEXED BY waybill_delivery_unique_key_2 WHERE d.unique_key_2 = h.unique_key_2)
            THEN unique_key_2 END
  FROM waybill_history AS h`

	rewriteSQL = `UPDATE waybill_event SET payload = ?3, headers = ?4 WHERE id = (SELECT event_id FROM waybill_delivery WHERE id = ?2 AND %s)`
)

func (t taskRows) Rewrite(ctx context.Context, delivery int64, payload, headers string) (bool, error) {
	return write(ctx, t.database, "replace the payload of a task", func(s *step) (bool, error) {
		changed, err := s.change(fmt.Sprintf(rewriteSQL, inStateSQL(taskrows.Scheduled)), s.now, delivery, payload, headers)
		return changed > 0, err
	})
}
