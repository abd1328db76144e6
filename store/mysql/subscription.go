package mysql

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/storage/replay"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// This file has the steps of package subscription that need the store's transaction or its insert of deliveries.

var _ subscription.Store = (*database)(nil)

func (d *database) PlanBatch(ctx context.Context, r *replay.Replay, batch *subscription.Batch) error {
	return d.Transaction(ctx, "", func(ctx context.Context, _ any, st store.Store) error {
		in := st.(*Store).db
		tables := plannerTables{replayTables{in, r}}
		if write, err := batch.Read(ctx, tables, d.timeout); err != nil || !write {
			return err
		}
		if err := in.LimitLockWaits(ctx, sqldb.NoWait); err != nil {
			return err
		}
		return batch.Write(ctx, tables)
	})
}

// plannerTables implements subscription.Reader and subscription.Writer.
type plannerTables struct{ replayTables }

// ReadEvents measures the events first, so that only those of the batch travel.
func (t plannerTables) ReadEvents(ctx context.Context, ids []int64) ([]*waybill.Event, error) {
	const ofIDs = ` FROM waybill_event FORCE INDEX (PRIMARY) WHERE id IN (@ids)`
	return inStep(ctx, t.searching(), "read the events", func(s *step) ([]*waybill.Event, error) {
		sizes := map[int64]int{}
		read := func(r scan.Row, id *int64) error {
			var size int
			err := r.Scan(id, &size)
			sizes[*id] = size
			return err
		}
		text := `SELECT id, COALESCE(length(payload), 0) + COALESCE(length(headers), 0)` + ofIDs
		if _, err := query(s, read, text, named.Args{"ids": ids}); err != nil {
			return nil, err
		}
		n := 0
		for total := 0; n < len(ids) && total < subscription.BatchBytes; n++ {
			total += sizes[ids[n]]
		}
		return query(s, t.replay.ScanEvent, `SELECT `+eventColumns(true)+`, not_before`+ofIDs, named.Args{"ids": ids[:n]})
	})
}

// Remove shares the locks of the events, so it excludes replays but not the planners of other subscribers.
func (t plannerTables) Remove(ctx context.Context, ids []int64) ([]int64, error) {
	type placeholder struct{ id, event int64 }
	read := func(r scan.Row, p *placeholder) error { return r.Scan(&p.id, &p.event) }
	shared := t.lockSQL(sqldb.ShareLock) + ` NOWAIT`
	return inStep(ctx, t.database, "remove the placeholders", func(s *step) ([]int64, error) {
		locked, err := lock(s, read, selection{deliveries, `id, event_id`, `true`, nil, skipLocked}, ids)
		if err != nil {
			return nil, err
		}
		ofEvents := column(locked, func(p placeholder) int64 { return p.event })
		if _, err = lock(s, scan.One[int64], selection{events, `id`, `true`, nil, shared}, ofEvents); sqldb.IsLocked(t.database, err) {
			err = subscription.ErrBusy
		}
		removed := column(locked, func(p placeholder) int64 { return p.id })
		s.delete(deliveries, removed...)
		return removed, err
	})
}

const keysWithWorkSQL = `
SELECT target FROM waybill_delivery FORCE INDEX (by_due)
 WHERE status IN ('pending', 'claimed') AND receiver = @receiver AND target IN (@keys)
 UNION
SELECT target FROM waybill_history FORCE INDEX (by_failure) WHERE is_failed = 1 AND receiver = @receiver AND target IN (@keys)`

func (t plannerTables) KeysWithWork(ctx context.Context, receiver string, keys []string) ([]string, error) {
	args := named.Args{"receiver": receiver, "keys": keys}
	return sqldb.Find(ctx, t.searching(), "read the keys of the former name", scan.One[string], keysWithWorkSQL, args)
}

// Insert locks no ordered key. The lock of the subscriber already keeps the ids in the order of their commits.
func (t plannerTables) Insert(ctx context.Context, batch []subscription.Delivery) error {
	err := t.step(ctx, func(s *step) error {
		free, err := withFreeKeys(s, batch, newKeysOf, nil)
		if err != nil {
			return err
		}
		return s.insertDeliveries(column(free, func(row subscription.Delivery) newDelivery {
			return newDelivery{PlannedDelivery: row.PlannedDelivery, event: row.Event, ordinary: row.Ordinary}
		}))
	})
	if err != nil {
		return fmt.Errorf("write the deliveries of receiver %s: %w", t.replay.Receiver.Key, err)
	}
	return nil
}

func newKeysOf(row subscription.Delivery) (keys [2]string) {
	if row.OwnsKeys() {
		return keys
	}
	return uniqueKeysOf(row.PlannedDelivery)
}
