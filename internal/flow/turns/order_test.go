package turns_test

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/test/storetest"
	"github.com/waybill-go/waybill/store"
)

func TestOrderedKeyRunsOneAtATime(t *testing.T) {
	onEachStore(t, ordered(), func(b *testBundle) {
		b.fire("a1 a2 b1")
		b.fire("a3")
		b.claims("a1 b1")
		b.process(ordered()).claims("")
		if wait := b.waits("a", flow.Order); wait.Delivery != b.queued["a1"].DeliveryID || wait.Behind != 2 {
			b.Errorf("got %+v, want 2 behind a1", wait)
		}
		b.succeed("a1 b1")
		b.claims("a2")
		b.succeed("a2")
		b.claims("a3")
	})
}

func TestHeadKeepsItsPlace(t *testing.T) {
	onEachStore(t, ordered(), func(b *testBundle) {
		b.fire("a1 a2")
		b.claims("a1")
		for _, ack := range []store.Ack{{Wait: time.Hour}, {Wait: time.Hour, Deferred: true}} {
			ack.Status = waybill.Pending
			b.end("a1", ack)
			b.claims("")
			b.db.Advance(59 * time.Minute)
			b.claims("")
			b.db.Advance(time.Minute)
			b.claims("a1")
		}

		must(b.store.Release(b.Context(), store.ReleaseRequest{Claims: []waybill.Message{b.queued["a1"]}}))(b.T)
		b.claims("a1")

		b.take("a1") // and the worker is killed
		b.db.Advance(2 * time.Hour)
		b.claims("")
		request := store.ClaimRequest{Relay: "relay", Receivers: []string{receiver}, Limit: 9, Lease: time.Hour, Expired: true}
		b.queued["a1"] = must(b.store.Claim(b.Context(), request))(b.T)[0].Message
		b.claims("")
		b.succeed("a1")
		b.claims("a2")
	})
}

func TestFailedDeliveryBlocksOnlyItsKey(t *testing.T) {
	onEachStore(t, ordered(), func(b *testBundle) {
		b.fire("a1 a2 a3 b1 b2")
		b.claims("a1 b1")
		b.fail("a1")
		b.succeed("b1")
		b.claims("b2")
		b.succeed("b2")
		b.db.Advance(40 * 24 * time.Hour)
		if pruned := must(b.store.Prune(b.Context(), store.PruneRequest{Keep: time.Hour}))(b.T); pruned.Events != 2 {
			b.Errorf("pruned %d events, want only those of key b", pruned.Events)
		}
		b.claims("")
		state := must(flowrows.TableOf(b.store).Flows(b.Context()))(b.T)[0]
		if k := state.Blocked; len(k) != 1 || k[0].Target != "a" || k[0].Delivery != b.runs["a1"].ID || k[0].Behind != 2 ||
			state.BlockedRows != 2 || state.Keys[flow.Failed] != 1 {
			b.Errorf("got %+v, want 2 deliveries behind a1", state)
		}

		b.retry(store.Filter{}, 1)
		b.claims("a1")
		b.fail("a1")
		b.claims("")
		b.process(declare(waybill.Options{})).cancel("a1", waybill.Failed) // a command without the declarations
		b.claims("a2")

		b.end("a2", store.Ack{Status: waybill.Pending, Wait: time.Hour})
		b.claims("")
		b.cancel("a2", waybill.Pending)
		b.claims("a3")
	})
}

func TestSkippedDeliveryRunsLateButAlone(t *testing.T) {
	onEachStore(t, with(waybill.Flow{Key: byLetters, Ordered: true, SkipFailed: true}), func(b *testBundle) {
		b.fire("a1 a2 a3")
		b.claims("a1")
		b.fail("a1")
		b.claims("a2")
		b.retry(store.Filter{}, 1)
		b.claims("")
		b.succeed("a2")
		b.claims("a1")
		b.succeed("a1")
		b.claims("a3")
	})
}

func TestDelayedDeliveriesKeepTheirOrder(t *testing.T) {
	onEachStore(t, declare(waybill.Options{Delay: time.Hour, Flow: &waybill.Flow{Key: byLetters, Ordered: true}}), func(b *testBundle) {
		b.fire("a1 a2 b1")
		b.claims("")
		if count := must(b.store.Counts(b.Context()))(b.T)[0]; count.Later != 3 || !count.Oldest.IsZero() {
			b.Errorf("got %+v, want 3 that are not due", count)
		}
		b.retry(store.Filter{Status: waybill.Pending, Target: "a", Early: true}, 2)
		b.claims("a1")
		b.db.Advance(time.Hour)
		b.claims("b1")
	})
}

