package postgres

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/schema"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
	"github.com/waybill-go/waybill/store/internal/turns"
)

// hasFlow reports whether the tables for order and limits exist.
func (o *operations) hasFlow() bool { return o.format.Load() >= schema.PostgresFlow }

// noticeMigration lets a running process use tables that were added after its check.
func (o *operations) noticeMigration() []statement {
	if o.hasFlow() {
		return nil
	}
	each := func(scan.Row) error {
		o.format.Store(schema.PostgresFlow)
		return nil
	}
	return []statement{{Text: migratedSQL, Reset: func() {}, Each: each}}
}

const migratedSQL = `SELECT true FROM waybill.version WHERE version = '4' AND to_regclass('waybill.flow_key') IS NOT NULL`

// claimInTurns is Claim for due rows, in tables that can have order and limits.
func (o *operations) claimInTurns(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	rows, err := o.turns.Claim(claimer{o, ctx}, request)
	switch {
	case err == nil:
	case len(rows) == 0 || o.tx != nil:
		return nil, err
	default: // the other rows are committed, and would wait for their leases
		o.logger.Warn("a claim ended before its batch was full", "error", err)
	}
	return rows, nil
}

// claimer implements turns.Store.
type claimer struct {
	*operations
	ctx context.Context
}

func (c claimer) Plain(request store.ClaimRequest) ([]store.Claimed, error) {
	return c.claimDue(c.ctx, request)
}

func (c claimer) Peek(receivers []string) (peek turns.Peek, err error) {
	err = c.planned().send(c.ctx, c.peekStatements(&peek, receivers, c.claimFrom(receivers), turns.Horizon)...)
	return peek, err
}

func (o *operations) peekStatements(peek *turns.Peek, receivers []string, from []time.Time, horizon time.Duration) []statement {
	return []statement{
		query(&peek.Rules, turns.ScanRuleRow, ownRulesSQL, receivers),
		query(&peek.Next, turns.ScanNext, peekSQL, receivers, from, horizon.Microseconds(), o.notesFrom(receivers, from)),
	}
}

const peekSQL = `
SELECT r.receiver, now(),
       (SELECT available_at FROM waybill.delivery
         WHERE status = 'pending' AND receiver = r.receiver AND available_at >= r.start AND available_at < ` + ownKeySQL + `
         ORDER BY available_at LIMIT 1),
       (SELECT noted_at FROM waybill.flow_note WHERE receiver = r.receiver AND noted_at >= r.notes ORDER BY noted_at LIMIT 1),
       (SELECT turn_at FROM waybill.flow_key
         WHERE receiver = r.receiver AND held_at > ` + ownKeySQL + `
           AND turn_at >= COALESCE(own.turn_at, '-infinity') AND turn_at <= now() + $3::bigint * interval '1 microsecond'
         ORDER BY turn_at LIMIT 1),
       own.written_at, own.state
  FROM unnest($1::text[], $2::timestamptz[], $4::timestamptz[]) AS r (receiver, start, notes)
  LEFT JOIN LATERAL (` + stateSQL + ` WHERE receiver = r.receiver AND held_at = ` + ownKeySQL + newestStateSQL + `) AS own ON true`

const (
	ruleColumnsSQL = ` receiver, scope, held_at, rules::text, changed_at, seen_at FROM waybill.flow`

	// A receiver has up to three rows of its own. One more shows whether a key has a setting.
	ownRulesSQL = `
SELECT f.* FROM unnest($1::text[]) AS r (name)
 CROSS JOIN LATERAL (SELECT` + ruleColumnsSQL + ` WHERE receiver = r.name ORDER BY held_at LIMIT 4) AS f`

	keyRulesSQL = `SELECT` + ruleColumnsSQL + ` WHERE receiver = $1::text AND held_at = ANY($2::timestamptz[])`
	allRulesSQL = `SELECT DISTINCT ON (receiver, scope)` + ruleColumnsSQL
)

func (c claimer) Declare(receiver, rules string) error {
	defer c.noter.Forget()
	if err := c.send(c.ctx, exec(declareSQL, receiver, rules)); err != nil {
		return err
	}
	if err := c.planned().send(c.ctx, exec(noteFreedSQL, receiver, turns.FreedSearched)); err != nil {
		c.logger.WarnContext(c.ctx, "the search for freed keys failed, so they go on later", "receiver", receiver, "error", err)
	}
	return nil
}

