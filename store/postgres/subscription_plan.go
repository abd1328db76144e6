package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/port/hint"
	"github.com/waybill-go/waybill/store/internal/named"
	"github.com/waybill-go/waybill/store/internal/rows"
	"github.com/waybill-go/waybill/store/internal/scan"
	"github.com/waybill-go/waybill/store/internal/turns"
)

// These select the notes of the receiver r.name in the order of the index of due rows. An operator's retry also makes
// a note due.
const (
	subscriberNotesSQL = `FROM waybill.delivery WHERE receiver = r.name AND status = 'pending' AND available_at`
	newNotesSQL        = subscriberNotesSQL + ` = ` + ownKeySQL + ` ORDER BY available_at, id`
	dueNotesSQL        = subscriberNotesSQL + ` <= now() ORDER BY available_at, id`
)

// notNewNoteSQL keeps a retry from new notes. They are due already, and would lose their order.
const notNewNoteSQL = `(available_at <> ` + ownKeySQL + ` OR available_at = due_at)`

// findNotesSQL has no EXISTS, because that would ignore the order and could choose another index.
const findNotesSQL = `
SELECT name FROM unnest(@note_receivers::text[]) AS r (name)
 WHERE COALESCE((SELECT id ` + newNotesSQL + ` LIMIT 1), (SELECT id ` + dueNotesSQL + ` LIMIT 1)) IS NOT NULL`

func (o *operations) findNotes(work *hint.Work) []statement {
	return column(rows.FindNotes(o.registry, findNotesSQL, work), bind)
}

const postponeNoteSQL = `
UPDATE waybill.delivery
   SET attempts = attempts + 1, starts = starts + 1, last_error = @error::text,
       available_at = now() + @wait::bigint * interval '1 microsecond'
 WHERE id = @id::bigint`

func (o *operations) PlanNotes(ctx context.Context, receiver string) (port.Planned, error) {
	transaction := func(ctx context.Context, replay *rows.Replay, f func(context.Context, rows.NoteTables) error) error {
		return o.inTransaction(ctx, func(ctx context.Context, in *operations) error {
			if tx, ok := in.tx.handle.(pgx.Tx); ok {
				ctx = waybill.WithTx(ctx, tx)
			}
			return f(ctx, noteTables{replayTables{in, replay}})
		})
	}
	planning := rows.Planning{DB: o, Timeout: o.timeout, PostponeSQL: postponeNoteSQL, Transaction: transaction}
	return planning.Run(ctx, o.registry, receiver)
}

// noteTables implements rows.NoteTables.
type noteTables struct{ replayTables }

// lockSubscriberSQL locks each key of a receiver. The table's OID separates these locks from all others.
const lockSubscriberSQL = `
SELECT bool_and(pg_try_advisory_xact_lock('waybill.subscription'::regclass::oid::integer, hashtext(key)))
  FROM unnest(@keys::text[]) AS key`

const nextNotesSQL = `
SELECT note.* FROM unnest(@note_receivers::text[]) AS r (name)
 CROSS JOIN LATERAL (
       (SELECT id, event_id, attempts, false AS late ` + newNotesSQL + ` LIMIT @limit::integer)
        UNION ALL
       (SELECT id, event_id, attempts, true AS late ` + dueNotesSQL + ` LIMIT @limit::integer)) AS note`

func (t noteTables) Next(
	ctx context.Context, noteReceivers []string, limit int,
) (notes []rows.OwedNote, subscriptions []rows.Subscription, err error) {
	var locked []bool
	err = t.planned().send(ctx, append(t.endAbandoned(),
		query(&locked, scan.One, lockSubscriberSQL, named.Args{"keys": t.replay.Keys}),
		query(&notes, rows.ScanOwedNote, nextNotesSQL, named.Args{"note_receivers": noteReceivers, "limit": limit}),
		query(&subscriptions, rows.ScanSubscription, subscriptionSQL.All))...)
	if err == nil && !locked[0] {
		err = rows.ErrBusy
	}
	return notes, subscriptions, err
}

func (t noteTables) ReadEvents(ctx context.Context, ids []int64) ([]*waybill.Event, error) {
	text := `SELECT ` + t.eventColumns() + ` FROM waybill.event WHERE id = ANY(@ids::bigint[])`
	return find(ctx, t.searching(), "read the events", scan.Event, text, named.Args{"ids": ids})
}

// yieldSQL ends the waits of the following statements long before PostgreSQL looks for a deadlock. It could
// otherwise end the application's transaction instead of this one.
const yieldSQL = `
SELECT set_config('lock_timeout',
       LEAST(100, extract(epoch FROM current_setting('deadlock_timeout')::interval) * 200 + 1)::integer::text, true)`

// removeNotesSQL waits for replays, which lock their events. It does not wait for the planning of other subscribers.
const removeNotesSQL = `
WITH removed AS (DELETE FROM waybill.delivery WHERE id = ANY(@notes::bigint[]) RETURNING event_id)
SELECT id FROM waybill.event WHERE id = ANY(ARRAY(SELECT event_id FROM removed)) ORDER BY id FOR SHARE`

func (t noteTables) Remove(ctx context.Context, notes []int64) (events []int64, err error) {
	err = t.send(ctx, exec(yieldSQL), query(&events, scan.One, removeNotesSQL, named.Args{"notes": notes}))
	if sqlState(err) == lockNotAvailable {
		return nil, rows.ErrBusy
	}
	return events, err
}

const insertPlannedSQL = `
INSERT INTO waybill.delivery (event_id, receiver, target, target_digest, max_attempts,
       available_at, due_at, unique_key_1, unique_key_2)
SELECT event, receiver, target, digest, max_attempts,
       COALESCE(held_at, GREATEST(now(), due_at)), GREATEST(now(), due_at), key_1, key_2
  FROM unnest(@events::bigint[], @receivers::text[], @targets::text[], @digests::bytea[], @max_attempts::integer[],
              @due_at::timestamptz[], @held_at::timestamptz[], @keys_1::text[], @keys_2::text[])
       WITH ORDINALITY AS p (event, receiver, target, digest, max_attempts, due_at, held_at, key_1, key_2, n)
 ORDER BY n
    ON CONFLICT DO NOTHING`

// Insert locks no ordered key, so it cannot deadlock with a transaction that fires some. The lock of the subscriber
// already keeps the ids of planned deliveries in the order of their commits.
func (t noteTables) Insert(ctx context.Context, batch []rows.ReplayRow) error {
	var held turns.Fired
	planned := column(batch, func(row rows.ReplayRow) plannedRow {
		planned := plannedRow{PlannedDelivery: row.PlannedDelivery, event: row.Event}
		if !row.Ordinary {
			planned.key = held.Hold(t.registry, row.PlannedDelivery)
		}
		return planned
	})
	statements := []statement{exec(yieldSQL)}
	if len(held) > 0 {
		statements = append(statements, holdStatement(held, nil))
	}
	heldAt := named.Args{"held_at": column(planned, plannedRow.heldAt)}
	statements = append(statements, exec(insertPlannedSQL, replayArgs(planned), heldAt))
	if err := t.send(ctx, statements...); err != nil {
		return fmt.Errorf("write the deliveries of receiver %s: %w", t.replay.Receiver.Key, err)
	}
	return nil
}
