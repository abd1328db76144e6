package ops_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestRetryFreesOnlyTheRunsOfAKilledWorker(t *testing.T) {
	var started atomic.Int64
	run := func(*waybill.Delivery) error {
		started.Add(1)
		time.Sleep(2 * time.Minute)
		return nil
	}
	plainTest(t, run, func(b *testBundle) {
		free := func(want int, dryRun bool) {
			b.Helper()
			if n, _, err := ops.Retry(b.Context(), b.Store, store.Filter{}, ops.Action{Lost: true, DryRun: dryRun}); n != want || err != nil {
				b.Errorf("freed %d, want %d: %v", n, want, err)
			}
		}
		b.fireKey("acme", 3)
		take(b.T, b.Store, "killed:7:aa")
		b.serve(4)
		b.fireKey("acme", 1)
		time.Sleep(20 * time.Second)
		free(0, false)
		time.Sleep(20 * time.Second)
		free(3, true)
		time.Sleep(15 * time.Second)
		equal(b, "runs before", started.Load(), int64(1))

		free(3, false)
		free(0, false)
		equal(b, "problems", b.problems(), "")
		time.Sleep(15 * time.Second)
		equal(b, "runs after", started.Load(), int64(4))
		time.Sleep(3 * time.Minute)
		equal(b, "succeeded", b.count(store.Filter{Status: waybill.Succeeded}), 4)
		equal(b, "runs in all", started.Load(), int64(4))
		equal(b, "records", len(b.recorded()), 1)
	})
}

// lateClock lets heartbeats look old without a wait.
type lateClock struct{ store.Store }

func (s lateClock) Now(ctx context.Context) (time.Time, error) {
	now, err := s.Store.Now(ctx)
	return now.Add(time.Minute), err
}

func TestARelayClaimsFreedRunsAtOnce(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		b.fire(2)
		take(b.T, b.Store, "killed:7:aa")
		n, _, err := ops.Retry(b.Context(), lateClock{b.Store}, store.Filter{Limit: 1}, ops.Action{Lost: true})
		b.must(err)
		request := store.ClaimRequest{Relay: "relay", Receivers: []string{"crm"}, Limit: 9, Lease: time.Hour, Expired: true}
		claimed, err := b.Claim(b.Context(), request)
		b.must(err)
		equal(b, "freed and claimed", []int{n, len(claimed)}, []int{1, 1})
	})
}

func TestRetryOfLostRunsOnlyEndsTheWaitsAfterACrash(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		receiver := *b.reg.Receiver("crm")
		receiver.Key, receiver.Flow = "api", &waybill.Flow{
			Ordered: true, Key: waybill.KeyOf(func(any) string { return "acme" }), Limit: waybill.Limit{Concurrency: 2},
		}
		b.reg.Add(receiver)
		ends := func(ack store.Ack) []int64 { return append(b.end("api", ack), b.end("api", ack)...) } // the first claim writes the rules
		b.fire(2)
		ends(store.Ack{Status: waybill.Pending, Wait: time.Hour, Error: "its worker died during its last run"})
		b.end("crm", store.Ack{Status: waybill.Pending, Wait: time.Hour, Error: "connection refused"})

		b.retries(0, store.Filter{Error: "refused"}, ops.Action{Lost: true})
		b.retries(1, store.Filter{}, ops.Action{Lost: true, DryRun: true})
		b.retries(1, store.Filter{}, ops.Action{Lost: true})
		b.retries(0, store.Filter{}, ops.Action{Lost: true, DryRun: true})
		equal(b, "runs of the ordered key, and of those in a backoff", []int{len(ends(succeeded)), len(b.end("crm", succeeded))}, []int{2, 0})
	})
}

func TestARelayClaimsAKeyAfterItsDeferralHasBeenEnded(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		receiver := *b.reg.Receiver("crm")
		receiver.Key, receiver.Flow = "api", &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(any) string { return "acme" })}
		b.reg.Add(receiver)
		ends := func(ack store.Ack) []int64 { return append(b.end("api", ack), b.end("api", ack)...) } // the first claim writes the rules
		b.fire(2)
		deferred := ends(store.Ack{Status: waybill.Pending, Deferred: true, Wait: time.Hour, Postpone: time.Hour, Error: "429"})
		b.cancels(1, store.Filter{IDs: deferred}, ops.Action{})
		equal(b, "runs before", len(ends(succeeded)), 0)
		b.retries(1, store.Filter{Receiver: "api"}, ops.Action{Waiting: true})
		equal(b, "runs after", len(ends(succeeded)), 1)
	})
}
