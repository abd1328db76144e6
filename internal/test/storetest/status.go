package storetest

import (
	"context"
	"fmt"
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
	{"returns the newest events with their receivers", func(b *testBundle) {
		b.setup("a", "b")
		b.SetClock(-2 * hour)
		b.fire(parcel{})
		b.SetClock(0)
		since := b.now().Add(-hour)
		ids := b.fire(parcel{}, parcel{}, waybill.Event{Name: "other", Payload: []byte(`{}`)})
		b.record(b.takeNext("a"), succeeded) // of the event two hours ago
		b.record(b.takeNext("a"), store.Ack{Status: waybill.Pending, Error: "no answer"})
		b.record(b.takeNext("a"), succeeded)
		if _, err := b.Store.FireAll(waybill.Suppress(b.ctx, "import"), parcel{}); err != nil {
			b.Fatal(err)
		}
		routes := func(limit int) []store.Route {
			found, err := b.Store.Routes(b.ctx, since, limit)
			b.must(err)
			for i := range found {
				near(b, "recorded", found[i].RecordedAt, b.now())
				found[i].RecordedAt = time.Time{}
				found[i].Receivers = append([]string{}, found[i].Receivers...)
			}
			return found
		}
		all := []store.Route{
			{EventID: ids[2], Event: "other", Receivers: []string{}},
			{EventID: ids[1], Event: parcelEvent, Receivers: []string{"a", "b"}},
			{EventID: ids[0], Event: parcelEvent, Receivers: []string{"a", "b"}},
		}
		equal(b, "routes", routes(100), all)
		equal(b, "routes of the newest 3 events, of which one is suppressed", routes(3), all[:2])
	}},
	{"returns no event without its payload", func(b *testBundle) {
		b.reg.AllowUnmatched(parcelEvent)
		b.setup()
		b.fire(waybill.Envelope{Event: parcel{}, Keep: time.Second})
		b.SetClock(time.Minute)
		equal(b, "pruned", b.prune(keep), store.Pruned{Payloads: 1})
		found, err := b.Store.Routes(b.ctx, time.Time{}, 100)
		equal(b, "routes", len(valueOf(b, found, err)), 0)
	}},
	{"returns fewer events if they have many deliveries", func(b *testBundle) {
		waybill.Declare[parcel](b.reg, parcelEvent)
		targets := make([]waybill.Target, 25)
		for i := range targets {
			targets[i].Name = fmt.Sprint(i)
		}
		waybill.OnEach(b.reg, "each", func(context.Context, parcel) ([]waybill.Target, error) { return targets, nil },
			func(context.Context, parcel, string) error { return nil })
		b.setup()
		b.parcels(3)
		for limit, want := range map[int]int{2: 0, 3: 1, 10: 3} {
			routes, err := b.Store.Routes(b.ctx, time.Time{}, limit)
			equal(b, fmt.Sprintf("routes of %d events", limit), len(valueOf(b, routes, err)), want)
		}
	}},
}
