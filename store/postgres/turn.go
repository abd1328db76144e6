package postgres

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
	"github.com/waybill-go/waybill/store/internal/turns"
)

// Turn runs f in a transaction with four round trips. It does without Transaction, whose savepoints
// cost as much as these statements.
func (c claimer) Turn(request store.ClaimRequest, receiver string, f func(turns.Tables) error) (err error) {
	t := &turnTables{request: request, receiver: receiver, from: c.claimFrom([]string{receiver})}
	t.notesFrom = c.notesFrom([]string{receiver}, t.from)[0]
	if c.tx != nil {
		t.send = func(_ bool, statements ...statement) error {
			return c.planned().send(c.ctx, append(c.endAbandoned(), statements...)...)
		}
		err = f(t)
	} else {
		err = c.within(c.ctx, func(ctx context.Context) error { return c.inOwnTurn(ctx, t, f) })
	}
	if err != nil {
		return err
	}
	c.starts.includeClaimed(t.claimed)
	if !t.readUntil.IsZero() && receiver != orderedReceiver { // only claimOrdered moves its start
		c.claimed([]string{receiver}, t.from, t.readUntil)
	}
	if t.readNotes {
		c.afterCommit(func() { c.starts.passNotes(receiver, t.oldest, t.mark) })
	}
	c.starts.include(t.released)
	return nil
}

func (o *operations) inOwnTurn(ctx context.Context, t *turnTables, f func(turns.Tables) error) error {
	conn, err := o.pool.Acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release() // the pool closes a connection that is still in a transaction
	before := []statement{exec(`BEGIN ISOLATION LEVEL READ COMMITTED`), o.planned().settings(), exec(turnSettingsSQL, o.timeoutText())}
	t.send = func(last bool, statements ...statement) error {
		for i := range statements {
			statements[i].Text = o.sql(statements[i].Text)
		}
		if statements, before = append(before, statements...), nil; last {
			statements = append(statements, exec(`COMMIT`))
		}
		return pgxSession{conn}.send(ctx, statements)
	}
	err = f(t)
	if conn.Conn().PgConn().TxStatus() != 'I' {
		_, _ = conn.Exec(ctx, `ROLLBACK`)
	}
	return err
}

// turnSettingsSQL is endAbandoned and unflushed.
const turnSettingsSQL = `SELECT set_config('idle_in_transaction_session_timeout', $1::text, true), set_config('synchronous_commit', 'off', true)`

// turnTables implements turns.Tables.
type turnTables struct {
	request   store.ClaimRequest
	receiver  string
	from      []time.Time // see start.go
	notesFrom time.Time
	send      func(last bool, statements ...statement) error

	claimed   []claimedRow
	released  []olderRow
	readUntil time.Time
	readNotes bool  // all of them
	oldest    int64 // open transaction, before the notes were read
	mark      orderMark
}

// Begin takes the lock with a statement of its own, because the snapshots of the others must be newer.
func (t *turnTables) Begin(pending, notes, due int) (*turns.Inbox, error) {
	var locked []bool
	var marks []orderMark
	readMark := func(r scan.Row, m *orderMark) error { return r.Scan(&m.transaction, scan.Time(&m.newest), &t.oldest) }
	in := &turns.Inbox{}
	statements := []statement{
		query(&locked, scan.One, lockTurnSQL, t.receiver),
		query(&marks, readMark, `SELECT txid_current(), now(), txid_snapshot_xmin(txid_current_snapshot())`),
		query(&in.Rules, turns.ScanRuleRow, ownRulesSQL, []string{t.receiver}),
		query(&in.Own, turns.ScanState, statesSQL, t.receiver, []time.Time{stored.OwnKey.Time()}),
		query(&in.Notes, turns.ScanNote, notesSQL("ASC"), t.receiver, t.notesFrom, notes),
		query(&in.Turns, turns.ScanState, dueTurnsSQL, t.receiver, due),
	}
	if pending > 0 {
		statements = append(statements, query(&in.Pending, turns.ScanRow, unheldSQL("ASC"), t.receiver, t.from[0], pending))
	}
	if err := t.send(false, statements...); err != nil || !locked[0] {
		return nil, err
	}
	t.mark, in.Now = marks[0], marks[0].newest
	return in, nil
}

