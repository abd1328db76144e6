package erasure_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/feature/erasure"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// Package ops has the other tests. This one has real failure events, of which the second quotes the first.
func TestAChainOfFailureEventsIsErased(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		reg := waybill.NewRegistry("shop")
		fail := func(_ context.Context, d *waybill.Delivery) error {
			return waybill.Permanent(fmt.Errorf("refused %s", d.Event.Payload))
		}
		reg.Add(waybill.Receiver{Key: "ship", Event: "placed", Run: fail, Options: waybill.Options{OnFailure: "ship.failed"}})
		reg.Add(waybill.Receiver{Key: "refund", Event: "ship.failed", Run: fail, Options: waybill.Options{OnFailure: "refund.failed"}})
		reg.Add(waybill.Receiver{Key: "alert", Event: "refund.failed", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		st := db.Open(reg)
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		ids, err := st.FireAll(t.Context(), waybill.Event{Name: "placed", Payload: []byte(`{"to":"ann@example.org"}`)})
		check(err)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = bridge.Run(ctx, st, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)}) })
		time.Sleep(30 * time.Second)
		stop()
		running.Wait()

		_, _, err = ops.Cancel(t.Context(), st, store.Filter{Status: waybill.Failed}, ops.Action{})
		check(err)
		erased, err := ops.Erase(t.Context(), st, ops.EraseRequest{Events: ids}, ops.Action{})
		check(err)
		left := db.Count(`event WHERE concat(payload, '') LIKE '%ann@%'`) + db.Count(`history WHERE error LIKE '%ann@%'`)
		if len(erased.Events) != 3 || !slices.Contains(erased.Events, ids[0]) || left > 0 {
			t.Errorf("erased the events %v, and %d rows still have the address", erased.Events, left)
		}
		_, err = ops.Status(t.Context(), st, nil)
		check(err)

		time.Sleep(31 * 24 * time.Hour)
		pruned, err := ops.Prune(t.Context(), st, 0, 0, ops.Action{})
		if pruned.Events != 3 || err != nil {
			t.Errorf("pruned %d erased events: %v", pruned.Events, err)
		}
	})
}

// A retry or a replay could otherwise reopen an event between the check and the erasure.
func TestLockTakesTheLockOfARetry(t *testing.T) {
	t.Parallel()
	stores.EachServer(t, func(t *testing.T, db *stores.Database) {
		st := db.Open(waybill.NewRegistry("shop"))
		ids, err := st.FireAll(t.Context(), waybill.Event{Name: "placed", Payload: []byte(`{}`)})
		if err != nil {
			t.Fatal(err)
		}
		err = st.Transaction(t.Context(), "", func(ctx context.Context, _ any, in store.Store) error {
			_, err := erasure.Lock(ctx, in.Tables(), ids)
			if db.SQL().QueryRowContext(t.Context(), `SELECT id FROM `+db.Prefix+`event FOR UPDATE SKIP LOCKED`).Scan(new(int64)) != sql.ErrNoRows {
				t.Error("the event isn't locked")
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}
