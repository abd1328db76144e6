package calls_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// change has a single letter as its name, so that a call can be written as a word.
type change struct{ Name, Key, Padding string }

// answer is a receiver that gets the names of its events, and the number of its call, from 1.
type answer func(ctx context.Context, names string, call int) error

var byKey = waybill.KeyOf(func(c struct{ Key string }) string { return c.Key })

func ordered() *waybill.Flow { return &waybill.Flow{Key: byKey, Ordered: true} }

type testBundle struct {
	t     *testing.T
	store store.Store

	mu    sync.Mutex
	calls []string
}

func setup(t *testing.T, db *stores.Database, options waybill.Options, run answer) *testBundle {
	b, reg := &testBundle{t: t}, waybill.NewRegistry("shop")
	waybill.Declare[change](reg, "change")
	waybill.OnMany(reg, "index", func(ctx context.Context, changes []change) error {
		names := ""
		for i, d := range waybill.DeliveriesFrom(ctx) {
			if own := must(waybill.Decode[change](reg, d.Event)); own != changes[i] {
				t.Errorf("event %s has the delivery of %s", changes[i].Name, own.Name)
			}
			names += changes[i].Name
			if changes[i].Name == "b" { // PostgreSQL has another statement for successes without an answer
				d.Answer = "b"
			}
		}
		call := b.note(names)
		bubble.Tick() // some rules ask which of two calls began first
		if run == nil {
			return nil
		}
		return run(ctx, names, call)
	}, options)
	reg.Add(waybill.Receiver{Key: "alarm", Event: "failed", Run: func(context.Context, *waybill.Delivery) error {
		b.note("!")
		return nil
	}})
	b.store = db.Open(reg)
	return b
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (b *testBundle) note(call string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.calls = append(b.calls, call)
	return len(b.calls)
}

func changes(names string) (events []any) {
	for _, name := range names {
		events = append(events, change{Name: string(name), Key: "k"})
	}
	return events
}

func (b *testBundle) fire(names string) []int64 {
	return must(b.store.FireAll(b.t.Context(), changes(names)...))
}

func (b *testBundle) start(options bridge.Options) (stop func()) {
	return b.startOn(local.New(), options)
}

func (b *testBundle) startOn(queue backend.TaskBackend, options bridge.Options) (stop func()) {
	options.Logger = cmp.Or(options.Logger, slog.New(slog.NewTextHandler(b.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})))
	ctx, cancel := context.WithCancel(b.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := bridge.Run(ctx, b.store, queue, options); err != nil {
			b.t.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	b.t.Cleanup(stop)
	return stop
}

func (b *testBundle) deliveries() []store.Delivery {
	all := must(b.store.Deliveries(b.t.Context(), store.Filter{Receiver: "index", Limit: -1}))
	slices.Reverse(all)
	return all
}

// expect compares the calls so far, and the first letter of each delivery's status with its attempts, as in "s1 f2".
func (b *testBundle) expect(calls, states string) {
	b.t.Helper()
	var found []string
	for _, d := range b.deliveries() {
		found = append(found, fmt.Sprintf("%.1s%d", d.Status, d.Attempts))
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if got, want := strings.Join(b.calls, " ")+": "+strings.Join(found, " "), calls+": "+states; got != want {
		b.t.Errorf("calls and deliveries are %q, want %q", got, want)
	}
}
