package storetest

import (
	"context"
	"time"

	"github.com/waybill-go/waybill"
)

var dueCases = []testCase{
	{"claims a scheduled row when it is due, and not before", func(b *testBundle) {
		due := time.Now().Add(hour).UTC().Truncate(time.Microsecond)
		b.setupDue(waybill.Target{Name: "x", DueAt: due}, waybill.Options{})
		b.fire(parcel{})
		row := b.rows()[0]
		equal(b, "available_at", row.AvailableAt, due)
		equal(b, "due_at", row.DueAt, due)
		equal(b, "rows before", len(b.claim(10, "later")), 0)
		b.SetClock(hour + tolerance)
		claimed := b.claim(10, "later")
		equal(b, "rows after", len(claimed), 1)
		equal(b, "DueAt of the run", b.take(claimed[0].Message)[0].DueAt, due)
	}},
	{"delays the first run by the receiver's Delay", func(b *testBundle) {
		b.setupDue(waybill.Target{Name: "x"}, waybill.Options{Delay: hour})
		b.fire(parcel{})
		near(b, "due_at", b.rows()[0].DueAt, b.now().Add(hour))
		equal(b, "rows before", len(b.claim(10, "later")), 0)
	}},
	{"counts scheduled rows apart until they are due", func(b *testBundle) {
		b.setupDue(waybill.Target{Name: "x"}, waybill.Options{Delay: hour}, "now")
		b.fire(parcel{}, parcel{})
		for offset, later := range map[time.Duration]int64{0: 2, 2 * hour: 0} {
			b.SetClock(offset)
			counts, err := b.Store.Counts(b.ctx)
			b.must(err)
			equal(b, "counts", len(counts), 2)
			got := map[string]int64{counts[0].Receiver: counts[0].Later, counts[1].Receiver: counts[1].Later}
			equal(b, "rows that are due later", got, map[string]int64{"later": later, "now": 0})
		}
	}},
	{"takes a time in the past as now", func(b *testBundle) {
		b.setupDue(waybill.Target{Name: "x", DueAt: time.Unix(0, 0)}, waybill.Options{})
		b.fire(parcel{})
		row := b.rows()[0]
		near(b, "available_at", row.AvailableAt, b.now())
		equal(b, "due_at", row.DueAt, row.AvailableAt)
	}},
	{"does not delay other receivers of the event", func(b *testBundle) {
		b.setupDue(waybill.Target{Name: "x"}, waybill.Options{Delay: hour}, "now")
		b.fire(parcel{})
		var receivers []string
		for _, row := range b.claim(10, "now", "later") {
			receivers = append(receivers, row.Receiver)
		}
		equal(b, "receivers of claimed rows", receivers, []string{"now"})
	}},
}

// setupDue opens the store with a receiver "later" of one target, and plain ones.
func (b *testBundle) setupDue(target waybill.Target, options waybill.Options, keys ...string) {
	b.Helper()
	waybill.Declare[parcel](b.reg, parcelEvent)
	targets := func(context.Context, parcel) ([]waybill.Target, error) { return []waybill.Target{target}, nil }
	waybill.OnEach(b.reg, "later", targets, func(context.Context, parcel, string) error { return nil }, options)
	b.setup(keys...)
}
