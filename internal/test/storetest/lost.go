package storetest

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// lost asks for lost messages as another relay.
func (b *testBundle) lost(request store.ClaimRequest) (messages []waybill.Message) {
	b.Helper()
	request.Relay, request.Receivers, request.Lease, request.Expired, request.Lost = "other", []string{"a"}, queueLease, true, true
	rows, err := b.Store.Claim(b.ctx, request)
	for _, row := range valueOf(b, rows, err) {
		near(b, "time of the answer", row.ResentAt, b.now())
		messages = append(messages, row.Message)
	}
	return messages
}

// withQueued runs a case with four queued rows that are 20 s old, and a running one. A store
// that does not count queued rows may ignore store.ClaimRequest.Lost.
func withQueued(run func(b *testBundle, queued []waybill.Message)) func(*testBundle) {
	return func(b *testBundle) {
		b.setup("a")
		messages := b.claimed(5)
		b.take(messages[4])
		b.SetClock(20 * time.Second)
		if b.hints("default").Queued > 0 {
			run(b, messages[:4])
		}
	}
}

var lostCases = []testCase{
	{"returns overtaken messages once, with their claims", withQueued(func(b *testBundle, queued []waybill.Message) {
		b.claimed(1)
		equal(b, "first queued", b.hints("default").FirstQueued, b.row(queued[0].DeliveryID).EnqueuedAt)
		equal(b, "before a future time", b.lost(store.ClaimRequest{Passed: b.now().Add(hour), Limit: 3}), nil)
		request := store.ClaimRequest{Passed: queued[0].ClaimedAt.Add(time.Second), Limit: 3}
		equal(b, "first batch", b.lost(request), queued[:3])
		equal(b, "second batch", b.lost(request), queued[3:])
		equal(b, "third batch", b.lost(request), nil)
		near(b, "lease_expires_at", b.row(queued[0].DeliveryID).LeaseExpiresAt, b.now().Add(queueLease))
		equal(b, "taken", len(b.take(queued...)), 4)
	})},
	{"returns the last message after a silence", withQueued(func(b *testBundle, queued []waybill.Message) {
		request := store.ClaimRequest{Silent: 20 * time.Second, Limit: 1}
		equal(b, "after a silence", b.lost(request), queued[3:])
		equal(b, "at once", b.lost(request), nil)
		b.SetClock(40 * time.Second)
		equal(b, "after another silence", b.lost(request), queued[3:])
	})},
	{"replaces a claim that is older than the lease", withQueued(func(b *testBundle, queued []waybill.Message) {
		b.SetClock(queueLease + time.Minute)
		again := b.lost(store.ClaimRequest{Passed: b.now(), Limit: 10})
		equal(b, "messages", len(again), 4)
		equal(b, "message", again[0], b.row(queued[0].DeliveryID).message())
		equal(b, "a new claim", again[0].ClaimedBy == "other" && again[0].ClaimedAt.After(queued[0].ClaimedAt), true)
	})},
}
