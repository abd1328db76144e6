package schedule_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// Most tests of keys are in the public package schedule, where they run with relays and workers.

func tickOfKey(_ string, at time.Time) (waybill.Event, error) { return tick(at), nil }

func (b *testBundle) storeWithKeys(event func(string, time.Time) (waybill.Event, error)) store.Store {
	reg := waybill.NewRegistry("shop")
	waybill.EveryKey(reg, "report", event)
	return b.store(reg)
}

func (b *testBundle) setKey(st store.Store, spec string) {
	b.Helper()
	_, tx := b.db.Begin(st)
	change := schedule.KeyChange{Schedule: "report", Key: "acme", Spec: spec}
	b.must(schedule.SetKey(b.Context(), st, waybill.FromSQL(tx), change))
	b.must(tx.Commit())
}

// runKeys fires keys as a relay does, until the test ends.
func (b *testBundle) runKeys(st store.Store) {
	service := schedule.KeysPlug.StoreService(plug.Relay{Store: st, Log: b.logger})
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	running.Go(func() { service.Run(ctx) })
	b.Cleanup(func() {
		cancel()
		running.Wait()
	})
}

func TestAKeyThatIsEditedWhileDueHasNoNewTimesBeforeTheEdit(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db)
		st := b.storeWithKeys(tickOfKey)
		b.at("01-01T05:00")
		b.setKey(st, "0 6 * * *")
		b.at("01-01T08:00") // no relay has fired 06:00
		b.setKey(st, "0 7,9 * * *")
		b.runKeys(st)
		time.Sleep(3 * time.Second)
		b.fired("01-01T06:00")

		b.at("01-01T09:00")
		time.Sleep(3 * time.Second)
		b.fired("01-01T06:00 01-01T09:00")
	}, shared)
}

// Otherwise each retry would leave another goroutine behind, with whatever connection the function holds.
func TestAHangingFunctionIsNotCalledAgainUntilItReturns(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db)
		const hangsFor = 150 * time.Second // which includes two retries
		var calls atomic.Int64
		st := b.storeWithKeys(func(key string, at time.Time) (waybill.Event, error) {
			if calls.Add(1) == 1 {
				time.Sleep(hangsFor)
			}
			return tickOfKey(key, at)
		})
		b.at("01-01T05:00")
		b.setKey(st, "0 6 * * *")
		b.at("01-01T06:00")
		b.runKeys(st)
		time.Sleep(hangsFor - time.Second)
		if n := calls.Load(); n != 1 {
			t.Errorf("%d calls while the first one hangs, want only that one", n)
		}

		time.Sleep(time.Minute)
		b.fired("01-01T06:00")
	}, shared)
}
