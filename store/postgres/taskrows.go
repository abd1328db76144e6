package postgres

import (
	"context"
	"fmt"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store/internal/scan"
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
	first, last := search.Labels()
	return find(ctx, t.operations, "look up a task", scan.One[int64], findTaskSQL, first, last, search.Event, taskrows.Newest, search.UniqueKey)
}

const findTaskSQL = `
(SELECT id FROM waybill.event WHERE dedupe_key BETWEEN $1::text AND $2::text AND $3::text IN ('', name)
  ORDER BY dedupe_key DESC LIMIT $4::integer)
 UNION ALL
SELECT event_id FROM waybill.delivery WHERE unique_key_1 = $5::text`

func (t taskRows) Unlabelled(ctx context.Context, receiver string, archived bool, after int64) (events []int64, last int64, err error) {
	table, condition := "waybill.delivery", "true"
	if archived {
		table, condition = "waybill.history", taskrows.Archived.SQL(ownKeySQL, endKeySQL)
	}
	rows := table
	if after > 0 { // OFFSET leaves the planner only the primary key
		rows = `(SELECT * FROM ` + table + ` WHERE id > $2::bigint ORDER BY id OFFSET 0) AS newer`
	}
	var newest []int64
	err = t.searching().send(ctx, query(&newest, scan.One, `SELECT COALESCE(max(id), 0) FROM `+table),
		query(&events, scan.One, fmt.Sprintf(unlabelledSQL, rows, condition), receiver, after))
	if err != nil {
		return nil, 0, fmt.Errorf("look for tasks of earlier releases: %w", err)
	}
	return events, newest[0], nil
}

const unlabelledSQL = `
SELECT event_id FROM %s WHERE %s AND receiver = $1::text AND id > $2::bigint
   AND (SELECT dedupe_key IS NULL FROM waybill.event AS e WHERE e.id = event_id)`

// entriesSQL selects the rows of receiver $1 in a state. end follows the query of each index.
func entriesSQL(state taskrows.State, end string) string {
	id, table := `id`, `waybill.delivery`
	if state.Settled() {
		id, table = `delivery_id`, `waybill.history`
	}
	queries := column(state.Conditions(ownKeySQL, endKeySQL), func(c taskrows.Condition) string {
		return `(SELECT ` + id + `, ` + c.At + ` FROM ` + table + ` WHERE receiver = $1::text AND ` + c.SQL + end + `)`
	})
	return `(` + strings.Join(queries, ` UNION ALL `) + `) AS entries` + end
}

func (t taskRows) List(ctx context.Context, s taskrows.Selection, limit int) ([]taskrows.Entry, error) {
	read := func(r scan.Row, e *taskrows.Entry) error { return r.Scan(&e.ID, scan.Time(&e.At)) }
	text := `SELECT * FROM ` + entriesSQL(s.State, ` ORDER BY 2, 1 LIMIT NULLIF($2::bigint, -1)`)
	return find(ctx, t.searching(), "list tasks", read, text, s.Receiver, max(limit, -1))
}

func (t taskRows) Count(ctx context.Context, s taskrows.Selection) (int, error) {
	return findOne(ctx, t.searching(), "count tasks", scan.One[int], `SELECT count(*) FROM `+entriesSQL(s.State, ``), s.Receiver)
}

// inStateSQL is a condition that matches no index, so that rows are read by their ids.
func inStateSQL(state taskrows.State) string {
	return `COALESCE(` + state.SQL(ownKeySQL, endKeySQL) + `, false)`
}

func (t taskRows) Move(ctx context.Context, from taskrows.Selection, ids []int64, to taskrows.State) (moved []int64, err error) {
	lock, run, settle := fmt.Sprintf(lockTasksSQL, inStateSQL(from.State)), runOwedSQL, settleOwedSQL
	if from.State.Settled() {
		lock = fmt.Sprintf(lockSettledSQL, `delivery_id = ANY($1::bigint[]) AND `+inStateSQL(from.State), "true", "ALL")
		run, settle = runSettledSQL, settleAgainSQL
	}
	moved, err = t.changeWithNotes(ctx, 0, func(o *operations) (moved []int64, err error) {
		if outcome, answer := to.Outcome(); to.Settled() {
			err = o.searching().send(ctx, query(&moved, scan.One, lock+settle, ids, outcome, answer))
		} else {
			err = o.searching().send(ctx, append(o.notifyLane(o.laneOf(from.Receiver)), query(&moved, scan.One, lock+run, ids))...)
		}
		return moved, err
	})
	if err != nil {
		return nil, fmt.Errorf("make %s tasks %s: %w", from.State, to, err)
	}
	return moved, nil
}

const (
	lockTasksSQL = `
WITH locked AS MATERIALIZED (SELECT id, event_id FROM waybill.delivery WHERE id = ANY($1::bigint[]) AND %s ORDER BY id FOR UPDATE)`

	runOwedSQL = `
UPDATE waybill.delivery
   SET available_at = ` + unlessHeldSQL + `now() - (cardinality($1) - array_position($1, id)) * interval '1 microsecond' END,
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
    INSERT INTO waybill.delivery (id, event_id, receiver, target, target_digest, attempts, starts, max_attempts, available_at, due_at,
           claimed_by, claimed_at, last_error, unique_key_1, unique_key_2)
    SELECT delivery_id, event_id, receiver, target, target_digest, ` + taskrows.RetriedSQL + `, ` + taskrows.RetriedSQL + `, max_attempts,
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
SELECT delivery_id, event_id, receiver, target, target_digest, $2::text, ` + taskrows.RetriedSQL + `, ` + taskrows.RetriedSQL + `, max_attempts,
       due_at, claimed_by, claimed_at, NULL, NULL, now(), $3::text, error, unique_key_1, unique_key_2
  FROM settled
RETURNING delivery_id`

	rewriteSQL = `
UPDATE waybill.event SET payload = $2::text::json, headers = $3::text::json WHERE id = (SELECT event_id FROM locked) RETURNING id`
)

func (t taskRows) Rewrite(ctx context.Context, delivery int64, payload, headers string) (bool, error) {
	text := fmt.Sprintf(lockTasksSQL, inStateSQL(taskrows.Scheduled)) + rewriteSQL
	events, err := find(ctx, t.operations, "replace the payload of a task", scan.One[int64], text, []int64{delivery}, payload, headers)
	return len(events) > 0, err
}