func (t *turnTables) Read(q turns.Query) (found turns.Found, err error) {
	var statements []statement
	add := func(wanted bool, s statement) {
		if wanted {
			statements = append(statements, s)
		}
	}
	keys, ids := heldArgs(q.Held)
	add(len(q.States) > 0, query(&found.States, turns.ScanState, statesSQL, t.receiver, column(q.States, stored.Key.Time)))
	add(len(q.IDs) > 0, query(&found.Rows, turns.ScanRow, turnRowsSQL, q.IDs))
	add(len(keys) > 0, query(&found.Held, turns.ScanRow, heldOfKeysSQL, t.receiver, keys, ids, q.PerKey))
	add(q.Settings, query(&found.Settings, turns.ScanRuleRow, keyRulesSQL, t.receiver, keys))
	add(q.Oldest > 0, query(&found.Pending, turns.ScanRow, unheldSQL("ASC")+lockSQL, t.receiver, t.from[0], q.Oldest))
	add(q.Newest > 0, query(&found.Pending, turns.ScanRow, unheldSQL("DESC"), t.receiver, t.from[0], q.Newest))
	add(q.Newest > 0, query(&found.Notes, turns.ScanNote, notesSQL("DESC"), t.receiver, t.notesFrom, q.Newest))
	add(q.Claimed, query(&found.Claimed, turns.ScanRow, turnRowSQL+` WHERE status = 'claimed' AND array_position(ARRAY[$1::text], receiver) = 1`, t.receiver))
	if len(statements) > 0 {
		err = t.send(false, statements...)
	}
	return found, err
}

func heldArgs(rows []turns.From) (keys []time.Time, ids []int64) {
	return column(rows, func(f turns.From) time.Time { return f.Key.Time() }), column(rows, func(f turns.From) int64 { return f.ID })
}

func (t *turnTables) Write(c turns.Changes) ([]store.Claimed, int, error) {
	var statements []statement
	add := func(rows int, s statement) {
		if rows > 0 {
			statements = append(statements, s)
		}
	}
	var held []int64
	keys, ids := heldArgs(c.Hold)
	keyOf, writtenAt := func(s turns.State) time.Time { return s.Key.Time() }, func(s turns.State) time.Time { return s.WrittenAt }
	add(len(c.Claim), query(&t.claimed, scanClaimed(t.request.Relay), claimChosenSQL,
		t.request.Relay, len(c.Claim), []string{}, t.request.Lease.Microseconds(), c.Claim))
	add(len(c.Hold), query(&held, scan.One, holdSQL, ids, keys))
	add(len(c.Release), query(&t.released, scanOlder, releaseQueuedSQL, c.Release))
	add(len(c.Notes), exec(deleteNotesSQL, column(c.Notes, func(n turns.Note) string { return n.Place })))
	add(len(c.Delete), exec(deleteStatesSQL, t.receiver, column(c.Delete, keyOf), column(c.Delete, writtenAt)))
	add(len(c.Insert), exec(insertStatesSQL, t.receiver, column(c.Insert, keyOf), column(c.Insert, writtenAt),
		column(c.Insert, func(s turns.State) time.Time { return s.TurnAt }),
		column(c.Insert, func(s turns.State) string { return string(s.Waits) }), column(c.Insert, turns.State.JSON)))
	add(len(c.Forget), exec(forgetLocksSQL, column(c.Forget, stored.Key.Time)))
	add(len(c.Wake), exec(wakeSQL, t.receiver, column(c.Wake, func(r flow.Reason) string { return string(r) })))
	if err := t.send(true, statements...); err != nil {
		return nil, 0, err
	}
	t.readUntil, t.readNotes = c.ReadUntil, c.AllNotes
	return turns.InOrder(claimedOf(t.claimed), c.Claim), len(held), nil
}

const (
	ownKeySQL = stored.PostgresOwnKey
	endKeySQL = stored.PostgresEndKey
	isHeldSQL = stored.PostgresIsHeld
)

// The table's OID separates the lock from other namespaces and from the application's locks.
const lockTurnSQL = `SELECT pg_try_advisory_xact_lock('waybill.flow_key'::regclass::oid::integer, hashtext($1::text))`

