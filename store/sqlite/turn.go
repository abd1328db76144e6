package sqlite

import (
	"context"
	"errors"
	"time"

	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
	"github.com/waybill-go/waybill/store/internal/turns"
)

func (c claimer) Turn(request store.ClaimRequest, receiver string, f func(turns.Tables) error) error {
	return c.step(c.ctx, func(s *step) error { return f(&turnTables{step: s, request: request, receiver: receiver}) })
}

// turnTables implements turns.Tables. The write lock of the file is also that of the receiver.
// After an error, further statements are left out.
type turnTables struct {
	*step
	request  store.ClaimRequest
	receiver string
	err      error
}

// readInto adds the rows of a statement to a list.
func readInto[T any](t *turnTables, into *[]T, read func(scan.Row, *T) error, text string, args ...any) {
	if t.err != nil {
		return
	}
	statement, err := t.prepare(text)
	if t.err = err; err != nil {
		return
	}
	rows, err := statement.QueryContext(context.WithoutCancel(t.ctx), args...)
	if t.err = err; err != nil {
		return
	}
	defer rows.Close()
	for t.err == nil && rows.Next() {
		var one T
		t.err = read(rows, &one)
		*into = append(*into, one)
	}
	t.err = errors.Join(t.err, rows.Err())
}

func (t *turnTables) do(text string, args ...any) (changed int64) {
	if t.err == nil {
		changed, t.err = t.change(text, args...)
	}
	return changed
}

func (t *turnTables) Begin(pending, notes, due int) (*turns.Inbox, error) {
	in := &turns.Inbox{Now: time.UnixMicro(t.now).UTC()}
	readInto(t, &in.Rules, turns.ScanRuleRow, `SELECT`+ruleColumnsSQL+` WHERE receiver = ? ORDER BY held_at LIMIT 4`, t.receiver)
	readInto(t, &in.Own, turns.ScanState, stateOfKeySQL, t.receiver, int64(stored.OwnKey))
	readInto(t, &in.Notes, turns.ScanNote, notesSQL(oldestFirst), t.receiver, notes)
	readInto(t, &in.Turns, turns.ScanState, dueTurnsSQL, t.receiver, t.now, due)
	readInto(t, &in.Pending, turns.ScanRow, unheldSQL(oldestFirst), t.receiver, t.now, pending)
	return in, t.err
}

func (t *turnTables) Read(q turns.Query) (found turns.Found, err error) {
	for _, key := range q.States {
		readInto(t, &found.States, turns.ScanState, stateOfKeySQL, t.receiver, int64(key))
	}
	for _, id := range q.IDs {
		readInto(t, &found.Rows, turns.ScanRow, turnRowByIDSQL, id)
	}
	for _, from := range q.Held {
		readInto(t, &found.Held, turns.ScanRow, heldOfKeySQL, t.receiver, int64(from.Key), from.ID, q.PerKey)
		if q.Settings {
			readInto(t, &found.Settings, turns.ScanRuleRow, `SELECT`+ruleColumnsSQL+` WHERE receiver = ? AND held_at = ?`, t.receiver, int64(from.Key))
		}
	}
	if q.Oldest > 0 {
		readInto(t, &found.Pending, turns.ScanRow, unheldSQL(oldestFirst), t.receiver, t.now, q.Oldest)
	}
	if q.Newest > 0 {
		readInto(t, &found.Pending, turns.ScanRow, unheldSQL(newestFirst), t.receiver, t.now, q.Newest)
		readInto(t, &found.Notes, turns.ScanNote, notesSQL(newestFirst), t.receiver, q.Newest)
	}
	if q.Claimed {
		readInto(t, &found.Claimed, turns.ScanRow, turnRowSQL+` INDEXED BY waybill_delivery_claimed WHERE status = 'claimed' AND receiver = ?`, t.receiver)
	}
	return found, t.err
}

