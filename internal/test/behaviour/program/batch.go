package main

import (
	"context"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/store"
)

// startBatches reports which members batch.Start accepts. It rolls the batches back.
func (db database) startBatches(ctx context.Context) map[string]bool {
	st := db.outside
	member := waybill.Envelope{Event: healthyJob{}, Delete: waybill.WhenSettled, DueAt: time.Now().Add(time.Hour)}
	ids := must(st.FireAll(ctx, member))
	_, _, err := st.Cancel(ctx, store.Filter{Events: ids})
	check(err)
	for len(must(st.Events(ctx, store.EventFilter{IDs: ids}))) > 0 { // the test limits this wait
		time.Sleep(time.Second)
		must(st.Prune(ctx, store.PruneRequest{Keep: store.DefaultKeep}))
	}
	accepts := func(id int64) bool {
		tx := must(db.tables.BeginTx(ctx, nil))
		defer tx.Rollback()
		_, err := batch.Start(ctx, st, waybill.FromSQL(tx), healthyJob{}, []int64{id})
		return err == nil
	}
	return map[string]bool{"a pruned member": accepts(ids[0]), "an id that was never issued": accepts(1 << 40)}
}
