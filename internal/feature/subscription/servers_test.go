package subscription_test

import (
	"context"
	"errors"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// onEachServer runs a test on the databases in which several transactions can write at a time.
func onEachServer(t *testing.T, test func(*testing.T, *testBundle)) {
	t.Parallel()
	stores.EachServer(t, func(t *testing.T, db *stores.Database) { test(t, setup(t, db)) }, testDatabase)
}

func TestPlanningDoesNotWaitForOrderedKeys(t *testing.T) {
	onEachServer(t, func(t *testing.T, b *testBundle) {
		crm := b.start(b.crm(ordered))
		b.fire("a1", "b1")
		in, tx := b.db.Begin(crm)
		must(in.FireAll(t.Context(), raw("job", "b2")))(t)
		b.equal("failed placeholders", len(b.plan(crm)), 0)
		b.equal("runs beside the transaction", sorted(b.deliver(crm)), []string{"a1", "b1"})
		must(in.FireAll(t.Context(), raw("job", "a2")))(t)
		must(0, tx.Commit())(t)
		b.equal("runs", sorted(b.deliver(crm)), []string{"a1", "a2", "b1", "b2"})
	})
}

func TestOnlyOnePlannerWorksForAReceiver(t *testing.T) {
	onEachServer(t, func(t *testing.T, b *testBundle) {
		second := b.start(b.crm())
		first := b.db.Open(b.crm(targets(func(context.Context, job) ([]waybill.Target, error) {
			b.fire("2")
			b.plan(second)
			b.equal("deliveries of the second planner", len(b.pending("crm")), 0)
			return nil, nil
		})))
		b.fire("1")
		must(subscription.TableOf(first).Plan(t.Context(), "crm"))(t)
		b.equal("placeholders", len(b.placeholders()), 1)
	})
}

func TestPlaceholdersOfOpenTransactionsEndWithTheSubscription(t *testing.T) {
	onEachServer(t, func(t *testing.T, b *testBundle) {
		ctx, operator := t.Context(), subscription.TableOf(b.api)
		b.start(b.crm())
		b.start(b.crm(func(r *waybill.Receiver) { r.Key = "control" }))
		in, tx := b.db.Begin(b.api)
		must(in.FireAll(t.Context(), raw("job", "1")))(t)
		_, _, err := operator.End(ctx, "crm", false)
		must(0, errors.Join(err, operator.AfterEnd(ctx)))(t)
		must(in.FireAll(t.Context(), raw("job", "2")))(t)
		must(0, tx.Commit())(t)
		b.equal("placeholders after the commit", len(b.placeholders()), 1)
		must(0, operator.DeleteEndedPlaceholders(ctx))(t)
		b.equal("placeholders", len(b.placeholders()), 0)
		b.equal("placeholders of the other subscriber", b.subscriptions()[0].Unplanned, int64(2))
	})
}

func TestAnOpenCancelKeepsLaterEventsWaitingOnlyWithOrder(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]int{"ordered": 0, "unordered": 1} {
		t.Run(name, func(t *testing.T) {
			onEachServer(t, func(t *testing.T, b *testBundle) {
				crm := b.start(b.crm(func(r *waybill.Receiver) {
					if name == "ordered" {
						ordered(r)
					}
				}))
				b.fire("a1", "a2")
				in, tx := b.db.Begin(b.api)
				_, _, err := in.Cancel(t.Context(), store.Filter{IDs: []int64{b.placeholders()[0].ID}})
				must(0, err)(t)
				b.equal("failed placeholders", len(b.plan(crm)), 0)
				b.equal("deliveries beside the cancel", len(b.pending("crm")), want)
				must(0, tx.Rollback())(t)
				b.equal("runs", sorted(b.deliver(crm)), []string{"a1", "a2"})
			})
		})
	}
}
