package subscription_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

func TestDeliveriesAreThoseOfFire(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		later := time.Now().Add(48 * time.Hour).Truncate(time.Second)
		reg := waybill.NewRegistry("shop")
		upgrade := func(json.RawMessage, int) (json.RawMessage, error) { return []byte(`{"Name":"new1"}`), nil }
		waybill.Declare[job](reg, "job", waybill.EventOptions{Version: 2, Upgrade: upgrade})
		options := waybill.Options{Subscribe: true, Delay: 3 * time.Hour, MaxAttempts: 4}
		waybill.OnEach(reg, "crm", func(context.Context, job) ([]waybill.Target, error) {
			return []waybill.Target{{Name: "x"}, {Name: "y", DueAt: later, MaxAttempts: 2}}, nil
		}, func(context.Context, job, string) error { return nil }, options)
		options.Flow = &waybill.Flow{Ordered: true, Key: waybill.KeyOf(job.key)}
		waybill.On(reg, "keyed", func(context.Context, job) error { return nil }, options)
		crm := b.start(reg)
		must(crm.FireAll(b.Context(), raw("job", "old1")))(b.T)
		b.fire("old1")
		b.db.Advance(time.Hour)
		b.start(reg)

		recorded := map[int64]time.Time{}
		for _, event := range must(b.api.Events(b.Context(), store.EventFilter{}))(b.T) {
			recorded[event.ID] = event.RecordedAt
		}
		var got []string
		for _, d := range append(b.pending("crm"), b.pending("keyed")...) {
			due := d.DueAt.Sub(recorded[d.EventID]).String()
			if d.DueAt.Equal(later) {
				due = "later"
			}
			got = append(got, fmt.Sprint(d.Target, " ", d.MaxAttempts, " ", due))
		}
		b.equal("deliveries", got,
			[]string{"x 4 3h0m0s", "y 2 later", "x 4 3h0m0s", "y 2 later", "new 4 3h0m0s", "new 4 3h0m0s"})
	})
}

func TestOrderHoldsBesideStoppedPlannersAndReplays(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		var kill atomic.Pointer[context.CancelFunc]
		var calls atomic.Int64
		keys := targets(func(_ context.Context, j job) ([]waybill.Target, error) {
			if cancel := kill.Load(); calls.Add(1)%230 == 0 && cancel != nil {
				(*cancel)()
			}
			return []waybill.Target{{Name: j.key()}}, nil
		})
		declared := func() *waybill.Registry {
			return b.crm(keys, func(r *waybill.Receiver) { r.Flow = &waybill.Flow{Ordered: true} })
		}
		crm := b.start(declared())
		var fired []any
		want := map[string][]string{}
		for i := range 450 {
			j := job{fmt.Sprintf("%c%c%d", 'a'+i%10, 'a'+i%3, i)}
			fired = append(fired, raw("job", j.Name))
			want[j.key()] = append(want[j.key()], j.Name)
		}
		ids := must(b.api.FireAll(b.Context(), fired...))(b.T)
		var running sync.WaitGroup
		running.Go(func() {
			if _, err := crm.Replay(b.Context(), "crm", store.EventFilter{IDs: ids[:30]}); err != nil {
				b.Error(err)
			}
		})
		for range 3 {
			st := b.db.Open(declared())
			running.Go(func() {
				for range 2 {
					ctx, cancel := context.WithCancel(b.Context())
					kill.Store(&cancel)
					if _, err := subscription.TableOf(st).Plan(ctx, "crm"); err != nil && ctx.Err() == nil {
						b.Error(err)
					}
					cancel()
				}
			})
		}
		running.Wait()
		got := map[string][]string{}
		for _, name := range b.deliver(crm) {
			got[job{name}.key()] = append(got[job{name}.key()], name)
		}
		b.equal("runs by key", got, want)
	})
}

