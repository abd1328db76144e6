package bridge_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

// runs records the runs of each target.
type runs struct {
	mu                     sync.Mutex
	started, running, most map[string]int
	longestWait            map[string]time.Duration
}

// runTargets runs a receiver with 10 slots. The payload of an event is its target.
func runTargets(t *testing.T, options waybill.Options, run func(ctx context.Context, target string) error) (*runs, *sqlite.Store) {
	r := &runs{started: map[string]int{}, running: map[string]int{}, most: map[string]int{}, longestWait: map[string]time.Duration{}}
	reg := waybill.NewRegistry("shop")
	waybill.Declare[string](reg, "hook")
	targets := func(_ context.Context, target string) ([]waybill.Target, error) {
		return []waybill.Target{{Name: target}}, nil
	}
	waybill.OnEach(reg, "webhook", targets, func(ctx context.Context, _, target string) error {
		r.count(target, 1, time.Since(waybill.DeliveryFrom(ctx).DueAt))
		defer r.count(target, -1, 0)
		return run(ctx, target)
	}, options)
	log := slog.New(slog.DiscardHandler)
	st, err := sqlite.Open(t.Context(), ":memory:", reg, sqlite.Options{Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- bridge.Run(t.Context(), st, local.New(), bridge.Options{Logger: log}) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
		st.Close()
	})
	synctest.Wait() // if a relay finds a backlog before its worker has started, the first runs begin one at a time
	return r, st
}

func (r *runs) count(target string, change int, waited time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.started[target] += max(change, 0)
	r.running[target] += change
	r.most[target], r.longestWait[target] = max(r.most[target], r.running[target]), max(r.longestWait[target], waited)
}

func (r *runs) of(target string) (started, most int, longestWait time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.started[target], r.most[target], r.longestWait[target]
}

func fireTo(t *testing.T, st store.Store, target string, n int) {
	events := make([]any, n)
	for i := range events {
		events[i] = target
	}
	if _, err := st.FireAll(t.Context(), events...); err != nil {
		t.Fatal(err)
	}
}

func lasts(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestHangingTargetLeavesSlots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, st := runTargets(t, waybill.Options{Timeout: 30 * time.Second}, func(ctx context.Context, target string) error {
			return lasts(ctx, map[string]time.Duration{"hangs": time.Hour, "works": 20 * time.Millisecond}[target])
		})
		fireTo(t, st, "hangs", 100)
		for range 60 {
			time.Sleep(time.Second)
			fireTo(t, st, "works", 2)
		}
		time.Sleep(time.Second)
		if started, _, wait := r.of("works"); started != 120 || wait > time.Second {
			t.Errorf("%d of 120 deliveries of the healthy target ran, the last after %s; want all within 1s", started, wait)
		}
		if started, most, _ := r.of("hangs"); started < 10 || most < 7 || most > 8 {
			t.Errorf("%d runs of the hanging target, at most %d at a time; want at least 10, and 7 or 8 of the 10 slots", started, most)
		}
	})
}

func TestLoneTargetWithShortRunsLeavesTwoSlots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, st := runTargets(t, waybill.Options{}, func(ctx context.Context, _ string) error { return lasts(ctx, 100*time.Millisecond) })
		fireTo(t, st, "large", 1200)
		time.Sleep(3 * time.Second)
		fireTo(t, st, "new", 1)
		time.Sleep(2 * time.Second)
		if started, _, wait := r.of("new"); started != 1 || wait > time.Second {
			t.Errorf("the new target had %d runs after %s, want one within 1s", started, wait)
		}
		if started, most, _ := r.of("large"); most != 8 || started < 380 {
			t.Errorf("the large target had %d runs in 5s, at most %d at a time; want nearly 400, and 8", started, most)
		}
	})
}

func TestDeferPostponesOnlyItsKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, st := runTargets(t, waybill.Options{}, func(_ context.Context, target string) error {
			if target == "throttled" {
				return waybill.Defer(time.Minute)
			}
			return nil
		})
		fireTo(t, st, "throttled", 1)
		time.Sleep(time.Second)
		fireTo(t, st, "throttled", 5)
		fireTo(t, st, "free", 5)
		time.Sleep(50 * time.Second)
		throttled, _, _ := r.of("throttled")
		if free, _, _ := r.of("free"); throttled != 1 || free != 5 {
			t.Errorf("%d runs of the deferred key and %d of the other, want 1 and 5", throttled, free)
		}
	})
}

func TestRateIsKeptFromTheFirstSecond(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	for _, rate := range []float64{1, 5, 50, 200} {
		for name, f := range map[string]waybill.Flow{
			"receiver": {Limit: waybill.Limit{Rate: rate}},
			"key":      {PerKey: waybill.Limit{Rate: rate}},
			"shared":   {Limit: waybill.Limit{Rate: rate}, SharedRate: "crm"},
		} {
			bubble.Run(t, fmt.Sprint(name, " ", rate), func(t *testing.T) {
				const seconds = 4
				r, st := runTargets(t, waybill.Options{Flow: &f}, func(context.Context, string) error { return nil })
				before := 0
				for range 2 { // the second backlog follows a quiet time
					fireTo(t, st, "a", seconds*int(rate))
					time.Sleep(time.Second - time.Millisecond)
					if started, _, _ := r.of("a"); float64(started-before) > 1.1*rate {
						t.Errorf("%d runs in the first second", started-before)
					}
					time.Sleep((seconds-1)*time.Second + 50*time.Millisecond)
					if started, _, _ := r.of("a"); started-before != seconds*int(rate) {
						t.Errorf("%d runs in %d seconds", started-before, seconds)
					}
					time.Sleep(2 * time.Second)
					before, _, _ = r.of("a")
				}
			})
		}
	}
}

// discard is a queue that always has room.
type discard struct{ backend.TaskBackend }

func (discard) Enqueue(context.Context, string, []waybill.Message) error { return nil }

func TestOnceSendsASecondOfARate(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg := waybill.NewRegistry("shop")
		waybill.Declare[string](reg, "hook")
		options := waybill.Options{Flow: &waybill.Flow{Limit: waybill.Limit{Rate: 50}}}
		waybill.On(reg, "webhook", func(context.Context, string) error { return nil }, options)
		st, err := sqlite.Open(t.Context(), ":memory:", reg)
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		fireTo(t, st, "a", 200)
		r, err := relay.New(relay.Config{Store: st, Backend: discard{}, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		if sent, err := r.Once(t.Context(), 0); sent != 50 {
			t.Errorf("sent %d: %v", sent, err)
		}
	})
}

func TestRelayClaimsAtTheTimeOfTheRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		options := waybill.Options{Flow: &waybill.Flow{PerKey: waybill.Limit{Rate: 5, Burst: 1}}}
		r, st := runTargets(t, options, func(context.Context, string) error { return nil })
		fireTo(t, st, "a", 200)
		time.Sleep(10 * time.Second)
		if started, _, _ := r.of("a"); started < 49 || started > 51 {
			t.Errorf("%d runs in 10s, want 50", started)
		}

		if err := flowrows.TableOf(st).SetLimit(t.Context(), flow.Setting{Receiver: "webhook", Scope: flow.EachKey, Rate: new(0.0)}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if started, _, _ := r.of("a"); started != 200 {
			t.Errorf("%d runs 2s after the limit was lifted, want all 200", started)
		}
	})
}
