package storetest

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// backlog is long enough that a store may keep the result of one search for several claims.
const backlog = 120

// These cases change rows between two claims. The second claim must look at each row again.
var changedCases = []testCase{
	{"due rows that were claimed or postponed", func(b *testBundle) {
		b.setup("a")
		receivers := []string{"a"}
		for i := range 20 { // stores search ahead only for many receivers
			receivers = append(receivers, fmt.Sprint("other", i))
		}
		rows, other := b.parcels(backlog), b.second()
		b.claim(1, receivers...)
		other.release(hour, other.claim(2, "a")[1].Message)
		equal(b, "the next row", b.claim(1, receivers...)[0].DeliveryID, rows[3].ID)
	}},
	{"expired rows that were extended or sent again", func(b *testBundle) {
		b.setup("a")
		taken, other := b.take(b.claimed(backlog)...), b.second()
		slices.SortFunc(taken, func(x, y *waybill.Delivery) int { return cmp.Compare(x.ID, y.ID) })
		next := func(relay *testBundle) int64 {
			request := dueRequest(1)
			request.Expired, request.MaxWait = true, 10*hour
			rows, err := relay.Store.Claim(b.ctx, request)
			return valueOf(b, rows, err)[0].DeliveryID
		}
		b.SetClock(hour)
		other.SetClock(hour / 2) // so its claim has expired too, but its message may still be queued
		next(b)
		equal(b, "the row of the other relay", next(other), taken[1].ID)
		b.extend(taken[2].Claim(), hour)
		equal(b, "the next row", next(b), taken[3].ID)
	}},
	{"lost messages that were taken or sent again", func(b *testBundle) {
		b.setup("a")
		messages, other := b.claimed(backlog), b.second()
		if b.hints("default").Queued == 0 { // see withQueued
			return
		}
		b.SetClock(hour)
		request := store.ClaimRequest{Passed: b.now().Add(-time.Minute), Limit: 1}
		b.lost(request)
		other.take(messages[1])
		other.SetClock(hour)
		equal(b, "the row of the other relay", other.lost(request)[0].DeliveryID, messages[2].DeliveryID)
		equal(b, "the next row", b.lost(request)[0].DeliveryID, messages[3].DeliveryID)
	}},
}
