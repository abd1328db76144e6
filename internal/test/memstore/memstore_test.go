package memstore_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/internal/test/storetest"
	"github.com/waybill-go/waybill/store"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// features are the groups of the suite that only real stores pass. Package protocoltest checks
// how this store fires, cancels, retries and replays.
var features = []string{
	"Fire", "Dedupe", "Unique", "Due", "Cancel", "Retry", "Replay", "Deliveries", "History", "Counts", "Matching",
	"Errors", "Events", "FindEvents", "Prune", "Tally", "Status", "Namespace", "Context", "Races", "Rename",
	"CancelRun",
}

func TestStore(t *testing.T) {
	bubble.Suite(t)
	storetest.Run(t, func(t *testing.T, reg *waybill.Registry) storetest.Harness { return harness(memstore.New(t, reg)) }, features...)
}

func harness(st *memstore.Store) storetest.Harness {
	return storetest.Harness{
		Store: st, SetClock: st.SetClock, RowLocks: true,
		Rows: func(context.Context) ([]storetest.Row, error) { return st.Rows(), nil },
		Second: func(t *testing.T, reg *waybill.Registry, namespace string) storetest.Harness {
			if namespace != "" {
				return harness(memstore.New(t, reg, memstore.Options{Namespace: namespace}))
			}
			return harness(st.Second(reg))
		},
	}
}

var (
	errDown = errors.New("connection refused")
	event   = waybill.Event{Name: "order.placed", Payload: []byte(`{}`)}
)

func newStore(t *testing.T) *memstore.Store {
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "mail", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	return memstore.New(t, reg)
}

func TestHooks(t *testing.T) {
	st := newStore(t)
	var called []string
	failing := "FireAll"
	hook := func(_ context.Context, method string, request any) error {
		called = append(called, method)
		if method == failing {
			return errDown
		}
		return nil
	}
	st.Before(hook)
	if _, err := st.FireAll(t.Context(), event); !errors.Is(err, errDown) || len(st.Rows()) != 0 {
		t.Fatalf("with a hook before the call: got error %v and %d rows", err, len(st.Rows()))
	}
	st.Before(nil)
	st.After(hook)
	if ids, err := st.FireAll(t.Context(), event); !errors.Is(err, errDown) || ids != nil || len(st.Rows()) != 1 {
		t.Fatalf("with a hook after the call: got ids %v, error %v and %d rows", ids, err, len(st.Rows()))
	}
	failing = "Commit"
	err := st.Transaction(t.Context(), "", func(ctx context.Context, _ any, in store.Store) error {
		_, err := in.FireAll(ctx, event)
		return err
	})
	if !errors.Is(err, errDown) || len(st.Rows()) != 2 {
		t.Fatalf("with a lost answer to the commit: got error %v and %d rows", err, len(st.Rows()))
	}
	if want := []string{"FireAll", "FireAll", "Transaction", "FireAll", "Commit"}; !slices.Equal(called, want) {
		t.Fatalf("got calls %v, want %v", called, want)
	}
}

func TestStopListening(t *testing.T) {
	st := newStore(t)
	err := st.Listen(t.Context(), store.ListenRequest{Lane: waybill.DefaultLane, Notify: func() { st.StopListening(errDown) }})
	if !errors.Is(err, errDown) {
		t.Fatalf("got error %v, want %v", err, errDown)
	}
}

func TestLocksInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := newStore(t)
		pause := store.PauseRequest{Lane: "mail", By: "ann", Reason: "maintenance"}
		begun, ended := make(chan struct{}), make(chan error, 1)
		go func() {
			ended <- st.Transaction(t.Context(), "", func(ctx context.Context, _ any, in store.Store) error {
				_, err := in.Pause(ctx, pause)
				close(begun)
				time.Sleep(20 * time.Second)
				return err
			})
		}()
		<-begun
		start := time.Now()
		if _, err := st.Pause(t.Context(), pause); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != 10*time.Second {
			t.Fatalf("got error %v after %s, want the call's timeout after 10s", err, time.Since(start))
		}
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
		if _, err := st.Pause(t.Context(), pause); err != nil {
			t.Fatalf("after the transaction: %v", err)
		}
	})
}
