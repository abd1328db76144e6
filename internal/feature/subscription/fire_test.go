package subscription_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/store"
)

// otherReceivers makes Fire choose each of its statements.
func otherReceivers() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	run := func(context.Context, *waybill.Delivery) error { return nil }
	reg.Add(waybill.Receiver{Key: "other", Event: "job", Run: run, Options: waybill.Options{Lane: "others"},
		Targets: func(_ context.Context, e *waybill.Event) (all []waybill.Target, _ error) {
			switch j := jobOf(e); j.key() {
			case "unique":
				return []waybill.Target{{Name: "t", UniqueKeys: []string{j.Name}}}, nil
			case "many":
				for i := range 8 {
					all = append(all, waybill.Target{Name: fmt.Sprint(i)})
				}
			}
			return all, nil
		}})
	held := waybill.Receiver{Key: "held", Event: "job.held", Run: run, Options: waybill.Options{Lane: "others"}}
	ordered(&held)
	reg.Add(held)
	return reg
}

func TestEachWayToFireReachesTheSubscriberOnce(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		ctx := b.Context()
		once := waybill.Envelope{Event: raw("job", "deduped"), DedupeKey: "key"}
		calls := [][]any{
			{raw("job", "one")},
			{raw("job", "batch1"), raw("else", "no"), raw("job", "batch2")},
			{raw("job", "unique1")},
			{raw("job", "many")},
			{raw("job.held", "held")},
			{once},
		}
		var programs []store.Store
		for range calls { // each has read the table before the subscription
			programs = append(programs, b.db.Open(otherReceivers()))
			must(programs[len(programs)-1].FireAll(ctx, raw("job", "early")))(b.T)
		}
		crm := b.start(b.crm(events("job*")))
		for i, call := range calls {
			must(programs[i].FireAll(ctx, call...))(b.T)
		}
		for _, duplicate := range []any{once, raw("job", "unique1")} {
			if _, err := b.db.Open(otherReceivers()).FireAll(ctx, duplicate); !errors.Is(err, waybill.ErrDuplicate) {
				b.Errorf("error of a duplicate = %v", err)
			}
		}
		must(b.api.FireAll(waybill.Suppress(ctx, "an import"), raw("job", "suppressed")))(b.T)
		must(crm.FireAll(ctx, raw("job", "own")))(b.T)
		b.equal("placeholders", len(b.placeholders()), 7)

		b.run(programs[0], 10*time.Millisecond)
		b.equal("runs", sorted(b.deliver(crm)),
			[]string{"batch1", "batch2", "deduped", "held", "many", "one", "own", "unique1"})
	})
}

func TestPatternsMatchAsInTheRegistry(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		random := rand.New(rand.NewPCG(1, 2))
		name := func(parts ...string) string {
			var text strings.Builder
			for range 1 + random.IntN(3) {
				text.WriteString(parts[random.IntN(len(parts))])
			}
			return text.String()
		}
		parts := []string{"a", "A", "%", "_", `\`, "[", "?", `"`, "é", stored.OwnPrefix, "action"}
		reg := waybill.NewRegistry("shop")
		patterns := []string{"*", "waybill.*", "w*", stored.ActionEvent}
		for len(patterns) < 30 {
			if pattern := name(append(parts, "*", "*", "*")...); stored.Subscribable(pattern) {
				patterns = append(patterns, pattern)
			}
		}
		for i, pattern := range patterns {
			reg.Add(waybill.Receiver{Key: fmt.Sprint(i), Event: pattern, Options: waybill.Options{Subscribe: true},
				Run: func(context.Context, *waybill.Delivery) error { return nil }})
		}
		b.start(reg)
		fired := []any{raw(stored.ActionEvent, ""), raw(stored.AsynqOutbox("q"), "")}
		for range 200 {
			fired = append(fired, raw(name(parts...), ""))
		}
		ids := must(b.api.FireAll(b.Context(), fired...))(b.T)
		var got, want []string
		for i, event := range fired {
			for _, d := range must(reg.Plan(b.Context(), event))(b.T).Deliveries {
				want = append(want, fmt.Sprint(ids[i], stored.PlaceholderReceiver(d.Receiver)))
			}
		}
		for _, d := range must(b.api.Deliveries(b.Context(), store.Filter{Limit: -1}))(b.T) {
			got = append(got, fmt.Sprint(d.EventID, d.Receiver))
		}
		b.equal("placeholders", sorted(got), sorted(want))
	})
}

func TestAProgramWithAnOlderDeclaration(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		older := b.db.Open(b.crm(func(r *waybill.Receiver) { r.Subscribe = false }))
		crm := b.start(b.crm(events("job", "job.new")))
		must(older.FireAll(b.Context(), raw("job", "known"), raw("job.new", "new")))(b.T)
		b.equal("placeholders", len(b.placeholders()), 1)
		b.equal("runs", sorted(b.deliver(crm)), []string{"known", "new"})
	})
}

func TestTwoReleasesAlternate(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		both := events("job", "job.new")
		b.start(b.crm(both))
		older := b.start(b.crm())
		must(b.api.FireAll(b.Context(), raw("job.new", "new"), raw("job", "known")))(b.T)
		b.equal("failed placeholders", len(b.plan(older)), 0)
		b.equal("runs", sorted(b.deliver(b.start(b.crm(both)))), []string{"known", "new"})

		// After a day with only the older release, the event is no longer subscribed.
		b.start(b.crm())
		must(b.api.FireAll(b.Context(), raw("job.new", "dropped")))(b.T)
		b.db.Advance(23 * time.Hour)
		b.start(b.crm())
		b.equal("placeholders after 23 hours", len(b.placeholders()), 1)
		b.db.Advance(2 * time.Hour)
		b.start(b.crm())
		must(b.api.FireAll(b.Context(), raw("job.new", "later")))(b.T)
		b.equal("events", b.subscriptions()[0].Events, []string{"job"})
		b.equal("placeholders after 25 hours", len(b.placeholders()), 0)
	})
}

func TestOnlyAnOperatorEndsASubscription(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		ctx := b.Context()
		crm := b.start(b.crm())
		served := b.subscriptions()[0].ServedAt
		b.fire("planned")
		b.plan(crm)
		b.db.Advance(time.Hour)
		b.start(b.crm(func(r *waybill.Receiver) { r.Subscribe = false }))
		b.fire("dropped1")
		b.fire("dropped2")
		got := b.subscriptions()[0]
		b.equal("subscription", []any{got.ServedAt, got.Unplanned}, []any{served, int64(2)})

		found, dropped, err := subscription.TableOf(b.api).End(ctx, "crm", false)
		b.equal("end", []any{found, dropped, err}, []any{true, int64(2), nil})
		must(0, subscription.TableOf(b.api).AfterEnd(ctx))(b.T)
		b.equal("active for the running relay", must(subscription.TableOf(crm).Subscribe(ctx, "crm", false))(b.T), false)
		b.fire("between")
		b.equal("subscriptions", len(b.subscriptions()), 0)

		b.start(b.crm())
		b.fire("again")
		b.equal("runs", sorted(b.deliver(crm)), []string{"again", "between", "planned"}) // nobody else had received that one
	})
}
