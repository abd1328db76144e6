package storetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

const (
	day  = 24 * hour
	keep = 30 * day
)

var pruneCases = []testCase{
	{"deletes an event with its history once its last delivery settled long ago", func(b *testBundle) {
		b.setup("a", "b")
		b.SetClock(-40 * day)
		var gone, later, young int64
		for _, event := range []*int64{&gone, &later} {
			*event = b.fire(parcel{})[0]
			b.record(b.takeNext("a"), store.Ack{Status: waybill.Pending})
			b.record(b.takeNext("a"), succeeded)
		}
		b.record(b.takeNext("b"), store.Ack{Status: waybill.Failed})
		b.SetClock(-20 * day)
		b.record(b.takeNext("b"), succeeded)
		young = b.fire(parcel{})[0]
		b.cancel(store.Filter{}, 2, 0)
		b.SetClock(0)
		equal(b, "pruned", b.prune(keep), store.Pruned{Events: 1, Attempts: 3})
		equal(b, "events", b.eventIDs(), []int64{later, young})
		equal(b, "attempts of the event", len(b.history(store.HistoryFilter{Event: gone})), 0)
		equal(b, "deliveries of the event", len(b.find(store.Filter{Events: []int64{gone}})), 0)
		equal(b, "attempts of the event that settled later", len(b.history(store.HistoryFilter{Event: later})), 3)
		b.SetClock(15 * day)
		equal(b, "pruned 15 days later", b.prune(keep), store.Pruned{Events: 2, Attempts: 5})
	}},
	{"deletes an old event that never had a delivery", func(b *testBundle) {
		b.setup("a")
		b.SetClock(-31 * day)
		_, err := b.Store.FireAll(waybill.Suppress(b.ctx, "import"), parcel{})
		b.must(err)
		b.fire(waybill.Event{Name: "other", Payload: []byte(`{}`)})
		b.SetClock(-29 * day)
		young := b.fire(waybill.Event{Name: "other", Payload: []byte(`{}`)})
		b.SetClock(0)
		equal(b, "pruned", b.prune(keep), store.Pruned{Events: 2})
		equal(b, "events", b.eventIDs(), young)
	}},
	{"never deletes what is owed", func(b *testBundle) {
		b.setup("a", "b")
		b.SetClock(-1000 * day)
		short := waybill.Envelope{Event: parcel{}, Keep: time.Second}
		ids := b.fire(short, short, short, short)
		b.cancel(store.Filter{Receiver: "b"}, 4, 0) // settled long ago
		b.takeNext("a")                             // running
		b.record(b.takeNext("a"), store.Ack{Status: waybill.Pending, Wait: 2000 * day, Error: "no answer"})
		b.claim(1, "a") // queued
		b.SetClock(0)
		b.unchanged(func() { equal(b, "pruned", b.prune(time.Second), store.Pruned{}) })
		equal(b, "events", b.eventIDs(), ids)
		for _, event := range b.events() {
			equal(b, "payload", string(event.Payload), `{"n":0}`)
		}
	}},
	{"deletes only the payload of an event with an own Keep", func(b *testBundle) {
		b.setup("a")
		b.SetClock(-2 * day)
		ids := b.fire(waybill.Envelope{Event: parcel{}, Keep: hour}, waybill.Envelope{Event: parcel{}, Keep: 3 * day}, parcel{})
		b.SetClock(-2 * hour)
		for range ids {
			b.record(b.takeNext("a"), succeeded)
		}
		b.SetClock(-90 * time.Minute) // an hour after the run, and not after the event
		equal(b, "pruned before the hour is over", b.prune(keep), store.Pruned{})
		b.SetClock(0)
		equal(b, "pruned", b.prune(keep), store.Pruned{Payloads: 1})
		equal(b, "pruned again", b.prune(keep), store.Pruned{})
		var lengths []int
		for _, event := range b.events() {
			lengths = append(lengths, len(event.Payload))
		}
		equal(b, "lengths of the payloads", lengths, []int{0, 7, 7})
		equal(b, "deliveries and attempts", [2]int{len(b.find(store.Filter{})), len(b.history(store.HistoryFilter{}))}, [2]int{3, 3})
		b.SetClock(31 * day)
		equal(b, "pruned after a month", b.prune(keep), store.Pruned{Events: 3, Attempts: 3})
	}},
	{"keeps an event as long as its own Keep, if that is longer", func(b *testBundle) {
		b.setup("a")
		b.fire(waybill.Envelope{Event: parcel{}, Keep: 60 * day}, parcel{})
		b.record(b.takeNext("a"), succeeded)
		b.record(b.takeNext("a"), succeeded)
		b.SetClock(59 * day)
		equal(b, "pruned after 59 days", b.prune(keep), store.Pruned{Events: 1, Attempts: 1})
		equal(b, "length of the payload", len(b.events()[0].Payload), 7)
		b.SetClock(61 * day)
		equal(b, "pruned after 61 days", b.prune(keep), store.Pruned{Events: 1, Attempts: 1})
	}},
	{"keeps the payload of a failed delivery the full time, so that it can be retried", func(b *testBundle) {
		b.setup("a", "b")
		b.fire(waybill.Envelope{Event: parcel{}, Keep: hour})
		b.record(b.takeNext("a"), succeeded)
		b.record(b.takeNext("b"), store.Ack{Status: waybill.Failed})
		b.SetClock(29 * day)
		b.unchanged(func() { equal(b, "pruned", b.prune(keep), store.Pruned{}) })
		b.retry(store.Filter{}, 1)
		d := b.takeNext("b")
		equal(b, "payload of the retry", string(d.Event.Payload), `{"n":0}`)
		b.record(d, succeeded)
		b.SetClock(29*day + 2*hour)
		equal(b, "pruned after the retry", b.prune(keep), store.Pruned{Payloads: 1})
		b.SetClock(60 * day)
		equal(b, "pruned in the end", b.prune(keep), store.Pruned{Events: 1, Attempts: 3})
	}},
	{"leaves nothing to retry or replay without its payload", func(b *testBundle) {
		b.setup("a")
		b.fire(waybill.Envelope{Event: parcel{}, Keep: hour})
		without := b.takeNext("a")
		b.record(without, succeeded)
		b.SetClock(2 * hour)
		with := b.settle(waybill.Succeeded).ID
		equal(b, "pruned", b.prune(keep), store.Pruned{Payloads: 1})
		b.unchanged(func() { b.retry(store.Filter{IDs: []int64{without.ID}, Status: waybill.Succeeded}, 0) })
		b.retry(store.Filter{Status: waybill.Succeeded, Limit: 1}, 1) // the next one has its payload
		equal(b, "due rows", claimedIDs(b.claim(10, "a")), []int64{with})
		reg := waybill.NewRegistry("shop")
		b.declare(reg, "new")
		other := *b
		other.Harness = b.Second(b.T, reg, "")
		other.SetClock(2 * hour)
		other.replay("new", store.EventFilter{}, 1)
	}},
	{"walks through the old events in the order of their ids", func(b *testBundle) {
		b.setup("a")
		b.SetClock(-40 * day)
		b.parcels(9)
		b.cancel(store.Filter{Limit: 7}, 7, 0) // two stay owed
		b.SetClock(0)
		b.parcels(5)
		var sum store.Pruned
		var batches []int64
		for after := int64(0); ; {
			pruned, err := b.Store.Prune(b.ctx, store.PruneRequest{Keep: keep, After: after, Limit: 2})
			b.must(err)
			batches = append(batches, pruned.Events)
			sum.Events += pruned.Events
			sum.Attempts += pruned.Attempts
			if pruned.Next == 0 {
				break
			}
			if pruned.Next <= after || len(batches) > 20 {
				b.Fatalf("the batch after event %d ends at event %d", after, pruned.Next)
			}
			after = pruned.Next
		}
		equal(b, "sum", sum, store.Pruned{Events: 7, Attempts: 7})
		if slices.Max(batches) > 2 {
			b.Fatalf("the batches have %v events, and the limit is 2", batches)
		}
		equal(b, "events", len(b.events()), 2+5)
	}},
	{"begins after the event that the caller names", func(b *testBundle) {
		b.setup()
		b.SetClock(-40 * day)
		ids := b.fire(parcel{}, parcel{}, parcel{})
		b.SetClock(0)
		pruned, err := b.Store.Prune(b.ctx, store.PruneRequest{Keep: keep, After: ids[1]})
		equal(b, "pruned", valueOf(b, pruned, err), store.Pruned{Events: 1})
		equal(b, "events", b.eventIDs(), ids[:2])
	}},
	{"frees the dedupe keys", func(b *testBundle) {
		b.reg.AllowUnmatched(parcelEvent)
		b.setup()
		keyed := waybill.Envelope{Event: parcel{}, DedupeKey: "order-1", Keep: hour}
		b.fire(keyed)
		b.SetClock(day)
		equal(b, "pruned", b.prune(keep), store.Pruned{Payloads: 1})
		if _, err := b.Store.FireAll(b.ctx, keyed); !errors.Is(err, waybill.ErrDuplicate) {
			b.Fatalf("without its payload: got %v, want ErrDuplicate", err)
		}
		b.SetClock(31 * day)
		equal(b, "pruned after a month", b.prune(keep), store.Pruned{Events: 1})
		b.fire(keyed)
	}},
	{"leaves an event that another transaction retries", func(b *testBundle) {
		b.setup("a")
		if !b.RowLocks {
			return
		}
		b.SetClock(-40 * day)
		failed := b.settle(waybill.Failed)
		b.settle(waybill.Succeeded)
		b.SetClock(0)
		b.must(b.second().Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			retried, err := in.Retry(ctx, store.Filter{})
			equal(b, "retried", valueOf(b, retried, err), 1)
			equal(b, "pruned at the same time", b.prune(keep), store.Pruned{Events: 1, Attempts: 1})
			return nil
		}))
		equal(b, "event of the retry", b.takeNext("a").Event.ID, failed.EventID)
	}},
	{"leaves what is replayed at the same time", func(b *testBundle) {
		b.setup("a")
		b.SetClock(-40 * day)
		const events = 200
		b.parcels(events)
		b.cancel(store.Filter{Limit: events}, events, 0)
		b.SetClock(0)
		reg := waybill.NewRegistry("shop")
		b.declare(reg, "a", "new")
		var replayed, pruned atomic.Int64
		b.raceWith(reg,
			func(other *testBundle) (more bool, err error) {
				created, err := other.Store.Replay(b.ctx, "new", store.EventFilter{Limit: 3})
				replayed.Add(int64(created))
				return created > 0, err
			},
			func(other *testBundle) (more bool, err error) {
				deleted, err := other.pruneAll(store.PruneRequest{Keep: keep, Limit: 5})
				pruned.Add(deleted.Events)
				return deleted.Events > 0, err
			},
		)
		rows := b.rows()
		equal(b, "owed deliveries", int64(len(rows)), replayed.Load())
		equal(b, "replayed and pruned", replayed.Load()+pruned.Load(), events)
		left := b.eventIDs()
		for _, row := range rows {
			if !slices.Contains(left, row.EventID) {
				b.Fatalf("delivery %d is owed, and its event %d is deleted", row.ID, row.EventID)
			}
		}
	}},
	{"belongs to the caller's transaction", func(b *testBundle) {
		b.setup("a")
		b.SetClock(-40 * day)
		b.settle(waybill.Succeeded)
		b.SetClock(0)
		b.unchanged(func() {
			err := b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
				pruned, err := in.Prune(ctx, store.PruneRequest{Keep: keep})
				equal(b, "pruned", valueOf(b, pruned, err), store.Pruned{Events: 1, Attempts: 1})
				return errRollBack
			})
			if !errors.Is(err, errRollBack) {
				b.Fatal(err)
			}
		})
		equal(b, "events", len(b.events()), 1)
	}},
	{"refuses to delete everything", func(b *testBundle) {
		b.setup()
		b.fire(parcel{})
		for _, keep := range []time.Duration{0, -hour} {
			_, err := b.Store.Prune(b.ctx, store.PruneRequest{Keep: keep})
			wantErr(b, fmt.Sprintf("keep %s", keep), err)
		}
		equal(b, "events", len(b.events()), 1)
	}},
	{"deletes the figures of old minutes, except the newest success of each receiver", func(b *testBundle) {
		b.setup()
		for _, days := range []int{20, 10, 9, 8, 6} {
			b.beginMinute(-time.Duration(days) * day)
			b.sample()
			tally := store.Tally{Receiver: "works", Succeeded: int64(days)}
			down := store.Tally{Receiver: "down", Failed: int64(days)}
			if days > 9 {
				down = store.Tally{Receiver: "down", Succeeded: int64(days)}
			}
			b.tally(tally, down, store.Tally{Receiver: "never", Retried: 1})
		}
		b.SetClock(0)
		b.prune(keep)
		got := map[string][]int64{}
		for _, tally := range b.tallies(time.Time{}) {
			got[tally.Receiver] = append(got[tally.Receiver], tally.Succeeded+tally.Failed)
		}
		equal(b, "figures", got, map[string][]int64{"": {0}, "works": {6}, "down": {10, 6}, "never": {0}})
	}},
}

// prune prunes until no old event is left, and returns the sum.
func (b *testBundle) prune(keep time.Duration) store.Pruned {
	b.Helper()
	sum, err := b.pruneAll(store.PruneRequest{Keep: keep})
	return valueOf(b, sum, err)
}

func (b *testBundle) pruneAll(request store.PruneRequest) (sum store.Pruned, err error) {
	for {
		pruned, err := b.Store.Prune(b.ctx, request)
		sum.Events += pruned.Events
		sum.Attempts += pruned.Attempts
		sum.Payloads += pruned.Payloads
		request.After = pruned.Next
		if err != nil || pruned.Next == 0 {
			return sum, err
		}
	}
}

// takeNext claims and takes the oldest due row of a receiver.
func (b *testBundle) takeNext(receiver string) *waybill.Delivery {
	b.Helper()
	taken := b.take(messagesOf(b.claim(1, receiver))...)
	equal(b, "taken rows of "+receiver, len(taken), 1)
	return taken[0]
}

func (b *testBundle) eventIDs() []int64 {
	b.Helper()
	var ids []int64
	for _, event := range b.events() {
		ids = append(ids, event.ID)
	}
	return ids
}