func (t *turnTables) Write(c turns.Changes) (claimed []store.Claimed, held int, err error) {
	for _, id := range c.Claim {
		readInto(t, &claimed, scanClaimed, claimChosenSQL, t.request.Relay, t.now, t.request.Lease.Microseconds(), id)
	}
	for i := range claimed {
		claimed[i].ClaimedBy = t.request.Relay
	}
	for _, row := range c.Hold {
		held += int(t.do(`UPDATE waybill_delivery SET available_at = ? WHERE id = ?`, int64(row.Key), row.ID))
	}
	for _, id := range c.Release {
		t.do(`UPDATE waybill_delivery SET status = 'pending', lease_expires_at = NULL, enqueued_at = NULL WHERE id = ?`, id)
	}
	for _, note := range c.Notes {
		t.do(`DELETE FROM waybill_flow_note WHERE id = CAST(? AS INTEGER)`, note.Place)
	}
	for _, key := range c.Forget {
		t.do(`DELETE FROM waybill_flow_key WHERE receiver = ? AND held_at = ?`, t.receiver, int64(key))
	}
	for _, s := range c.Insert {
		t.do(replaceStateSQL, t.receiver, int64(s.Key), s.WrittenAt.UnixMicro(), s.TurnAt.UnixMicro(), string(s.Waits), s.JSON())
	}
	if len(c.Wake) > 0 {
		t.do(wakeSQL, t.receiver, t.now, jsonArray(c.Wake))
	}
	return claimed, held, t.err
}

const (
	ownKeySQL = stored.SQLiteOwnKey
	endKeySQL = stored.SQLiteEndKey
	isHeldSQL = stored.SQLiteIsHeld
)

const (
	stateSQL      = `SELECT held_at, written_at, turn_at, waits, state FROM waybill_flow_key`
	stateOfKeySQL = stateSQL + ` WHERE receiver = ? AND held_at = ?`
	dueTurnsSQL   = stateSQL + ` INDEXED BY waybill_flow_key_turn
 WHERE receiver = ? AND held_at > ` + ownKeySQL + ` AND turn_at <= ? ORDER BY turn_at LIMIT ?`

	replaceStateSQL = `INSERT OR REPLACE INTO waybill_flow_key (receiver, held_at, written_at, turn_at, waits, state) VALUES (?, ?, ?, ?, ?, ?)`

	wakeSQL = `
UPDATE waybill_flow_key SET turn_at = ?2
 WHERE receiver = ?1 AND held_at > ` + ownKeySQL + ` AND turn_at > ?2 AND waits IN (SELECT value FROM json_each(?3))`

	turnRowSQL = `SELECT id, target, ` + owedStatus + `, available_at, due_at, enqueued_at FROM waybill_delivery`

	turnRowByIDSQL = turnRowSQL + ` WHERE id = ?1
 UNION ALL
SELECT delivery_id, '', outcome, NULL, NULL, NULL FROM waybill_history INDEXED BY waybill_history_failed
 WHERE delivery_id = ?1 AND outcome = 'failed' AND retried_at IS NULL`

	heldOfKeySQL = turnRowSQL + ` INDEXED BY waybill_delivery_due
 WHERE status = 'pending' AND receiver = ? AND available_at = ? AND id >= ? ORDER BY id LIMIT ?`

	claimChosenSQL = `
UPDATE waybill_delivery
   SET status = 'claimed', claimed_by = ?1, claimed_at = max(?2, COALESCE(claimed_at + 1, ?2)),
       enqueued_at = ?2, taken_at = NULL, lease_expires_at = ?2 + ?3, available_at = min(available_at, ?2)
 WHERE id = ?4
RETURNING ` + claimedColumns
)

func notesSQL(order string) string {
	return `
SELECT CAST(id AS TEXT), held_at, noted_at, first_id, until FROM waybill_flow_note INDEXED BY waybill_flow_note_order
 WHERE receiver = ? ORDER BY noted_at ` + order + ` LIMIT ?`
}

func unheldSQL(order string) string {
	return turnRowSQL + ` INDEXED BY waybill_delivery_due
 WHERE status = 'pending' AND receiver = ? AND available_at <= ? ORDER BY available_at ` + order + `, id ` + order + ` LIMIT ?`
}
