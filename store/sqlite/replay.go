package sqlite

import (
	"context"
	"fmt"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/replay"
	"github.com/waybill-go/waybill/store/internal/scan"
)

func (d *database) Replay(ctx context.Context, receiver string, filter store.EventFilter) (int, error) {
	declared, alone, err := store.ForReplay(d.registry, receiver)
	if err != nil {
		return 0, err
	}
	var skipped *store.SkippedError
	created, err := write(ctx, d, "replay for receiver "+receiver, func(s *step) (created int, err error) {
		skipped = &store.SkippedError{}
		return replay.Run(s.ctx, replayTables{s, declared, alone}, declared, filter, skipped)
	})
	if err != nil {
		return 0, err
	}
	return created, skipped.OrNil()
}

// replayTables implements replay.Tables. The step has locked the whole database.
type replayTables struct {
	*step
	receiver *waybill.Receiver
	alone    *waybill.Registry
}

const missedSQL = `
       NOT EXISTS (SELECT * FROM waybill_delivery WHERE event_id = waybill_event.id AND receiver IN (SELECT value FROM json_each(?)))
   AND NOT EXISTS (SELECT * FROM waybill_history WHERE event_id = waybill_event.id AND receiver IN (SELECT value FROM json_each(?)))`

var asGlob = strings.NewReplacer("[", "[[]", "?", "[?]")

// keys returns the current and the former keys of the receiver.
func (t replayTables) keys() string { return jsonArray(t.db.registry.Keys(t.receiver.Key)) }

func (t replayTables) Lock(ctx context.Context, filter store.EventFilter, missed bool) ([]*waybill.Event, error) {
	where := eventConditions(filter)
	where.add(`suppressed IS NULL AND payload IS NOT NULL`)
	if t.receiver.Event != "*" {
		patterns := []string{asGlob.Replace(t.receiver.Event)}
		for _, name := range t.receiver.Events {
			patterns = append(patterns, asGlob.Replace(name))
		}
		where.add(`EXISTS (SELECT * FROM json_each(?) WHERE name GLOB value)`, jsonArray(patterns))
	}
	if missed {
		where.add(missedSQL, t.keys(), t.keys())
	}
	query, args := where.query(eventsSQL, `id`, filter.Limit)
	return collect(ctx, t.step, scan.Event, t.db.sql(query), args...)
}

func (t replayTables) Plan(ctx context.Context, event *waybill.Event) (*waybill.Plan, error) {
	return t.alone.Plan(waybill.WithTx(ctx, waybill.FromSQL(t.Tx)), event)
}

const existingSQL = `
SELECT event_id, target, id, NULL FROM waybill_delivery WHERE event_id IN (SELECT value FROM json_each(?1)) AND receiver IN (SELECT value FROM json_each(?2))
 UNION ALL
SELECT event_id, target, delivery_id, ended_at FROM waybill_history
 WHERE event_id IN (SELECT value FROM json_each(?1)) AND receiver IN (SELECT value FROM json_each(?2)) AND ` + isSettled

func (t replayTables) Existing(ctx context.Context, events []int64) ([]replay.Existing, error) {
	return collect(ctx, t.step, replay.ScanExisting, t.db.sql(existingSQL), jsonArray(events), t.keys())
}

func (t replayTables) Write(_ context.Context, rows []replay.Row) (written []replay.Key, err error) {
	for _, row := range rows {
		changed, err := t.writeRow(row)
		if err != nil {
			return nil, fmt.Errorf("event %d: %w", row.Event, err)
		}
		if changed {
			written = append(written, replay.Key{Event: row.Event, Target: row.Target})
		}
	}
	return written, nil
}

func (t replayTables) writeRow(row replay.Row) (changed bool, err error) {
	if row.Reopens != 0 {
		t.db.notifier.add(t.receiver.Lane, true)
		return t.oweAgain(row.Reopens, max(t.now, row.DueAt.UnixMicro()))
	}
	plan := &waybill.Plan{Deliveries: []waybill.PlannedDelivery{row.PlannedDelivery}}
	rows, err := t.insertDeliveries([]*waybill.Plan{plan}, []int64{row.Event})
	return rows > 0, err
}
