package storetest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

var deletionCases = []testCase{
	{"deletes an event whole when it has succeeded or settled", func(b *testBundle) {
		b.setup("a")
		var stay []int64
		for _, when := range []waybill.Deletion{waybill.WhenSucceeded, waybill.WhenSettled} {
			event := waybill.Envelope{Event: parcel{}, Delete: when}
			ids := b.fire(event, event, event, event)
			b.record(b.takeNext("a"), succeeded)
			b.record(b.takeNext("a"), store.Ack{Status: waybill.Failed})
			equal(b, "headers in a run", b.takeNext("a").Event.Headers, nil)
			b.cancel(store.Filter{Events: ids[3:]}, 1, 0)
			if when == waybill.WhenSucceeded {
				stay = append(stay, ids[1])
			}
			stay = append(stay, ids[2])
		}
		bubble.Tick()
		equal(b, "pruned", b.prune(keep), store.Pruned{Events: 5, Attempts: 5})
		equal(b, "events", b.eventIDs(), stay)
		b.SetClock(29 * day)
		equal(b, "pruned after 29 days", b.prune(keep), store.Pruned{})
		b.SetClock(31 * day)
		equal(b, "pruned after 31 days", b.prune(keep), store.Pruned{Events: 1, Attempts: 1})
	}},
	{"deletes an event whole after its own time, which frees its dedupe key", func(b *testBundle) {
		b.reg.AllowUnmatched(parcelEvent)
		b.reg.SetRetention(parcelEvent, hour, waybill.WhenSettled)
		b.setup()
		keyed := waybill.Envelope{Event: parcel{}, DedupeKey: "order-1", Headers: map[string]string{"a": "1", "z": "2"}}
		b.fire(keyed, waybill.Envelope{Event: parcel{}, Keep: 60 * day})
		equal(b, "headers", b.events()[0].Headers, keyed.Headers)
		b.SetClock(50 * time.Minute)
		equal(b, "pruned with a shorter default", b.prune(time.Second), store.Pruned{})
		if _, err := b.Store.FireAll(b.ctx, keyed); !errors.Is(err, waybill.ErrDuplicate) {
			b.Fatalf("within the hour: got %v, want ErrDuplicate", err)
		}
		b.SetClock(2 * hour)
		equal(b, "pruned after the hour", b.prune(keep), store.Pruned{Events: 1})
		b.fire(keyed)
		for _, days := range []time.Duration{59, 61} {
			b.SetClock(days * day)
			equal(b, fmt.Sprintf("pruned after %d days", days), b.prune(keep), store.Pruned{Events: 1})
		}
	}},
	{"deletes no event because of the application's headers", func(b *testBundle) {
		b.reg.AllowUnmatched(parcelEvent)
		b.setup()
		b.fire(waybill.Envelope{Event: parcel{}, Keep: hour, Headers: map[string]string{
			"waybill:delete": "settled", `,"waybill:delete`: "settled", "quoted": `{"waybill:delete":"settled"}`,
		}})
		b.SetClock(day)
		equal(b, "pruned", b.prune(keep), store.Pruned{Payloads: 1})
	}},
	{"deletes answers with their payload", func(b *testBundle) {
		b.setup("a")
		b.fire(waybill.Envelope{Event: parcel{}, Keep: hour}, waybill.Envelope{Event: parcel{}, Keep: hour}, parcel{})
		for _, answer := range []string{"saved Ann", "200 OK", "saved Bob"} {
			b.record(b.takeNext("a"), store.Ack{Status: waybill.Succeeded, Answer: answer})
		}
		b.SetClock(day)
		equal(b, "pruned", b.prune(keep), store.Pruned{Payloads: 2})
		var answers []string
		for _, attempt := range b.history(store.HistoryFilter{}) {
			answers = append(answers, attempt.Answer)
		}
		equal(b, "answers", answers, []string{"saved Bob", "200 OK", ""})
	}},
	{"leaves what became due after the time of the request", func(b *testBundle) {
		b.setup()
		atOnce := waybill.Envelope{Event: parcel{}, Delete: waybill.WhenSettled}
		b.fire(atOnce, parcel{})
		asked := b.now()
		b.SetClock(40 * day)
		b.fire(atOnce)
		pruned, err := b.pruneAll(store.PruneRequest{Keep: keep, At: asked})
		equal(b, "pruned", valueOf(b, pruned, err), store.Pruned{Events: 1})
	}},
	{"counts rows, and deletes a large event in steps", func(b *testBundle) {
		b.oldFanOuts(25, 3, 3, 3, 10, 9, 0)
		request, want := store.PruneRequest{Keep: keep, Rows: 10, DryRun: true}, store.Pruned{Events: 7, Attempts: 53}
		counted, err := b.pruneAll(request)
		equal(b, "dry run", valueOf(b, counted, err), want)
		request.DryRun = false
		left := func() int64 { return int64(len(b.events()) + len(b.history(store.HistoryFilter{}))) }
		var batches []int64
		for range 20 {
			before := left()
			pruned, err := b.Store.Prune(b.ctx, request)
			b.must(err)
			equal(b, "reported rows", pruned.Events+pruned.Attempts, before-left())
			batches = append(batches, pruned.Events+pruned.Attempts)
			request.After = pruned.Next
			if pruned.Next == 0 {
				break
			}
		}
		equal(b, "rows of the batches", batches, []int64{10, 10, 10, 8, 10, 1, 10, 1})
	}},
	{"lets no replay repeat what it has deleted of a large event", func(b *testBundle) {
		b.oldFanOuts(10)
		b.pruneStep(10)
		b.replay("each", store.EventFilter{}, 0)
		b.replay("each", store.EventFilter{Replay: store.ReplayOptions{Reopen: true}}, 0)
		equal(b, "pruned by a later prune", b.prune(keep), store.Pruned{Events: 1})
	}},
	{"lets no replay at the same time add a target that has settled", func(b *testBundle) {
		b.oldFanOuts(20, 20, 20)
		b.raceWith(b.reg,
			func(other *testBundle) (more bool, err error) {
				_, err = other.pruneAll(store.PruneRequest{Keep: keep, Rows: 3})
				return false, err
			},
			func(other *testBundle) (more bool, err error) {
				for i := 0; i < 10 && err == nil; i++ {
					_, err = other.Store.Replay(b.ctx, "each", store.EventFilter{Replay: store.ReplayOptions{NewTargets: true}})
				}
				return false, err
			},
		)
		b.prune(keep)
		equal(b, "owed deliveries and events", [2]int{len(b.rows()), len(b.events())}, [2]int{})
	}},
	{"keeps what is retried between two steps", func(b *testBundle) {
		b.oldFanOuts(25)
		b.pruneStep(10)
		b.retry(store.Filter{Status: waybill.Cancelled, Limit: 1}, 1)
		equal(b, "pruned while it is owed", b.prune(keep), store.Pruned{})
		d := b.takeNext("each")
		equal(b, "payload", string(d.Event.Payload), `{"n":25}`)
		b.record(d, store.Ack{Status: waybill.Failed})
		_, err := b.pruneAll(store.PruneRequest{Keep: keep, Rows: 4})
		b.must(err)
		equal(b, "status of the retry", b.delivery(d.ID).Status, waybill.Failed)
	}},
	{"passes a large event that another transaction retries", func(b *testBundle) {
		ids := b.oldFanOuts(25, 1)
		if !b.RowLocks {
			return
		}
		b.must(b.second().Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			_, err := in.Retry(ctx, store.Filter{Events: ids[:1], Status: waybill.Cancelled, Limit: 1})
			b.must(err)
			pruned, err := b.pruneAll(store.PruneRequest{Keep: keep, Rows: 10})
			equal(b, "pruned", pruned, store.Pruned{Events: 1, Attempts: 1})
			return err
		}))
	}},
	{"records a last success that no worker has counted", func(b *testBundle) {
		b.setup("a")
		b.SetClock(-40 * day)
		at := b.settle(waybill.Succeeded).SettledAt
		b.SetClock(-35 * day)
		b.settle(waybill.Failed)
		b.SetClock(0)
		b.prune(keep)
		equal(b, "figures", b.tallies(b.now()), []store.Tally{{Minute: at.Truncate(time.Minute), Receiver: "a", Succeeded: 1, Owed: -1}})
	}},
}

// oldFanOuts opens the store with events that have these numbers of deliveries, cancelled 40 days ago.
func (b *testBundle) oldFanOuts(sizes ...int) (ids []int64) {
	b.Helper()
	b.declare(b.reg)
	waybill.OnEach(b.reg, "each", func(_ context.Context, p parcel) (targets []waybill.Target, _ error) {
		for i := range p.N {
			targets = append(targets, waybill.Target{Name: fmt.Sprint(i)})
		}
		return targets, nil
	}, func(context.Context, parcel, string) error { return nil })
	b.setup()
	b.SetClock(-40 * day)
	for _, size := range sizes {
		ids = append(ids, b.fire(parcel{N: size})...)
		b.cancel(store.Filter{}, size, 0)
	}
	b.SetClock(0)
	return ids
}

// pruneStep deletes the first rows of a large event.
func (b *testBundle) pruneStep(rows int) {
	b.Helper()
	pruned, err := b.Store.Prune(b.ctx, store.PruneRequest{Keep: keep, Rows: rows})
	b.must(err)
	equal(b, "events and attempts of one step", [2]int64{pruned.Events, pruned.Attempts}, [2]int64{0, int64(rows)})
}
