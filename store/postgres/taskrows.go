package postgres

import (
	"context"
	"fmt"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// TaskRows is for the Outbox and the Inspector of backend/asynq. Applications do not call it.
func (s *Store) TaskRows(tx waybill.Tx) (taskrows.Store, error) { return s.operations.TaskRows(tx) }

func (o *operations) TaskRows(tx waybill.Tx) (taskrows.Store, error) {
	if tx == nil {
		return taskRows{o}, nil
	}
	in := o.withTx(tx)
	return taskRows{in}, in.tx.err
}

// taskRows implements taskrows.Store, which describes its methods.
type taskRows struct{ *operations }

func (t taskRows) Find(ctx context.Context, search taskrows.Search) ([]int64, error) {
	return rows.FindTask(ctx, t, findTaskSQL, search)
}

const findTaskSQL = `
(SELECT id FROM waybill.event WHERE dedupe_key BETWEEN @first::text AND @last::text AND @event::text IN ('', name)
  ORDER BY dedupe_key DESC LIMIT @limit::integer)
 UNION ALL
SELECT event_id FROM waybill.delivery WHERE unique_key_1 = @unique_key::text`

// entriesSQL selects the rows of @receiver in a state. end follows the query of each index.
func entriesSQL(state taskrows.State, end string) string {
	id, table := `id`, `waybill.delivery`
	if state.Settled() {
		id, table = `delivery_id`, `waybill.history`
	}
	queries := column(state.Conditions(ownKeySQL, endKeySQL), func(c taskrows.Condition) string {
		return `(SELECT ` + id + `, ` + c.At + ` FROM ` + table + `
 WHERE receiver = @receiver::text AND ` + c.SQL + end + `)`
	})
	return `(` + strings.Join(queries, ` UNION ALL `) + `) AS entries` + end
}

func (t taskRows) List(ctx context.Context, s taskrows.Selection, limit int) ([]taskrows.Entry, error) {
	text := `SELECT * FROM ` + entriesSQL(s.State, ` ORDER BY 2, 1 LIMIT NULLIF(@limit::bigint, -1)`)
	return rows.ListTasks(ctx, t.searching(), text, s.Receiver, limit)
}

func (t taskRows) Count(ctx context.Context, s taskrows.Selection) (int, error) {
	return rows.CountTasks(ctx, t.searching(), `SELECT count(*) FROM `+entriesSQL(s.State, ``), s.Receiver)
}

// inStateSQL is a condition that matches no index, so that rows are read by their ids.
func inStateSQL(state taskrows.State) string {
	return `COALESCE(` + state.SQL(ownKeySQL, endKeySQL) + `, false)`
}

func (t taskRows) Move(ctx context.Context, from taskrows.Selection, ids []int64, to taskrows.State) ([]int64, error) {
	text := moveSQL(from.State, to)
	moved, err := t.changeAndRequestTurns(ctx, 0, func(o *operations) (moved []int64, err error) {
		if to.Settled() {
			outcome, answer := to.Outcome()
			err = o.searching().send(ctx, query(&moved, scan.One, text, ids, outcome, answer))
		} else {
			err = o.searching().WriteAndNotify(ctx, o.laneOf(from.Receiver), query(&moved, scan.One, text, ids))
		}
		return moved, err
	})
	if err != nil {
		return nil, fmt.Errorf("make %s tasks %s: %w", from.State, to, err)
	}
	return moved, nil
}

// moveSQL returns the statement that moves the deliveries $1. To settle them, it takes the outcome $2 and the answer $3.
func moveSQL(from, to taskrows.State) string {
	const noLimit = -1
	lockOwed := fmt.Sprintf(lockTasksSQL, inStateSQL(from))
	lockSettled := lockSettledSQL(`delivery_id = ANY($1::bigint[]) AND `+inStateSQL(from), "true", noLimit)
	switch {
	case from.Settled() && to.Settled():
		return lockSettled + settleAgainSQL
	case from.Settled():
		return lockSettled + runSettledSQL
	case to.Settled():
		return lockOwed + settleOwedSQL
	}
	return lockOwed + runOwedSQL
}

const (
	lockTasksSQL = `
WITH locked AS MATERIALIZED (
    SELECT id, event_id FROM waybill.delivery WHERE id = ANY($1::bigint[]) AND %s ORDER BY id FOR UPDATE
)`

	runOwedSQL = `
UPDATE waybill.delivery
   SET available_at = ` + unlessHeldSQL + `
       now() - (cardinality($1) - array_position($1, id)) * interval '1 microsecond' END,
       due_at = LEAST(due_at, now())
 WHERE id = ANY(ARRAY(SELECT id FROM locked))
RETURNING id`

	settleOwedSQL = `, ended AS (
    DELETE FROM waybill.delivery WHERE id = ANY(ARRAY(SELECT id FROM locked)) RETURNING *
)` + recordSQL + `
SELECT id, event_id, receiver, target, target_digest, $2::text, attempts, starts, max_attempts,
       due_at, claimed_by, claimed_at, NULL, NULL, now(), $3::text, last_error, unique_key_1, unique_key_2
  FROM ended
RETURNING delivery_id`

	runSettledSQL = `, owed AS (
    INSERT INTO waybill.delivery (id, event_id, receiver, target, target_digest, attempts, starts, max_attempts,
           available_at, due_at, claimed_by, claimed_at, last_error, unique_key_1, unique_key_2)
    SELECT delivery_id, event_id, receiver, target, target_digest,
           ` + taskrows.RetriedSQL + `, ` + taskrows.RetriedSQL + `, max_attempts,
           now() - (cardinality($1) - array_position($1, delivery_id)) * interval '1 microsecond', now(),
           claimed_by, claimed_at, error, unique_key_1,
           CASE WHEN row_number() OVER (PARTITION BY unique_key_2) = 1
                 AND NOT EXISTS (SELECT FROM waybill.delivery AS d WHERE d.unique_key_2 = settled.unique_key_2 OFFSET 0)
                THEN unique_key_2 END
      FROM settled
        ON CONFLICT DO NOTHING
    RETURNING id, event_id
), touched AS (` + touchEventsSQL + `(ARRAY(SELECT event_id FROM owed)))
UPDATE waybill.history SET retried_at = now()
 WHERE id = ANY(ARRAY(SELECT settled.id FROM settled JOIN owed ON owed.id = settled.delivery_id))
RETURNING delivery_id`

	settleAgainSQL = `, replaced AS (
    UPDATE waybill.history SET retried_at = now() WHERE id = ANY(ARRAY(SELECT id FROM settled))
)` + recordSQL + `
SELECT delivery_id, event_id, receiver, target, target_digest, $2::text,
       ` + taskrows.RetriedSQL + `, ` + taskrows.RetriedSQL + `, max_attempts,
       due_at, claimed_by, claimed_at, NULL, NULL, now(), $3::text, error, unique_key_1, unique_key_2
  FROM settled
RETURNING delivery_id`

	rewriteSQL = `
UPDATE waybill.event SET payload = $2::text::json, headers = $3::text::json
 WHERE id = (SELECT event_id FROM locked) RETURNING id`
)

func (t taskRows) Rewrite(ctx context.Context, delivery int64, payload, headers string) (bool, error) {
	text := fmt.Sprintf(lockTasksSQL, inStateSQL(taskrows.Scheduled)) + rewriteSQL
	const what = "replace the payload of a task"
	events, err := find(ctx, t.operations, what, scan.One[int64], text, []int64{delivery}, payload, headers)
	return len(events) > 0, err
}

// FreeKey and Cancelled check their permissions first, because an error would end the caller's transaction.

func (t taskRows) FreeKey(ctx context.Context, key string, expired func(headers map[string]string) bool) (bool, error) {
	holders, err := find(ctx, t.operations, "find the event with a unique key", scan.Event, secondKeyEventSQL, key)
	if err != nil || len(holders) == 0 {
		return err == nil, err
	}
	if !expired(holders[0].Headers) {
		return false, nil
	}
	if allowed, err := findOne(ctx, t.operations, "check a permission", scan.One[bool], mayFreeKeySQL); !allowed {
		return false, err
	}
	if err := t.send(ctx, exec(freeKeySQL, key, holders[0].ID)); err != nil {
		return false, fmt.Errorf("free the unique key of event %d: %w", holders[0].ID, err)
	}
	return true, nil
}

func (t taskRows) Cancelled(ctx context.Context, id int64) (bool, error) {
	if allowed, err := findOne(ctx, t.operations, "check a permission", scan.One[bool], mayReadHistorySQL); !allowed {
		return false, err
	}
	return rows.IsCancelled(ctx, t, id)
}

var secondKeyEventSQL = `
SELECT ` + eventColumnsSQL("NULL") + `
  FROM waybill.event WHERE id = (SELECT event_id FROM waybill.delivery WHERE unique_key_2 = $1::text)`

const (
	mayReadHistorySQL = `SELECT has_table_privilege('waybill.history', 'SELECT')`
	mayFreeKeySQL     = `SELECT has_column_privilege('waybill.delivery', 'unique_key_2', 'UPDATE')`
	freeKeySQL        = `
UPDATE waybill.delivery SET unique_key_2 = NULL WHERE unique_key_2 = $1::text AND event_id = $2::bigint`
)