// noteFreedSQL is described at turns.FreedSearched.
const noteFreedSQL = `
INSERT INTO waybill.flow_note (receiver, held_at, noted_at)
SELECT $1::text, held_at, ` + notedAtSQL + `
  FROM (SELECT held_at, waits, state FROM waybill.flow_key
         WHERE receiver = $1::text AND held_at > ` + ownKeySQL + ` AND turn_at > now() + interval '1 minute'
         ORDER BY turn_at DESC LIMIT $2::integer) AS k
 WHERE CASE waits
       WHEN 'failed' THEN NOT EXISTS (
            SELECT FROM waybill.history
             WHERE delivery_id = (state->>'head')::bigint AND outcome = 'failed' AND retried_at IS NULL OFFSET 0)
       WHEN 'order' THEN NOT EXISTS (
            SELECT FROM waybill.delivery
             WHERE id = COALESCE(state->>'head', state->>'from')::bigint AND ` + nextAttemptSQL + ` > now() OFFSET 0)
       END`

const declareSQL = `
INSERT INTO waybill.flow AS f (receiver, scope, held_at, rules, changed_at, seen_at)
VALUES ($1::text, 'declared', ` + ownKeySQL + `, $2::text::json, now(), now())
    ON CONFLICT (receiver, held_at, scope) DO UPDATE SET rules = excluded.rules, seen_at = now(),
       changed_at = CASE WHEN f.rules::text = $2::text THEN f.changed_at ELSE ` + changedSQL + ` END`

const changedSQL = `GREATEST(now(), f.changed_at + interval '1 microsecond')`

// blockingReceivers returns those for which a failed delivery blocks its key.
func (o *operations) blockingReceivers(ctx context.Context) ([]string, error) {
	if !o.hasFlow() {
		return []string{}, nil
	}
	rows, err := find(ctx, o, "read which receivers are ordered", turns.ScanRuleRow, allRulesSQL)
	return turns.Blocking(rows), err
}

// holdStatement begins a Fire that writes held rows. It locks the ordered keys before their ids are drawn.
func (o *operations) holdStatement(fired turns.Fired, ordered []string) statement {
	keys := fired.Sorted()
	return exec(o.sql(holdFiredSQL), lockedRows(ordered), column(keys, receiverOfKey), column(keys, heldAtOfKey))
}

func receiverOfKey(k turns.ReceiverKey) string  { return k.Receiver }
func heldAtOfKey(k turns.ReceiverKey) time.Time { return k.Key.Time() }

const holdFiredSQL = `
WITH locked AS (` + lockKeysSQL + `
)
INSERT INTO waybill.flow_note (receiver, held_at, noted_at, first_id)
SELECT receiver, held_at, ` + notedAtSQL + `, (SELECT COALESCE(pg_sequence_last_value('waybill.delivery_id_seq'), 0))
  FROM unnest($2::text[], $3::timestamptz[]) AS k (receiver, held_at)`

// noteTimeout is short, because a key gets its turn also without a note.
const noteTimeout = 2 * time.Second

// note makes relays look at the keys of ended deliveries. It follows their commit, so that no
// fault here can undo an outcome.
func (o *operations) note(ctx context.Context, ended []turns.Ended) {
	if !o.hasFlow() || len(ended) == 0 {
		return
	}
	if o.tx != nil && o.tx.state != nil && !o.tx.nested { // a receiver's transaction can be SERIALIZABLE
		outside := *o
		outside.tx = nil
		o.afterCommit(func() { outside.note(context.WithoutCancel(ctx), ended) })
		return
	}
	if o.tx == nil { // a timeout would end the transaction
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, noteTimeout)
		defer cancel()
	}
	if err := o.writeNotes(ctx, ended, false); err != nil {
		o.logger.WarnContext(ctx, "relays were not notified of ended deliveries, so their keys go on later", "deliveries", len(ended), "error", err)
	}
}