// A lookup of a state begins with its newest version, because an old snapshot keeps the others.
const (
	newestStateSQL = ` ORDER BY written_at DESC LIMIT 1`
	stateSQL       = `SELECT held_at, written_at, turn_at, waits, state FROM waybill.flow_key`

	statesSQL = `
SELECT s.* FROM unnest($2::timestamptz[]) AS k (at)
 CROSS JOIN LATERAL (` + stateSQL + ` WHERE receiver = $1::text AND held_at = k.at` + newestStateSQL + `) AS s`

	dueTurnsSQL = stateSQL + `
 WHERE receiver = $1::text AND held_at > ` + ownKeySQL + ` AND turn_at <= now() AND turn_at >= COALESCE((
       SELECT turn_at FROM waybill.flow_key WHERE receiver = $1::text AND held_at = ` + ownKeySQL + newestStateSQL + `), '-infinity')
 ORDER BY turn_at LIMIT $2::integer`

	deleteStatesSQL = `
DELETE FROM waybill.flow_key WHERE ctid = ANY(ARRAY(
       SELECT s.ctid FROM unnest($2::timestamptz[], $3::timestamptz[]) AS k (at, written)
        CROSS JOIN LATERAL (
              SELECT ctid FROM waybill.flow_key WHERE receiver = $1::text AND held_at = k.at AND written_at = k.written LIMIT 1) AS s))`

	insertStatesSQL = `
INSERT INTO waybill.flow_key (receiver, held_at, written_at, turn_at, waits, state)
SELECT $1::text, held_at, written_at, turn_at, waits, state::json
  FROM unnest($2::timestamptz[], $3::timestamptz[], $4::timestamptz[], $5::text[], $6::text[]) AS k (held_at, written_at, turn_at, waits, state)`

	wakeSQL = `
UPDATE waybill.flow_key SET turn_at = now()
 WHERE receiver = $1::text AND held_at > ` + ownKeySQL + ` AND turn_at > now() AND waits = ANY($2::text[])`

	// The next Fire inserts the row again.
	forgetLocksSQL = `
DELETE FROM waybill.flow_lock WHERE ctid = ANY(ARRAY(
       SELECT ctid FROM waybill.flow_lock WHERE held_at = ANY($1::timestamptz[])` + lockSQL + `))`

	deleteNotesSQL = `DELETE FROM waybill.flow_note WHERE ctid = ANY($1::text[]::tid[])`
)

func notesSQL(order string) string {
	return `
SELECT ctid::text, held_at, noted_at, first_id, until FROM waybill.flow_note
 WHERE receiver = $1::text AND noted_at >= $2::timestamptz ORDER BY noted_at ` + order + ` LIMIT $3::integer`
}

func unheldSQL(order string) string {
	return turnRowSQL + `
 WHERE status = 'pending' AND receiver = $1::text AND available_at >= $2::timestamptz AND available_at <= now()
 ORDER BY available_at ` + order + `, id ` + order + ` LIMIT $3::integer`
}

const (
	turnRowSQL = `SELECT id, target, ` + owedStatusSQL + `, available_at, due_at, enqueued_at FROM waybill.delivery`

	// One statement reads both tables, because a row can move between two.
	turnRowsSQL = turnRowSQL + ` WHERE id = ANY($1::bigint[])
 UNION ALL
SELECT delivery_id, '', outcome, NULL, NULL, NULL FROM waybill.history
 WHERE delivery_id = ANY($1::bigint[]) AND outcome = 'failed' AND retried_at IS NULL`

	// With an equality, the planner could read the rows by the primary key.
	heldOfKeysSQL = `
SELECT d.* FROM unnest($2::timestamptz[], $3::bigint[]) AS k (at, first)
 CROSS JOIN LATERAL (` + turnRowSQL + `
        WHERE status = 'pending' AND receiver = $1::text AND (available_at, id) >= (k.at, k.first) AND available_at <= k.at
        ORDER BY available_at, id LIMIT $4::integer) AS d`

	holdSQL = `
UPDATE waybill.delivery SET available_at = ($2::timestamptz[])[array_position($1::bigint[], id)]
 WHERE ctid = ANY(ARRAY(
       SELECT ctid FROM waybill.delivery
        WHERE id = ANY($1::bigint[]) AND status || '' = 'pending' AND available_at <= now()` + lockSQL + `))
RETURNING id`

	releaseQueuedSQL = `
UPDATE waybill.delivery SET status = 'pending', lease_expires_at = NULL, enqueued_at = NULL
 WHERE ctid = ANY(ARRAY(
       SELECT ctid FROM waybill.delivery
        WHERE id = ANY($1::bigint[]) AND status || '' = 'claimed' AND taken_at IS NULL` + lockSQL + `))
RETURNING receiver, available_at`
)

var claimChosenSQL = claimSetSQL + `, available_at = LEAST(available_at, now())` + candidatesSQL("pending", "true") + claimReturningSQL
