package worker_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// lateStore is the store of a worker that freezes after one of its steps.
type lateStore struct {
	store.Store
	afterTake, afterBegin time.Duration
}

func (s lateStore) Take(ctx context.Context, request waybill.TakeRequest) ([]*waybill.Delivery, error) {
	defer time.Sleep(s.afterTake)
	return s.Store.Take(ctx, request)
}

func (s lateStore) Transaction(ctx context.Context, kind string, f func(context.Context, any, store.Store) error) error {
	return s.Store.Transaction(ctx, kind, func(ctx context.Context, tx any, in store.Store) error {
		time.Sleep(s.afterBegin)
		return f(ctx, tx, in)
	})
}

func TestNoRunStartsAfterItsLease(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		receiver string
		store    lateStore
	}{
		"plain":                  {"plain", lateStore{afterTake: 3 * time.Second}},
		"before the transaction": {"tx", lateStore{afterTake: 3 * time.Second}},
		"in the transaction":     {"tx", lateStore{afterBegin: 3 * time.Second}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stores.Each(t, func(t *testing.T, db *stores.Database) {
				run := func(context.Context, *waybill.Delivery) error {
					t.Error("the run has started")
					return nil
				}
				runTx := func(ctx context.Context, _ any, d *waybill.Delivery) error { return run(ctx, d) }
				reg, options := waybill.NewRegistry("shop"), waybill.Options{Lease: 2 * time.Second, MaxAttempts: 1}
				reg.Add(waybill.Receiver{Key: "plain", Event: "plain", Run: run, Options: options})
				reg.Add(waybill.Receiver{Key: "tx", Event: "tx", TxType: "*sql.Tx", RunTx: runTx, Options: options})
				st := c.store
				st.Store = db.Open(reg)
				d := deliverOne(t, st, c.receiver)
				if d.Status != waybill.Pending || d.Attempts+d.LostRuns != 0 || !strings.Contains(d.LastError, "before the run could start") {
					t.Errorf("the delivery is %+v", d)
				}
			})
		})
	}
}
