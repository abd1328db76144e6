package failure_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

type (
	Parcel       struct{ Name string }
	ParcelFailed struct{ waybill.Failure }
)

var (
	errBroken = errors.New("the carrier is broken")
	quiet     = slog.New(slog.DiscardHandler)
	byAnn     = ops.Action{By: "ann"}
)

// testBundle is a program that ships parcels, and refunds those that fail.
type testBundle struct {
	*testing.T
	db    *stores.Database
	reg   *waybill.Registry
	store store.Store

	mu      sync.Mutex
	refunds []*waybill.Delivery
}

func onEachStore(t *testing.T, test func(*testBundle)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(setup(t, db)) }, stores.Options{Conns: 12})
}

func setup(t *testing.T, db *stores.Database) *testBundle {
	b := &testBundle{T: t, db: db, reg: waybill.NewRegistry("shop")}
	waybill.Declare[Parcel](b.reg, "parcel.packed")
	waybill.Declare[ParcelFailed](b.reg, "parcel.failed")
	return b
}

var shipping = waybill.Options{OnFailure: "parcel.failed", MaxAttempts: 2, GiveUpAfter: time.Second, Timeout: 2 * time.Second}

// declareShip declares a receiver that fails for good, except for the parcel "good".
func (b *testBundle) declareShip() {
	waybill.On(b.reg, "parcel.ship", func(_ context.Context, p Parcel) error {
		if p.Name == "good" {
			return nil
		}
		return waybill.Permanent(errBroken)
	}, shipping)
}

// declareRefund takes a function that runs when the failure event is fired, or nil.
func (b *testBundle) declareRefund(firing func(context.Context) error, opts ...waybill.Options) {
	receiver := waybill.Receiver{Key: "parcel.refund", Event: "parcel.failed"}
	if len(opts) > 0 {
		receiver.Options = opts[0]
	}
	receiver.Run = func(_ context.Context, d *waybill.Delivery) error {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.refunds = append(b.refunds, d)
		return nil
	}
	if firing != nil {
		receiver.Targets = func(ctx context.Context, _ *waybill.Event) ([]waybill.Target, error) {
			return []waybill.Target{{Name: "bank"}}, firing(ctx)
		}
	}
	b.reg.Add(receiver)
}

func (b *testBundle) open() { b.store = b.db.Open(b.reg) }

func (b *testBundle) start() {
	b.open()
	b.serve(b.store)
}

// serve delivers until stop is called, or the test ends.
func (b *testBundle) serve(st store.Store) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := bridge.Run(ctx, st, local.New(), bridge.Options{Logger: quiet, Poll: 5 * time.Second, Drain: time.Second}); err != nil {
			b.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	b.Cleanup(stop)
	return stop
}

func (b *testBundle) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *testBundle) fire(events ...any) []int64 {
	b.Helper()
	ids, err := b.store.FireAll(b.Context(), events...)
	b.must(err)
	return ids
}

// wantRefunds returns the failures that the receiver has seen.
func (b *testBundle) wantRefunds(n int) (all []waybill.Failure) {
	b.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.refunds) != n {
		b.Fatalf("%d refunds, want %d", len(b.refunds), n)
	}
	for _, d := range b.refunds {
		failed, err := waybill.Decode[ParcelFailed](b.reg, d.Event)
		b.must(err)
		all = append(all, failed.Failure)
	}
	return all
}

func (b *testBundle) wantShipments(status waybill.Status, n int) []store.Delivery {
	b.Helper()
	all, err := b.store.Deliveries(b.Context(), store.Filter{Receiver: "parcel.ship", Status: status, Limit: -1})
	b.must(err)
	if len(all) != n {
		b.Fatalf("%d shipments are %s, want %d", len(all), status, n)
	}
	return all
}

// wantProblem checks the reason in the problem failure_unreceived. Without a reason, that problem must be absent.
func (b *testBundle) wantProblem(reason string) {
	b.Helper()
	b.wantProblemOf("failure_unreceived", reason)
}

func (b *testBundle) wantProblemOf(kind, reason string) {
	b.Helper()
	report, err := ops.Status(b.Context(), b.store, nil)
	b.must(err)
	i := slices.IndexFunc(report.Problems, func(p ops.Problem) bool { return string(p.Kind) == kind })
	if (i < 0) != (reason == "") || (i >= 0 && !strings.Contains(report.Problems[i].Text, reason)) {
		b.Fatalf("got the problems %+v, want the reason %q", report.Problems, reason)
	}
}

func (b *testBundle) retry() {
	b.Helper()
	_, _, err := ops.Retry(b.Context(), b.store, store.Filter{Receiver: "parcel.ship"}, ops.Action{By: "ann", Handled: true})
	b.must(err)
}
