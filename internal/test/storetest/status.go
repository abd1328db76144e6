package storetest

import (
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// statusCases are about what only the status of an outbox reads.
var statusCases = []testCase{
	{"adds up an hour for each receiver", func(b *testBundle) {
		b.setup()
		begin := b.now().Truncate(time.Minute).Add(-3 * hour)
		for _, at := range []time.Duration{-time.Minute, 0, 59 * time.Minute, hour} {
			b.setTime(begin.Add(at))
			b.tally(store.Tally{Receiver: "a", Succeeded: 1, Failed: 2, Retried: 3, Expired: 4}, store.Tally{Receiver: "b", Succeeded: int64(at / time.Minute)})
			b.sample()
		}
		found, err := b.Store.TallyHour(b.ctx, begin)
		equal(b, "sums", valueOf(b, found, err), []store.Tally{
			{Minute: begin, Receiver: "a", Succeeded: 2, Failed: 4, Retried: 6, Expired: 8},
			{Minute: begin, Receiver: "b", Succeeded: 59},
		})
	}},
	{"returns the names of the newest events and of their receivers", func(b *testBundle) {
		b.setup("a", "b")
		b.SetClock(-2 * hour)
		b.fire(parcel{}, waybill.Event{Name: "other", Payload: []byte(`{}`)})
		b.record(b.takeNext("a"), succeeded)
		receivers, err := b.Store.NewestReceivers(b.ctx, 1)
		equal(b, "receivers", slices.Sorted(slices.Values(valueOf(b, receivers, err))), []string{"a", "b"})

		b.SetClock(0)
		b.fire(parcel{})
		for limit, want := range map[int]int{1: 1, 100: 2} {
			events, err := b.Store.NewestEvents(b.ctx, limit)
			equal(b, fmt.Sprintf("names of %d events", limit), len(valueOf(b, events, err)), want)
			for _, event := range events {
				if event.Name == parcelEvent {
					near(b, "recorded", event.RecordedAt, b.now())
				}
			}
		}
	}},
}