func TestAPlaceholderThatFailsDelaysNoOther(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		var mended atomic.Bool
		reg := waybill.NewRegistry("shop")
		waybill.Declare[job](reg, "job")
		waybill.OnEach(reg, "crm", func(_ context.Context, j job) ([]waybill.Target, error) {
			switch {
			case mended.Load():
			case j.Name == "fails":
				return nil, errors.New("no tenant")
			case j.Name == "panics":
				panic("no map")
			}
			return []waybill.Target{{Name: j.Name}}, nil
		}, func(context.Context, job, string) error { return nil }, waybill.Options{Subscribe: true})
		crm := b.start(reg)
		newer := raw("job", "newer")
		newer.Version = 2
		must(b.api.FireAll(b.Context(), raw("job", "fails"), raw("job", "panics"), newer, raw("job", "good")))(b.T)
		b.plan(crm)
		b.equal("deliveries", len(b.pending("crm")), 1)
		placeholders := b.placeholders()
		for i, want := range []string{"no tenant", "panic: no map", "has version 2"} {
			if !strings.Contains(placeholders[i].LastError, want) {
				b.Errorf("error of placeholder %d = %q, want %q in it", i, placeholders[i].LastError, want)
			}
		}
		if got := b.subscriptions()[0]; got.Unplanned != 3 || got.Error == "" || got.UnplannedSince.IsZero() {
			b.Errorf("subscription = %+v, want 3 events and an error", got)
		}

		mended.Store(true)
		b.db.Advance(time.Hour)
		b.run(crm, 10*time.Millisecond)
		poll.Until(b.T, "only the newer event is left", func() bool { return len(b.placeholders()) == 1 })
	})
}

func TestOperatorsRetryAndCancelPlaceholders(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		ctx, placeholders := b.Context(), stored.PlaceholderReceiver("crm")
		fails := true
		crm := b.start(b.crm(targets(func(_ context.Context, j job) ([]waybill.Target, error) {
			if fails {
				return nil, errors.New("no tenant")
			}
			return []waybill.Target{{Name: j.Name}}, nil
		})))
		b.fire("failed")
		for range 12 { // so that its wait is long
			b.db.Advance(time.Hour)
			b.plan(crm)
		}
		fails = false
		b.fire("new", "cancelled")
		b.equal("retried", must(b.api.Retry(ctx, store.Filter{Receiver: placeholders, Status: waybill.Pending}))(b.T), 1)
		cancelled := store.Filter{IDs: []int64{b.placeholders()[2].ID}}
		_, _, err := b.api.Cancel(ctx, cancelled)
		must(0, err)(b.T)
		b.plan(crm)
		b.equal("runs", sorted(b.deliver(crm)), []string{"failed", "new"})

		cancelled.Status = waybill.Cancelled
		must(b.api.Retry(ctx, cancelled))(b.T)
		b.equal("runs after the retry", sorted(b.deliver(crm)), []string{"cancelled", "failed", "new"})
	})
}

func TestEventsWaitForLongerThanTheyAreKept(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		crm := b.start(b.crm())
		must(b.api.FireAll(b.Context(), raw("job", "plain"), raw("else", "control"),
			waybill.Envelope{Event: raw("job", "keep"), Keep: time.Minute},
			waybill.Envelope{Event: raw("job", "delete"), Delete: waybill.WhenSettled}))(b.T)
		b.db.Advance(100 * 24 * time.Hour)
		must(b.api.Prune(b.Context(), store.PruneRequest{Keep: time.Hour}))(b.T)
		b.equal("events", len(must(b.api.Events(b.Context(), store.EventFilter{}))(b.T)), 3)
		b.equal("runs", sorted(b.deliver(crm)), []string{"delete", "keep", "plain"})
	})
}

func TestARelaySubscribesAndPlansAfterANotification(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.run(b.db.Open(b.crm(func(r *waybill.Receiver) { r.Lane = "sales" })), time.Hour)
		poll.Until(b.T, "the relay has subscribed", func() bool { return len(b.subscriptions()) == 1 })
		for _, name := range []string{"1", "2", "3"} {
			b.fire(name)
			poll.Until(b.T, "the receiver has run", func() bool { return slices.Contains(b.seen(), name) })
		}
	})
}

func TestIncomingRowsKeepTheirOrderBetweenTwoPrograms(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		crm := b.start(b.crm(ordered))
		other := b.db.Open(b.crm(func(r *waybill.Receiver) { r.Key, r.Event = "other", "else" }))
		for i, st := range []store.Store{other, crm, other} {
			b.db.Exec(fmt.Sprintf(`INSERT INTO #incoming (name, payload) VALUES ('job', '{"Name": "a%d"}')`, i))
			incoming.New(st, waybill.DefaultLane, quiet).Once(b.Context())
		}
		b.equal("runs", b.deliver(crm), []string{"a0", "a1", "a2"})
	})
}
