package store_test

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/engine/testhook"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

// seen is what a wrapper has seen.
type seen struct {
	takes, takesBeside, heartbeats atomic.Int64
}

func (s *seen) take(ctx context.Context, st store.Store, request waybill.TakeRequest) ([]*waybill.Delivery, error) {
	s.takes.Add(1)
	if request.Beside {
		s.takesBeside.Add(1)
	}
	return st.Take(ctx, request)
}

type embedsInterface struct {
	store.Store
	seen *seen
}

func (w embedsInterface) Take(ctx context.Context, request waybill.TakeRequest) ([]*waybill.Delivery, error) {
	return w.seen.take(ctx, w.Store, request)
}

func (w embedsInterface) Heartbeat(ctx context.Context, processes ...store.Process) error {
	w.seen.heartbeats.Add(int64(len(processes)))
	return w.Store.Heartbeat(ctx, processes...)
}

type embedsStore struct {
	*sqlite.Store
	seen *seen
}

func (w embedsStore) Take(ctx context.Context, request waybill.TakeRequest) ([]*waybill.Delivery, error) {
	return w.seen.take(ctx, w.Store, request)
}

func (w embedsStore) Heartbeat(ctx context.Context, processes ...store.Process) error {
	w.seen.heartbeats.Add(int64(len(processes)))
	return w.Store.Heartbeat(ctx, processes...)
}

// ownInfo builds its own Info.
type ownInfo struct{ store.Store }

func (w ownInfo) Info() store.Info {
	info := w.Store.Info()
	return store.Info{Registry: info.Registry, Namespace: info.Namespace, TxTypes: info.TxTypes}
}

var wrappers = map[string]func(*sqlite.Store, *seen) store.Store{
	"embeds the store":     func(st *sqlite.Store, s *seen) store.Store { return embedsStore{st, s} },
	"embeds the interface": func(st *sqlite.Store, s *seen) store.Store { return embedsInterface{st, s} },
	"two wrappers": func(st *sqlite.Store, s *seen) store.Store {
		return &struct{ store.Store }{&embedsInterface{st, s}}
	},
	"own Info": func(st *sqlite.Store, s *seen) store.Store { return ownInfo{embedsInterface{st, s}} },
	"replaces the field": func(st *sqlite.Store, s *seen) store.Store {
		st.Store = embedsInterface{st.Store, s}
		return st
	},
}

type tick struct{}

type testBundle struct {
	store store.Store
	seen  seen
	runs  atomic.Int64
}

// setup runs two lanes on a wrapped store. A schedule fires for the receiver "report" every 10 s.
func setup(t *testing.T, wrap func(*sqlite.Store, *seen) store.Store) *testBundle {
	b := &testBundle{}
	reg := waybill.NewRegistry("shop")
	waybill.Declare[tick](reg, "tick")
	waybill.Every(reg, "tick", "@every 10s", func(time.Time) tick { return tick{} })
	reg.Add(waybill.Receiver{
		Key: "report", Event: "tick", Options: waybill.Options{Lane: "reports"},
		Run: func(context.Context, *waybill.Delivery) error {
			b.runs.Add(1)
			return nil
		},
	})
	b.store = wrap(sqlitetest.Memory(t, reg), &b.seen)
	var running sync.WaitGroup
	running.Go(func() {
		options := bridge.Options{Logger: slog.New(slog.DiscardHandler)}
		if err := bridge.Run(t.Context(), b.store, local.New(), options); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
	return b
}

func withEachWrapper(t *testing.T, test func(*testing.T, *testBundle)) {
	t.Parallel()
	for name, wrap := range wrappers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, setup(t, wrap)) })
		})
	}
}

func TestWrappedStoreFiresSchedulesAndAppliesLimits(t *testing.T) {
	withEachWrapper(t, func(t *testing.T, b *testBundle) {
		time.Sleep(35 * time.Second)
		if n := b.runs.Load(); n != 3 {
			t.Fatalf("%d runs for three times of the schedule", n)
		}
		onePerHour := ops.LimitRequest{Receiver: "report", LimitValues: ops.LimitValues{Rate: new(1.0 / 3600)}}
		if _, err := ops.SetLimit(t.Context(), b.store, onePerHour, ops.Action{By: "test"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if n := b.runs.Load(); n != 4 {
			t.Errorf("%d runs, want only one more under the limit", n)
		}
	})
}

func TestWrapperSeesEachTakeWithItsRequest(t *testing.T) {
	withEachWrapper(t, func(t *testing.T, b *testBundle) {
		time.Sleep(35 * time.Second)
		if all, beside := b.seen.takes.Load(), b.seen.takesBeside.Load(); all != 3 || beside != 3 {
			t.Errorf("the wrapper saw %d takes, and Beside in %d, want 3 and 3", all, beside)
		}
	})
}

func TestWrapperSeesEachHeartbeat(t *testing.T) {
	withEachWrapper(t, func(t *testing.T, b *testBundle) {
		time.Sleep(time.Minute)
		if n := b.seen.heartbeats.Load(); n < 9 {
			t.Errorf("the wrapper saw %d heartbeats of three processes in a minute", n)
		}
	})
}

func TestStoreIsFoundInsideEachWrapper(t *testing.T) {
	t.Parallel()
	for name, wrap := range wrappers {
		bubble.Run(t, name, func(t *testing.T) {
			inner := sqlitetest.Memory(t, waybill.NewRegistry("shop"))
			wrapped := wrap(inner, &seen{})
			if got := sqlite.StoreFrom(port.WithStore(t.Context(), wrapped)); got != inner {
				t.Errorf("StoreFrom returns %v, want the wrapped store", got)
			}
			state, remove := testhook.Add(inner, nil)
			defer remove()
			if testhook.Of(wrapped) != state {
				t.Error("waybilltest doesn't recognize the store")
			}
			if wrapped.IsBare(wrapped) {
				t.Error("the wrapper counts as a bare store, so it would not see the payloads")
			}
		})
	}
}

func TestStubWithoutAStoreIsNoStore(t *testing.T) {
	t.Parallel()
	if got := sqlite.StoreFrom(port.WithStore(t.Context(), struct{ store.Store }{})); got != nil {
		t.Errorf("StoreFrom returns %v", got)
	}
}

type concealer struct{ store.Store }

func (concealer) Conceal(_ context.Context, result any) error {
	*result.(*string) = ""
	return nil
}

func TestWrappedConcealerStillConceals(t *testing.T) {
	t.Parallel()
	var wrapped store.Store = ownInfo{concealer{}}
	text := "secret"
	if err := wrapped.Conceal(t.Context(), &text); err != nil || text != "" {
		t.Errorf("got %q, %v", text, err)
	}
}
