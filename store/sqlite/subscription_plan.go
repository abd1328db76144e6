package sqlite

import (
	"context"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/port/hint"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store/internal/named"
	"github.com/waybill-go/waybill/store/internal/rows"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// notNewNoteSQL keeps a retry from new notes. They are due already, and would lose their order.
const notNewNoteSQL = `(available_at <> ` + stored.SQLiteOwnKey + ` OR available_at = due_at)`

const findNotesSQL = `
SELECT value FROM json_each(@note_receivers)
 WHERE EXISTS (SELECT 1 FROM ` + dueIndexSQL + `
                WHERE receiver = value AND status = 'pending' AND available_at = ` + stored.SQLiteOwnKey + `)
    OR EXISTS (SELECT 1 FROM ` + dueIndexSQL + ` WHERE receiver = value AND status = 'pending' AND available_at <= @now)`

func (d *database) findNotes(work *hint.Work) []rows.Statement {
	return rows.FindNotes(d.registry, findNotesSQL, work)
}

const postponeNoteSQL = `
UPDATE waybill_delivery
   SET attempts = attempts + 1, starts = starts + 1, last_error = @error, available_at = @now + @wait
 WHERE id = @id`

func (d *database) PlanNotes(ctx context.Context, receiver string) (port.Planned, error) {
	transaction := func(ctx context.Context, replay *rows.Replay, f func(context.Context, rows.NoteTables) error) error {
		return d.step(ctx, func(s *step) error { return f(s.ctx, noteTables{replayTables{s, replay}}) })
	}
	planning := rows.Planning{DB: d, Timeout: d.timeout, PostponeSQL: postponeNoteSQL, Transaction: transaction}
	return planning.Run(ctx, d.registry, receiver)
}

// noteTables implements rows.NoteTables. The step has locked the whole database.
type noteTables struct{ replayTables }

const (
	subscriberNotesSQL = `
SELECT id, event_id, attempts, available_at <= @now AS late FROM ` + dueIndexSQL + `
 WHERE receiver = @note_receiver AND status = 'pending' AND available_at`
	newNotesSQL = subscriberNotesSQL + ` = ` + stored.SQLiteOwnKey + ` ORDER BY id LIMIT @limit`
	// An operator's retry also makes a note due.
	dueNotesSQL = subscriberNotesSQL + ` <= @now ORDER BY available_at, id LIMIT @limit`
)

func (t noteTables) Next(
	_ context.Context, noteReceivers []string, limit int,
) (notes []rows.OwedNote, subscriptions []rows.Subscription, err error) {
	for _, receiver := range noteReceivers {
		args := named.Args{"note_receiver": receiver, "limit": limit, "now": t.now}
		if err := readRows(t.step, &notes, rows.ScanOwedNote, newNotesSQL, args); err != nil {
			return nil, nil, err
		}
		if err := readRows(t.step, &notes, rows.ScanOwedNote, dueNotesSQL, args); err != nil {
			return nil, nil, err
		}
	}
	err = readRows(t.step, &subscriptions, rows.ScanSubscription, subscriptionSQL.All)
	return notes, subscriptions, err
}

func (t noteTables) ReadEvents(_ context.Context, ids []int64) (events []*waybill.Event, err error) {
	text := eventsSQL + ` WHERE id IN (SELECT value FROM json_each(@ids))`
	err = readRows(t.step, &events, scan.Event, text, named.Args{"ids": jsonArray(ids)})
	return events, err
}

const removeNoteSQL = `DELETE FROM waybill_delivery WHERE id = @id RETURNING event_id`

func (t noteTables) Remove(_ context.Context, notes []int64) (events []int64, err error) {
	for _, id := range notes {
		if err := readRows(t.step, &events, scan.One, removeNoteSQL, named.Args{"id": id}); err != nil {
			return nil, err
		}
	}
	return events, nil
}

func (t noteTables) Insert(_ context.Context, batch []rows.ReplayRow) error {
	var plans []*waybill.Plan
	var events []int64
	for _, row := range batch {
		plan := &waybill.Plan{Deliveries: []waybill.PlannedDelivery{row.PlannedDelivery}}
		if row.Ordinary {
			if _, err := t.insertDeliveries([]*waybill.Plan{plan}, []int64{row.Event}, false); err != nil {
				return err
			}
			continue
		}
		plans = append(plans, plan)
		events = append(events, row.Event)
	}
	_, err := t.insertDeliveries(plans, events, true)
	return err
}