// writeNotes leaves out keys without a state, unless newKeys is set.
func (o *operations) writeNotes(ctx context.Context, ended []turns.Ended, newKeys bool) error {
	notes, err := o.noter.Notes(o.turns, ended, func() ([]turns.RuleRow, error) {
		return find(ctx, o, "read the limits", turns.ScanRuleRow, allRulesSQL)
	})
	if err != nil || len(notes) == 0 {
		return err
	}
	var lanes []string
	for _, note := range notes {
		if lane := o.laneOf(note.Receiver); !o.pollOnly && !slices.Contains(lanes, lane) {
			lanes = append(lanes, lane)
		}
	}
	var noted []int64
	if err := o.planned().send(ctx, o.unflushed(o.noteStatement(&noted, notes, lanes, newKeys))...); err != nil || len(noted) == 0 {
		return err
	}
	o.afterCommit(func() { // a relay of this process needs no notification from the database
		for _, lane := range lanes {
			o.listeners.Notify(lane)
		}
	})
	return nil
}

// noteStatement returns a row if it has inserted a note. It notifies the lanes without a relay in this process.
func (o *operations) noteStatement(noted *[]int64, notes []turns.NewNote, lanes []string, newKeys bool) statement {
	allowed, now := []string{}, time.Now()
	for _, lane := range lanes {
		if !o.listeners.Has(lane) && o.notices.allow(lane, now) {
			allowed = append(allowed, lane)
		}
	}
	keys := column(notes, func(n turns.NewNote) turns.ReceiverKey { return n.ReceiverKey })
	return query(noted, scan.One, noteSQL, column(keys, receiverOfKey), column(keys, heldAtOfKey),
		column(notes, func(n turns.NewNote) int64 { return n.Postpone.Microseconds() }), o.dueChannel(), allowed,
		column(notes, func(n turns.NewNote) bool { return n.IfShare }), newKeys)
}

const noteSQL = `
WITH noted AS (
    INSERT INTO waybill.flow_note (receiver, held_at, noted_at, until)
    SELECT name, at, ` + notedAtSQL + `, ` + notedAtSQL + ` + NULLIF(wait, 0) * interval '1 microsecond'
      FROM unnest($1::text[], $2::timestamptz[], $3::bigint[], $6::boolean[]) AS n (name, at, wait, if_share)
     WHERE $7::boolean AND NOT if_share
        OR (SELECT NOT if_share OR waits = 'share' FROM waybill.flow_key WHERE receiver = name AND held_at = at` + newestStateSQL + `)
    RETURNING true
)
SELECT (SELECT count(pg_notify($4::text, lane)) FROM unnest($5::text[]) AS lane) WHERE EXISTS (SELECT FROM noted)`

// changeWithNotes runs an operator's change, and notes the keys of the deliveries that it returns.
// Both are one transaction, so that no key waits without a cause. A key without a state also gets its
// note, because a claim can write the state before this commit.
func (o *operations) changeWithNotes(
	ctx context.Context, postpone time.Duration, change func(*operations) ([]int64, error),
) (ids []int64, err error) {
	hasKeys, err := o.findFlow(ctx)
	if hasKeys {
		hasKeys, err = findOne(ctx, o, "look for keys", scan.One[bool], hasKeysSQL)
	}
	switch {
	case err != nil:
		return nil, err
	case !hasKeys:
		return change(o)
	}
	err = o.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) error {
		inside := in.(*Store).operations
		if ids, err = change(inside); err != nil {
			return err
		}
		var changed []turns.Ended
		err := inside.searching().send(ctx, append(inside.endAbandoned(), query(&changed, turns.ScanChanged(postpone), keysOfDeliveriesSQL, ids))...)
		if err != nil {
			return err
		}
		o.noter.Forget()
		return inside.writeNotes(ctx, changed, true)
	})
	return ids, err
}

const hasKeysSQL = `SELECT EXISTS (SELECT FROM waybill.flow_key) OR EXISTS (SELECT FROM waybill.flow_note)`

const keysOfDeliveriesSQL = `
SELECT receiver, target FROM waybill.delivery WHERE id = ANY($1::bigint[])
 UNION
SELECT receiver, target FROM waybill.history WHERE delivery_id = ANY($1::bigint[])`
