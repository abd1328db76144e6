package waybilltest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

func (b *testBundle) everySecond() {
	b.on("mail", succeed)
	waybill.Every(b.reg, "orders", "@every 1s", func(at time.Time) orderPlaced { return orderPlaced{ID: int(at.Unix())} })
}

func TestAdvanceFiresSchedules(t *testing.T) {
	t.Parallel()
	onBothStores(t, (*testBundle).everySecond, func(b *testBundle, st store.Store, _ firer) {
		b.deliver(st, waybilltest.Delivered{})
		for _, d := range []time.Duration{time.Second, 0, time.Second, time.Hour} {
			waybilltest.Advance(b, st, d)
		}
		fired := waybilltest.Fired[orderPlaced](b, st)
		if len(fired) != 3 || fired[1].ID != fired[0].ID+1 || fired[2].ID != fired[1].ID+3600 {
			b.Errorf("fired %v, want the latest time of three calls", fired)
		}
		b.deliver(st, waybilltest.Delivered{Succeeded: 3})
	})
}

func TestSlowTestFiresNoSchedule(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t)
		b.everySecond()
		st := waybilltest.SQLite(t, b.reg)
		for range 2 {
			waybilltest.Advance(t, st, 0)
			time.Sleep(time.Minute)
			b.deliver(st, waybilltest.Delivered{})
		}
	})
}

func TestAdvanceReportsAFailingSchedule(t *testing.T) {
	t.Parallel()
	b := setup(t)
	waybill.Every(b.reg, "orders", "@hourly", func(time.Time) orderPlaced { panic("boom") })
	st := waybilltest.SQLite(t, b.reg)
	if got := fatalMessage(t, func(t testing.TB) { waybilltest.Advance(t, st, time.Hour) }); !strings.Contains(got, `schedule "orders": panic: boom`) {
		t.Errorf("the test failed with %q", got)
	}
}

func setKey(t testing.TB, st store.Store, key, spec string) {
	err := st.Transaction(t.Context(), "", func(ctx context.Context, tx any, _ store.Store) error {
		return schedule.Set(ctx, st, port.TxOf(tx), "orders", key, spec)
	})
	if err != nil {
		t.Fatal(err)
	}
}

func (b *testBundle) everyKey() {
	b.on("mail", succeed)
	waybill.EveryKey(b.reg, "orders", func(key string, _ time.Time) (orderPlaced, error) {
		if key == "broken" {
			return orderPlaced{}, errors.New("boom")
		}
		return orderPlaced{ID: len(key)}, nil
	})
}

func TestAdvanceFiresKeys(t *testing.T) {
	t.Parallel()
	onBothStores(t, (*testBundle).everyKey, func(b *testBundle, st store.Store, _ firer) {
		waybilltest.Advance(b, st, 24*time.Hour)
		setKey(b, st, "a", "@hourly")
		setKey(b, st, "bb", "@every 1h")
		for _, d := range []time.Duration{0, time.Hour, 0, 5 * time.Hour} {
			waybilltest.Advance(b, st, d)
		}
		b.deliver(st, waybilltest.Delivered{Succeeded: 4})
	})
}

func TestSlowTestDoesNotMoveTheTimesOfKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t)
		b.everyKey()
		st := waybilltest.SQLite(t, b.reg)
		time.Sleep(90 * time.Second)
		b.deliver(st, waybilltest.Delivered{})
		setKey(t, st, "a", "@every 1m")
		waybilltest.Advance(t, st, time.Minute)
		b.deliver(st, waybilltest.Delivered{Succeeded: 1})
	})
}

func TestAdvanceReportsAFailingKey(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.everyKey()
	st := waybilltest.SQLite(t, b.reg)
	setKey(t, st, "broken", "@hourly")
	if got := fatalMessage(t, func(t testing.TB) { waybilltest.Advance(t, st, time.Hour) }); !strings.Contains(got, `schedule "orders": key "broken": boom`) {
		t.Errorf("the test failed with %q", got)
	}
}
