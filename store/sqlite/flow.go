package sqlite

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/turns"
)

// claimInTurns is Claim for due rows.
func (d *database) claimInTurns(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	rows, err := d.turns.Claim(claimer{d, ctx}, request)
	switch {
	case err == nil:
	case len(rows) == 0 || d.bound != nil:
		return nil, err
	default: // the other rows are committed, and would wait for their leases
		d.logger.Warn("a claim ended before its batch was full", "error", err)
	}
	return rows, nil
}

// claimer implements turns.Store.
type claimer struct {
	*database
	ctx context.Context
}

func (c claimer) Plain(request store.ClaimRequest) ([]store.Claimed, error) {
	return c.claimOldest(c.ctx, request)
}

func (c claimer) Peek(receivers []string) (peek turns.Peek, err error) {
	const what = "look for turns"
	names := jsonArray(receivers)
	if peek.Rules, err = find(c.ctx, c.database, what, turns.ScanRuleRow, ownRulesSQL, names); err == nil {
		peek.Next, err = find(c.ctx, c.database, what, turns.ScanNext, peekSQL, c.now(), names)
	}
	return peek, err
}

const peekSQL = `
SELECT value, ?1,
       (SELECT min(available_at) FROM waybill_delivery INDEXED BY waybill_delivery_due
         WHERE status = 'pending' AND receiver = value AND available_at < ` + ownKeySQL + `),
       (SELECT min(noted_at) FROM waybill_flow_note INDEXED BY waybill_flow_note_order WHERE receiver = value),
       (SELECT turn_at FROM waybill_flow_key INDEXED BY waybill_flow_key_turn
         WHERE receiver = value AND held_at > ` + ownKeySQL + ` ORDER BY turn_at LIMIT 1),
       own.written_at, own.state
  FROM json_each(?2) LEFT JOIN waybill_flow_key AS own ON own.receiver = value AND own.held_at = ` + ownKeySQL

const (
	ruleColumnsSQL = ` receiver, scope, held_at, rules, changed_at, seen_at FROM waybill_flow`

	ownRulesSQL = `SELECT` + ruleColumnsSQL + ` WHERE receiver IN (SELECT value FROM json_each(?1)) AND held_at = ` + ownKeySQL + `
 UNION ALL
SELECT value, 'key', NULL, '{}', NULL, NULL FROM json_each(?1)
 WHERE EXISTS (SELECT * FROM waybill_flow WHERE receiver = value AND held_at > ` + ownKeySQL + `)`

	allRulesSQL = `SELECT` + ruleColumnsSQL + ` GROUP BY receiver, scope`
)

func (c claimer) Declare(receiver, rules string) error {
	defer c.noter.Forget()
	return c.step(c.ctx, func(s *step) error {
		if _, err := s.change(declareSQL, receiver, rules, s.now); err != nil {
			return err
		}
		_, err := s.change(noteFreedSQL, receiver, turns.FreedSearched, s.now, s.now+time.Minute.Microseconds())
		return err
	})
}

// noteFreedSQL is described at turns.FreedSearched.
const noteFreedSQL = `
INSERT INTO waybill_flow_note (receiver, held_at, noted_at)
SELECT ?1, held_at, ?3
  FROM (SELECT held_at, waits, state FROM waybill_flow_key INDEXED BY waybill_flow_key_turn
         WHERE receiver = ?1 AND held_at > ` + ownKeySQL + ` AND turn_at > ?4 AND json_valid(state)
         ORDER BY turn_at DESC LIMIT ?2) AS k
 WHERE CASE waits
       WHEN 'failed' THEN NOT EXISTS (
            SELECT * FROM waybill_history INDEXED BY waybill_history_failed
             WHERE delivery_id = state ->> 'head' AND outcome = 'failed' AND retried_at IS NULL)
       WHEN 'order' THEN NOT EXISTS (
            SELECT * FROM waybill_delivery WHERE id = COALESCE(state ->> 'head', state ->> 'from') AND ` + nextAttemptSQL + ` > ?3)
       END`

const declareSQL = insertRulesSQL + `(?1, 'declared', ` + ownKeySQL + `, ?2, ?3, ?3)
    ON CONFLICT DO UPDATE SET rules = ?2, seen_at = ?3, changed_at = CASE rules WHEN ?2 THEN changed_at ELSE max(?3, changed_at + 1) END`

func (s *step) allRules() ([]turns.RuleRow, error) {
	return collect(s.ctx, s, turns.ScanRuleRow, s.db.sql(allRulesSQL))
}

// noteFired follows the insert of held rows. Their ids are among those of the rows just written.
func (s *step) noteFired(fired turns.Fired, written int) error {
	for _, key := range fired.Sorted() {
		if _, err := s.change(noteFiredSQL, key.Receiver, int64(key.Key), s.now, written); err != nil {
			return err
		}
	}
	return nil
}

const noteFiredSQL = `
INSERT INTO waybill_flow_note (receiver, held_at, noted_at, first_id) VALUES (?, ?, ?, (SELECT max(id) FROM waybill_delivery) - ?)`

// note makes relays look at the keys of ended deliveries.
func (s *step) note(ended []turns.Ended) error {
	if len(ended) == 0 {
		return nil
	}
	notes, err := s.db.noter.Notes(s.db.turns, ended, s.allRules)
	receivers := map[string]bool{}
	for i := 0; i < len(notes) && err == nil; i++ {
		var inserted int64
		note := notes[i]
		if inserted, err = s.change(noteSQL, note.Receiver, int64(note.Key), s.now, note.Postpone.Microseconds(), note.IfShare); inserted > 0 {
			receivers[note.Receiver] = true
		}
	}
	s.db.notifyAtCommit(receivers, true)
	return err
}

const noteSQL = `
INSERT INTO waybill_flow_note (receiver, held_at, noted_at, until)
SELECT receiver, held_at, ?3, ?3 + NULLIF(?4, 0) FROM waybill_flow_key
 WHERE receiver = ?1 AND held_at = ?2 AND (NOT ?5 OR waits = 'share')`

// noteChanged is note for deliveries that an operator has changed.
func (s *step) noteChanged(ids []int64, postpone time.Duration) error {
	if len(ids) == 0 {
		return nil
	}
	changed, err := collect(s.ctx, s, turns.ScanChanged(postpone), s.db.sql(keysOfDeliveriesSQL), jsonArray(ids))
	if err != nil {
		return err
	}
	s.db.noter.Forget()
	return s.note(changed)
}

const keysOfDeliveriesSQL = `
SELECT receiver, target FROM json_each(?1) AS listed CROSS JOIN waybill_delivery AS d ON d.id = listed.value
 UNION
SELECT receiver, target FROM json_each(?1) AS listed
 CROSS JOIN waybill_history INDEXED BY waybill_history_delivery ON delivery_id = listed.value`
