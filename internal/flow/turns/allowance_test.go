package turns_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/store"
)

const day = 24 * time.Hour

// withDailyRate runs a test for the rate of a receiver, and for that of a key.
func withDailyRate(t *testing.T, burst int, test func(b *testBundle, scope flow.Scope)) {
	t.Parallel()
	rate := waybill.Limit{Rate: 1, Per: day, Burst: burst}
	for scope, f := range map[flow.Scope]waybill.Flow{flow.Receiver: {Limit: rate}, flow.EachKey: {Key: byLetters, PerKey: rate}} {
		t.Run(string(scope), func(t *testing.T) {
			onEachStore(t, with(f), func(b *testBundle) { test(b, scope) })
		})
	}
}

func (b *testBundle) release(claim waybill.Message, request store.ReleaseRequest) {
	b.Helper()
	request.Claims = []waybill.Message{claim}
	if must(b.store.Release(b.Context(), request))(b.T) != 1 {
		b.Fatalf("delivery %d is not released", claim.DeliveryID)
	}
}

func TestOnlyARunSpendsARate(t *testing.T) {
	withDailyRate(t, 1, func(b *testBundle, _ flow.Scope) {
		b.fire("a1 a2")
		b.claims("a1")
		b.release(b.queued["a1"], store.ReleaseRequest{})
		b.db.Advance(time.Second)
		b.claims("a1")

		b.take("a1")
		b.db.Advance(time.Second)
		b.claims("")
		b.release(b.runs["a1"].Claim(), store.ReleaseRequest{})
		b.db.Advance(time.Second)
		b.claims("a1")

		b.limit(flow.Setting{Scope: flow.Receiver, Concurrency: new(9)}) // releases the queued row
		b.claims("a1")

		b.release(b.queued["a1"], store.ReleaseRequest{})
		b.limit(flow.Setting{Scope: flow.Receiver, Concurrency: new(8)}) // before a claim has seen the release
		b.claims("a1")

		b.take("a1")
		b.release(b.runs["a1"].Claim(), store.ReleaseRequest{AfterRun: true})
		b.db.Advance(time.Minute)
		b.claims("")
	})
}

func TestChangedLimitKeepsTheAllowance(t *testing.T) {
	withDailyRate(t, 3, func(b *testBundle, scope flow.Scope) {
		b.fire(series("a", 1, 9))
		b.claims("a1 a2 a3")
		b.succeed("a1 a2 a3")
		b.limit(flow.Setting{Scope: scope, Burst: new(1)})
		b.claims("")
		b.limit(flow.Setting{Scope: scope, Reset: true})
		b.claims("")
		b.db.Advance(day)
		b.claims("a4")
	})
}

func TestDeferralReleasesTheQueuedRowsOfItsKey(t *testing.T) {
	onEachStore(t, with(waybill.Flow{Key: byLetters, Limit: waybill.Limit{Rate: 1, Per: day, Burst: 4}}), func(b *testBundle) {
		b.slots = 10
		b.fire("a1 a2 a3 b1")
		b.claims("a1 a2 a3 b1")
		b.end("a1", store.Ack{Status: waybill.Pending, Deferred: true, Wait: time.Hour, Postpone: time.Minute})
		b.claims("")
		if queued := must(b.store.Matching(b.Context(), store.CountRequest{Filter: store.Filter{Status: waybill.Queued}}))(b.T); queued != 1 {
			b.Fatalf("%d rows are queued, want only that of the other key", queued)
		}
		b.db.Advance(time.Minute)
		b.claims("a2 a3")
	})
}

func TestTwoKeysLeaveSomeOfTheConcurrency(t *testing.T) {
	onEachStore(t, with(waybill.Flow{Key: byLetters, Limit: waybill.Limit{Concurrency: 5}}), func(b *testBundle) {
		b.fire(series("a", 1, 9))
		b.claims("a1 a2 a3")
		b.waits("a", flow.Concurrency)
		b.fire(series("b", 1, 9))
		b.claims("b1")
		b.fire("c1")
		b.claims("c1")
	})
}

func TestDelayedRowIsNotReplaced(t *testing.T) {
	onEachStore(t, withTargets(), func(b *testBundle) {
		b.slots = 4
		b.fire(series("a", 1, 9))
		b.claims("a1 a2 a3")
		b.release(b.queued["a3"], store.ReleaseRequest{Delay: 5 * time.Second})
		b.db.Advance(time.Second)
		b.claims("")
		b.db.Advance(5 * time.Second)
		b.claims("a3")
	})
}

func TestKeysGoOnAfterTheClockIsCorrected(t *testing.T) {
	onEachStore(t, with(waybill.Flow{Key: byLetters, PerKey: waybill.Limit{Rate: 1, Per: 10 * time.Minute}}), func(b *testBundle) {
		defers := store.Ack{Status: waybill.Pending, Deferred: true, Wait: time.Hour, Postpone: 15 * time.Minute}
		b.fire("a1 a2 b1 b2 c1 c2")
		b.db.Advance(day)
		b.claims("a1 b1 c1")
		b.succeed("a1")
		b.end("b1", defers)
		b.claims("")
		b.end("c1", defers) // no claim reads this turn request before the correction
		b.db.Advance(-day)
		b.claims("")
		b.db.Advance(10 * time.Minute)
		b.claims("a2")
		b.db.Advance(5 * time.Minute)
		b.claims("b2 c2")
	})
}
