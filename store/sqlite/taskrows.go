package sqlite

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store/internal/rows"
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
	return rows.FindTask(ctx, t, findTaskSQL, search)
}

const findTaskSQL = `
SELECT * FROM (
    SELECT id FROM waybill_event INDEXED BY waybill_event_dedupe_key
     WHERE dedupe_key BETWEEN @first AND @last AND @event IN ('', name) ORDER BY dedupe_key DESC LIMIT @limit)
 UNION ALL
SELECT event_id FROM waybill_delivery INDEXED BY waybill_delivery_unique_key_1 WHERE unique_key_1 = @unique_key`

// entriesSQL selects the rows of @receiver in a state. end follows the query of each index.
func entriesSQL(state taskrows.State, end string) string {
	id, table := `id`, `waybill_delivery`
	if state.Settled() {
		id, table = `delivery_id`, `waybill_history`
	}
	var queries []string
	for _, c := range state.Conditions(ownKeySQL, endKeySQL) {
		query := `SELECT ` + id + `, ` + c.At + ` FROM ` + table + ` WHERE receiver = @receiver AND ` + c.SQL + end
		queries = append(queries, `SELECT * FROM (`+query+`)`)
	}
	return atNowSQL(strings.Join(queries, ` UNION ALL `)) + end
}

func inStateSQL(state taskrows.State) string { return atNowSQL(state.SQL(ownKeySQL, endKeySQL)) }

// atNowSQL puts the store's clock into the conditions of package taskrows.
func atNowSQL(text string) string { return `(` + strings.ReplaceAll(text, `now()`, `@now`) + `)` }

func (t taskRows) List(ctx context.Context, s taskrows.Selection, limit int) ([]taskrows.Entry, error) {
	text := `SELECT * FROM ` + entriesSQL(s.State, ` ORDER BY 2, 1 LIMIT @limit`)
	return rows.ListTasks(ctx, t.searching(), text, s.Receiver, limit)
}

func (t taskRows) Count(ctx context.Context, s taskrows.Selection) (int, error) {
	return rows.CountTasks(ctx, t.searching(), `SELECT count(*) FROM `+entriesSQL(s.State, ``), s.Receiver)
}

func (t taskRows) Move(ctx context.Context, from taskrows.Selection, ids []int64, to taskrows.State) ([]int64, error) {
	change, cleanUp := moveSQL(from.State, to)
	what := fmt.Sprintf("make %s tasks %s", from.State, to)
	return write(ctx, t.database, what, func(s *step) (moved []int64, err error) {
		for i, id := range ids {
			args := named.Args{"id": id}
			if to.Settled() {
				args["outcome"], args["answer"] = to.Outcome()
			} else {
				args["due"] = s.now - int64(len(ids)-1-i) // one microsecond apart, in the order of ids
			}
			changed, err := s.change(change, args)
			if err == nil && changed > 0 && cleanUp != "" {
				_, err = s.change(cleanUp, named.Args{"id": id})
			}
			if err != nil {
				return nil, fmt.Errorf("delivery %d: %w", id, err)
			}
			if changed > 0 {
				moved = append(moved, id)
			}
		}
		if !to.Settled() {
			t.notifyAtCommit(map[string]bool{from.Receiver: true}, changedRows)
		}
		return moved, s.requestTurnsOfChanged(moved, 0)
	})
}

// moveSQL returns the statement that gives delivery @id its new state, and the one that ends its old state.
// The second is empty if the row stays in its table.
func moveSQL(from, to taskrows.State) (change, cleanUp string) {
	owed := ` WHERE id = @id AND ` + inStateSQL(from)
	settled := ` WHERE delivery_id = @id AND ` + inStateSQL(from)
	replace := `UPDATE waybill_history SET retried_at = @now` + settled
	switch {
	case from.Settled() && to.Settled():
		return settleAgainSQL + settled, replace
	case from.Settled():
		return runSettledSQL + settled, replace
	case to.Settled():
		return settleOwedSQL + owed, `DELETE FROM waybill_delivery` + owed
	}
	return runOwedSQL + owed, ""
}

const (
	recordMoveSQL = `
INSERT INTO waybill_history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts,
       max_attempts, due_at, claimed_by, claimed_at, ended_at, answer, error, unique_key_1, unique_key_2)`

	runOwedSQL = `UPDATE waybill_delivery SET available_at = ` + unlessHeldSQL + `@due END, due_at = min(due_at, @now)`

	settleOwedSQL = recordMoveSQL + `
SELECT id, event_id, receiver, target, target_digest, @outcome, attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, @now, @answer, last_error, unique_key_1, unique_key_2
  FROM waybill_delivery`

	settleAgainSQL = recordMoveSQL + `
SELECT delivery_id, event_id, receiver, target, target_digest, @outcome,
       ` + taskrows.RetriedSQL + `, ` + taskrows.RetriedSQL + `, max_attempts,
       due_at, claimed_by, claimed_at, @now, @answer, error, unique_key_1, unique_key_2
  FROM waybill_history`

	runSettledSQL = `
INSERT OR IGNORE INTO waybill_delivery (id, event_id, receiver, target, target_digest, attempts, starts, max_attempts,
       available_at, due_at, claimed_by, claimed_at, last_error, unique_key_1, unique_key_2)
SELECT delivery_id, event_id, receiver, target, target_digest,
       ` + taskrows.RetriedSQL + `, ` + taskrows.RetriedSQL + `, max_attempts, @due, @now,
       claimed_by, claimed_at, error, unique_key_1,
       CASE WHEN NOT EXISTS (SELECT * FROM waybill_delivery AS d INDEXED BY waybill_delivery_unique_key_2
                              WHERE d.unique_key_2 = h.unique_key_2)
            THEN unique_key_2 END
  FROM waybill_history AS h`

	rewriteSQL = `
UPDATE waybill_event SET payload = @payload, headers = @headers
 WHERE id = (SELECT event_id FROM waybill_delivery WHERE id = @id AND %s)`
)

func (t taskRows) Rewrite(ctx context.Context, delivery int64, payload, headers string) (bool, error) {
	return write(ctx, t.database, "replace the payload of a task", func(s *step) (bool, error) {
		text := fmt.Sprintf(rewriteSQL, inStateSQL(taskrows.Scheduled))
		changed, err := s.change(text, named.Args{"id": delivery, "payload": payload, "headers": headers})
		return changed > 0, err
	})
}

func (t taskRows) FreeKey(ctx context.Context, key string, expired func(headers map[string]string) bool) (bool, error) {
	return write(ctx, t.database, "free a unique key", func(s *step) (bool, error) {
		holder, err := s.prepare(secondKeyHeadersSQL)
		if err != nil {
			return false, err
		}
		var encoded []byte
		switch err := holder.QueryRowContext(s.ctx, key).Scan(&encoded); {
		case errors.Is(err, sql.ErrNoRows):
			return true, nil
		case err != nil:
			return false, err
		}
		var headers map[string]string
		if err := json.Unmarshal(encoded, &headers); err != nil || !expired(headers) {
			return false, err
		}
		_, err = s.change(freeKeySQL, key)
		return err == nil, err
	})
}

func (t taskRows) Cancelled(ctx context.Context, id int64) (bool, error) {
	return rows.IsCancelled(ctx, t, id)
}

const (
	secondKeyHeadersSQL = `
SELECT COALESCE(headers, '{}') FROM waybill_event
 WHERE id = (SELECT event_id FROM waybill_delivery WHERE unique_key_2 = ?)`
	freeKeySQL = `UPDATE waybill_delivery SET unique_key_2 = NULL WHERE unique_key_2 = ?`
)
