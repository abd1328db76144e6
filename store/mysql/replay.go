package mysql

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/txchain"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/storage/replay"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/store"
)

// Replay needs a *sql.Tx, because a targets function can run queries in it.
func (d *database) Replay(ctx context.Context, receiver string, filter store.EventFilter) (int, error) {
	r, err := replay.New(d.registry, receiver, filter)
	if err != nil {
		return 0, err
	}
	_, err = sqldb.Yield(ctx, d, d.longTimeout, func(ctx context.Context) (any, error) {
		return nil, d.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			return r.Run(ctx, replayTables{in.(*Store).db.searching(), r})
		})
	})
	return r.Result(err)
}

// replayTables implements replay.Tables.
type replayTables struct {
	*database
	replay *replay.Replay
}

const (
	canRun = `suppressed IS NULL AND payload IS NOT NULL`

	withoutDeliverySQL = `
       (SELECT 1 FROM waybill_delivery FORCE INDEX (by_event) WHERE event_id = e.id AND receiver IN (%s) LIMIT 1) IS NULL
   AND (SELECT 1 FROM waybill_history FORCE INDEX (by_event) WHERE event_id = e.id AND receiver IN (%s) LIMIT 1) IS NULL`
)

// asLike has its own escape character, because the meaning of a backslash depends on the sql_mode.
var asLike = strings.NewReplacer("!", "!!", "%", "!%", "_", "!_", "*", "%")

func (t replayTables) Lock(ctx context.Context, q replay.Query) ([]*waybill.Event, error) {
	columns := eventColumns(true) + `, not_before`
	return inStep(ctx, t.database, "lock the events", func(s *step) ([]*waybill.Event, error) {
		for {
			ids, err := t.findEvents(s, q)
			if err == nil && len(ids) > 0 && q.Replay.Reopen { // keys come before events
				_, err = s.lockKeysOfSettled(store.Filter{Events: ids, Receiver: t.replay.Receiver.Key, Limit: -1}, canRun)
			}
			if err != nil || len(ids) == 0 {
				return nil, err
			}
			locked, err := lockExisting(s, t.replay.ScanEvent, selection{events, columns, canRun, nil, awaitLocked}, ids)
			if err != nil || len(locked) > 0 {
				return locked, err
			}
			q.After = ids[len(ids)-1] // a prune has deleted them all
		}
	})
}

func (t replayTables) findEvents(s *step, q replay.Query) ([]int64, error) {
	where := eventConditions(q.EventFilter)
	where.Add(canRun)
	where.AddIf(q.Missed, withoutDeliverySQL, t.replay.AllReceivers())
	where.AddIf(q.Replay.Services != nil, `(service IS NULL OR service IN (%s))`, names(q.Replay.Services))
	if q.Names != nil {
		patterns := column(q.Names, func(name string) string {
			return `name LIKE ` + where.Param(asLike.Replace(name)) + ` ESCAPE '!'`
		})
		where.Add(`(` + strings.Join(patterns, ` OR `) + `)`)
	}
	text := `SELECT id FROM waybill_event AS e WHERE ` + where.SQL() + ` ORDER BY id` + limitSQL(q.Limit)
	ids, err := searchIDs(s, text, where.Args...)
	return cut(ids, q.Limit), err
}

func (t replayTables) Plan(ctx context.Context, event *waybill.Event) (*waybill.Plan, error) {
	return t.replay.Registry.Plan(txchain.ForTargets(ctx, waybill.FromSQL(t.bound.tx)), event)
}

const existingSQL = `
SELECT event_id, target, id, NULL, receiver FROM waybill_delivery FORCE INDEX (by_event)
 WHERE event_id IN (@events) AND receiver IN (@receivers) AND @visible
 UNION ALL
SELECT event_id, target, delivery_id, ended_at, receiver FROM waybill_history FORCE INDEX (by_event)
 WHERE event_id IN (@events) AND receiver IN (@receivers) AND @visible AND ` + isSettled

func (t replayTables) Existing(ctx context.Context, ids []int64) ([]replay.ExistingDelivery, error) {
	idOf := func(e replay.ExistingDelivery) int64 { return e.ID }
	return current(t.database, idOf, func(d *database) ([]replay.ExistingDelivery, error) {
		args := named.Args{"events": ids, "receivers": t.replay.AllReceivers()}
		return sqldb.Find(ctx, d, "read the deliveries of the events", replay.ScanExisting, existingSQL, args)
	})
}

func (t replayTables) Write(ctx context.Context, batch []replay.Row) ([]replay.DeliveryKey, error) {
	what := fmt.Sprintf("write %d deliveries", len(batch))
	return inStep(ctx, t.database, what, func(s *step) (written []replay.DeliveryKey, err error) {
		s.addsRows = true
		var fresh []replay.Row
		due := map[int64]time.Time{} // by settled delivery
		for _, r := range batch {
			if r.Reopens == 0 {
				fresh = append(fresh, r)
			} else {
				due[r.Reopens] = r.DueAt
			}
		}
		reopened, err := s.reopen(due)
		if err != nil {
			return nil, err
		}
		for _, r := range reopened {
			written = append(written, replay.DeliveryKey{Event: r.event, Target: r.target})
		}

		if err := s.flush(); err != nil { // the look for keys must see the reopened rows
			return nil, err
		}
		fresh, err = withFreeKeys(s, fresh, func(r replay.Row) [2]string { return uniqueKeysOf(r.PlannedDelivery) }, nil)
		var values [][]any
		for _, r := range fresh {
			values = append(values, s.deliveryRow(newDelivery{PlannedDelivery: r.PlannedDelivery, event: r.Event}))
			written = append(written, replay.DeliveryKey{Event: r.Event, Target: r.Target})
		}
		if err != nil {
			return nil, err
		}
		s.insertAll(insertDeliveriesSQL, values)
		return written, flowrows.HoldDelayed(ctx, s.db, s, s.db.registry, replay.EventsOf(written))
	})
}

// reopen makes settled deliveries owed again, each at its time.
func (s *step) reopen(due map[int64]time.Time) ([]row, error) {
	if len(due) == 0 {
		return nil, nil
	}
	locked, err := s.lockSettled(store.Filter{IDs: slices.Collect(maps.Keys(due)), Limit: -1}, `true`)
	if err != nil {
		return nil, err
	}
	return s.oweAgain(column(locked, func(r row) row { return r.fresh(due[r.DeliveryID]) }), nil)
}