func TestHeldDeliveriesLookPending(t *testing.T) {
	onEachStore(t, ordered(), func(b *testBundle) {
		b.fire("a1 a2")
		for _, d := range must(b.store.Deliveries(b.Context(), store.Filter{}))(b.T) {
			if d.Status != waybill.Pending || !d.AvailableAt.Equal(d.DueAt) {
				b.Errorf("got %+v, want a pending delivery that is due", d)
			}
		}
		if c := must(b.store.Counts(b.Context()))(b.T)[0]; c.Rows != 2 || c.Later != 0 || c.Oldest.IsZero() || !c.OwedSince.Equal(c.Oldest) {
			b.Errorf("got %+v, want 2 due deliveries", c)
		}
		if lane := must(storetest.Lane(b.Context(), b.store, waybill.DefaultLane))(b.T); lane.DueIn != 0 || len(lane.Idle) > 0 {
			b.Errorf("got %+v, want a lane with work", lane)
		}
		b.retry(store.Filter{Status: waybill.Pending}, 0)
	})
}

func TestReplayAndBacklogAreOrdered(t *testing.T) {
	onEachStore(t, waybill.NewRegistry("shop"), func(b *testBundle) {
		reg := waybill.NewRegistry("shop")
		waybill.Declare[job](reg, "job")
		b.process(reg).fire(series("a", 1, 1500) + " b1")
		b = b.process(ordered())
		must(b.store.Replay(b.Context(), receiver, store.EventFilter{Limit: -1}))(b.T)
		b.fire("b2")
		b.claims("a1 b1")
		b.succeed("a1 b1")
		b.claims("a2 b2")
	})
}

func TestUniqueKeysKeepTheOrderOfOneCall(t *testing.T) {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[job](reg, "job")
	waybill.OnEach(reg, receiver, func(_ context.Context, j job) ([]waybill.Target, error) {
		return []waybill.Target{{Name: "a", UniqueKeys: []string{j.Name}}}, nil
	}, func(context.Context, job, string) error { return nil }, waybill.Options{Flow: &waybill.Flow{Ordered: true}})
	onEachStore(t, reg, func(b *testBundle) {
		b.fire("z y x")
		b.claims("z")
	})
}

func TestOrderSurvivesARollingDeploy(t *testing.T) {
	onEachStore(t, ordered(), func(b *testBundle) {
		b.fire("a1 a2 a3")
		b.claims("a1")
		b.take("a1")
		earlier := b.process(declare(waybill.Options{}))
		for range 4 { // the new relay confirms its declaration
			earlier.claims("")
			b.db.Advance(30 * time.Second)
			b.claims("")
		}
		b.db.Advance(time.Minute) // after a rollback
		earlier.claims("a2 a3")
	})
}

func TestOrderReturnsAfterAPauseDuringADeploy(t *testing.T) {
	onEachStore(t, ordered(), func(b *testBundle) {
		b.claims("")
		earlier := b.process(with(waybill.Flow{Key: byLetters}))
		b.db.Advance(2 * time.Minute) // no relay claims, so none confirms
		earlier.claims("")
		b.claims("")
		b.fire("a1 a2")
		earlier.claims("a1")
		b.claims("")
	})
}

func TestIdleKeysLeaveNoRows(t *testing.T) {
	onEachStore(t, ordered(), func(b *testBundle) {
		b.fire("a1 b1")
		b.claims("a1 b1")
		b.succeed("a1 b1")
		b.claims("")
		b.db.Advance(2 * time.Minute)
		b.claims("")
		if keys, requests := b.db.Count("flow_key"), b.db.Count("flow_note"); keys != 1 || requests != 0 || (b.db.Pool != nil && b.db.Count("flow_lock") != 0) {
			b.Errorf("%d states and %d requests are left, or locks; want only the receiver's state", keys, requests)
		}
		if lane := must(storetest.Lane(b.Context(), b.store, waybill.DefaultLane))(b.T); lane.DueIn < time.Hour {
			b.Errorf("the lane has work in %s, want none", lane.DueIn)
		}
	})
}

func TestRetriesRunWhileOthersAreSorted(t *testing.T) {
	onEachStore(t, ordered(), func(b *testBundle) {
		b.fire("a1 a2 b1 b2")
		b.claims("a1 b1")
		b.end("a1", store.Ack{Status: waybill.Pending, Wait: time.Minute})
		b.succeed("b1")
		b.db.Advance(2 * time.Minute)
		b.process(declare(waybill.Options{})).fire(series("c", 1, 1100)) // unsorted, as the retries of a large outage are
		request := store.ClaimRequest{Relay: "relay", Receivers: []string{receiver}, Limit: 9, Lease: time.Hour}
		rows := must(b.store.Claim(b.Context(), request))(b.T)
		if len(rows) != 1 || b.nameOf(rows[0].DeliveryID) != "a1" {
			b.Errorf("the first claim has %d rows, want only a1, which no unsorted row can precede", len(rows))
		}
	})
}
