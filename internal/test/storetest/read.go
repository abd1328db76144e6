package storetest

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

var historyCases = []testCase{
	{"returns ended attempts, newest first", func(b *testBundle) {
		b.setup("a", "b")
		d := b.take(b.claimed(1)...)[0]
		b.record(d, store.Ack{Status: waybill.Pending, Error: "no answer"})
		second := b.take(messagesOf(b.claim(1, d.Receiver))...)[0]
		b.record(second, succeeded)
		var outcomes []string
		for _, attempt := range b.history(store.HistoryFilter{Delivery: d.ID}) {
			outcomes = append(outcomes, attempt.Outcome)
		}
		equal(b, "outcomes", outcomes, []string{"succeeded", "retry"})
		newest := b.history(store.HistoryFilter{Limit: 1})
		equal(b, "newest", []any{len(newest), newest[0].Outcome}, []any{1, "succeeded"})
		other := map[string]string{"a": "b", "b": "a"}[d.Receiver]
		equal(b, "attempts of the other receiver", len(b.history(store.HistoryFilter{Receivers: []string{other}})), 0)
		equal(b, "attempts of both", len(b.history(store.HistoryFilter{Receivers: []string{"a", "b"}})), 2)
		equal(b, "attempts of an empty list of receivers", len(b.history(store.HistoryFilter{Receivers: []string{}})), 0)
	}},
	{"returns when each step of an attempt happened", func(b *testBundle) {
		b.setup("a")
		b.SetClock(-2 * hour)
		message := b.claimed(1)[0]
		b.SetClock(-hour)
		d := b.take(message)[0]
		b.SetClock(0)
		b.record(d, succeeded)
		attempt, now := b.history(store.HistoryFilter{})[0], b.now()
		near(b, "DueAt", attempt.DueAt, now.Add(-2*hour))
		near(b, "EnqueuedAt", attempt.EnqueuedAt, now.Add(-2*hour))
		near(b, "TakenAt", attempt.TakenAt, now.Add(-hour))
		near(b, "EndedAt", attempt.EndedAt, now)
	}},
	{"returns the attempts of an event, with their targets", func(b *testBundle) {
		b.setupTargets(func() []string { return []string{"x", "y"} })
		b.parcels(2)
		event := b.rows()[2].EventID
		b.ack(acksOf(b.take(messagesOf(b.claim(4, "fan"))...), succeeded)...)
		var targets []string
		for _, attempt := range b.history(store.HistoryFilter{Event: event}) {
			equal(b, "event", attempt.EventID, event)
			targets = append(targets, attempt.Target)
		}
		slices.Sort(targets)
		equal(b, "targets", targets, []string{"x", "y"})
	}},
	{"keeps the attempts before a retry", func(b *testBundle) {
		b.setup("a")
		id := b.settle(waybill.Failed).ID
		b.retry(store.Filter{}, 1)
		equal(b, "attempts", len(b.history(store.HistoryFilter{Delivery: id})), 1)
		b.record(b.take(messagesOf(b.claim(1, "a"))...)[0], succeeded)
		equal(b, "attempts", len(b.history(store.HistoryFilter{Delivery: id})), 2)
	}},
}

var countsCases = []testCase{
	{"lets operators count, retry and cancel a released row", func(b *testBundle) {
		b.setup("a")
		messages := b.claimed(2)
		b.release(0, messages[0])
		b.release(hour, messages[1])
		due := b.row(messages[0].DeliveryID).AvailableAt
		equal(b, "counts", b.counts(), map[string]store.Count{
			"a pending": {Receiver: "a", Status: waybill.Pending, Rows: 2, Later: 1, Oldest: due, OwedSince: due},
		})
		b.retry(store.Filter{Status: waybill.Pending}, 1)
		equal(b, "due rows", len(b.claim(10, "a")), 2)
		b.release(0, b.row(messages[0].DeliveryID).message(), b.row(messages[1].DeliveryID).message())
		b.cancel(store.Filter{}, 2, 0)
	}},
	{"counts owed and failed deliveries", func(b *testBundle) {
		b.setup("a", "b")
		equal(b, "counts of nothing", len(b.counts()), 0)
		b.SetClock(-hour)
		b.parcels(1)
		oldest := b.rows()[0].DueAt
		b.SetClock(0)
		b.parcels(4)
		running := b.take(messagesOf(b.claim(2, "b"))...)
		queued := b.delivery(b.claim(1, "b")[0].DeliveryID)
		failed := b.take(messagesOf(b.claim(1, "b"))...)[0]
		b.record(failed, store.Ack{Status: waybill.Failed, Error: "out of stock"})
		b.record(b.take(messagesOf(b.claim(1, "b"))...)[0], succeeded)
		takenAt, failedAt := b.row(running[0].ID).TakenAt, b.delivery(failed.ID).SettledAt
		equal(b, "counts", b.counts(), map[string]store.Count{
			"a pending": {Receiver: "a", Status: waybill.Pending, Rows: 5, Oldest: oldest, OwedSince: oldest},
			"b running": {Receiver: "b", Status: waybill.Running, Rows: 2, Oldest: takenAt, OwedSince: oldest},
			"b queued":  {Receiver: "b", Status: waybill.Queued, Rows: 1, Oldest: queued.DueAt, OwedSince: queued.DueAt},
			"b failed":  {Receiver: "b", Status: waybill.Failed, Rows: 1, Oldest: failedAt, Newest: failedAt, LastError: "out of stock"},
		})
		b.retry(store.Filter{}, 1)
		_, counted := b.counts()["b failed"]
		equal(b, "failed deliveries are counted after their retry", counted, false)
	}},
	{"counts pending deliveries that are due later", func(b *testBundle) {
		b.setup("a")
		delivery := b.running()
		b.record(delivery, store.Ack{Status: waybill.Pending, Wait: hour})
		equal(b, "counts", b.counts(), map[string]store.Count{
			"a pending": {Receiver: "a", Status: waybill.Pending, Rows: 1, Later: 1, OwedSince: b.row(delivery.ID).DueAt},
		})
	}},
	{"counts pending deliveries that have failed, with the error of the newest failure", func(b *testBundle) {
		b.setup("a")
		b.parcels(1)
		for i, ack := range []store.Ack{
			{Status: waybill.Pending, Wait: hour, Error: "no answer"},
			{Status: waybill.Pending, Deferred: true, Wait: 2 * hour, Error: "deferred for 2h"},
		} {
			b.record(b.running(), ack)
			count := b.counts()["a pending"]
			equal(b, "rows, later, retrying", [3]int64{count.Rows, count.Later, count.Retrying}, [3]int64{int64(i) + 2, int64(i) + 1, int64(i) + 1})
			equal(b, "last error", count.LastError, ack.Error)
		}
	}},
	{"shows when the first and the last delivery failed, and the error of the last", func(b *testBundle) {
		b.setup("a")
		for i, text := range []string{"first", "second", "third"} {
			b.SetClock(time.Duration(i-3) * hour)
			b.record(b.running(), store.Ack{Status: waybill.Failed, Error: text})
		}
		count := b.counts()["a failed"]
		near(b, "oldest", count.Oldest, b.now().Add(-2*hour))
		near(b, "newest", count.Newest, b.now())
		equal(b, "rows and last error", [2]any{count.Rows, count.LastError}, [2]any{int64(3), "third"})
	}},
}

func (b *testBundle) counts() map[string]store.Count {
	b.Helper()
	found, err := b.Store.Counts(b.ctx)
	b.must(err)
	counts := map[string]store.Count{}
	for _, count := range found {
		counts[count.Receiver+" "+string(count.Status)] = count
	}
	equal(b, "counts for each receiver and status", len(counts), len(found))
	return counts
}

var eventsCases = []testCase{
	{"returns events in the order of their ids, page by page", func(b *testBundle) {
		b.setup()
		b.fire(waybill.Event{Name: "other", Payload: []byte(`1`)})
		other := waybill.Event{Name: "other", Version: 3, Payload: []byte(`[2]`), Headers: map[string]string{"k": "v"}}
		ids := b.fire(parcel{N: 0}, parcel{N: 1}, other, parcel{N: 2})
		var got []int64
		for after := int64(0); ; {
			page, err := b.Store.Events(b.ctx, store.EventFilter{Name: parcelEvent, After: after, Limit: 2})
			b.must(err)
			for _, event := range page {
				got, after = append(got, event.ID), event.ID
			}
			if len(page) < 2 {
				break
			}
		}
		equal(b, "ids", got, []int64{ids[0], ids[1], ids[3]})
		event := *b.events()[3]
		near(b, "RecordedAt", event.RecordedAt, b.now())
		event.RecordedAt, event.OccurredAt, event.CorrelationID = time.Time{}, time.Time{}, ""
		other.ID, other.UID = ids[2], event.UID
		equal(b, "event", event, other)
	}},
	{"returns what the filter selects", func(b *testBundle) {
		b.setup()
		ids := b.fire(parcel{}, waybill.Envelope{Event: parcel{}, CorrelationID: "request 1"}, parcel{})
		for name, c := range map[string]struct {
			filter store.EventFilter
			want   []int64
		}{
			"ids":                  {store.EventFilter{IDs: []int64{ids[2], ids[0], noSuchRow}}, []int64{ids[0], ids[2]}},
			"an empty list of ids": {store.EventFilter{IDs: []int64{}}, nil},
			"smaller ids":          {store.EventFilter{Before: ids[2]}, ids[:2]},
			"a correlation id":     {store.EventFilter{CorrelationID: "request 1"}, ids[1:2]},
			"a future time":        {store.EventFilter{Since: b.now().Add(hour)}, nil},
			"a past time":          {store.EventFilter{Since: b.now().Add(-hour)}, ids},
		} {
			events, err := b.Store.Events(b.ctx, c.filter)
			b.must(err)
			var got []int64
			for _, event := range events {
				got = append(got, event.ID)
			}
			equal(b, name, got, c.want)
		}
	}},
	{"leaves out payloads if the filter says so", func(b *testBundle) {
		b.setup()
		b.fire(waybill.Envelope{Event: parcel{}, Headers: map[string]string{"k": "v"}})
		want := b.events()
		want[0].Payload = nil
		events, err := b.Store.Events(b.ctx, store.EventFilter{NoPayload: true})
		equal(b, "events", valueOf(b, events, err), want)
	}},
}

var processCases = []testCase{
	{"shows relays and workers with their last heartbeat", func(b *testBundle) {
		b.setup()
		worker := store.Process{
			ID: workerID, Kind: "worker", Version: "v0.2.0", Lanes: []string{"default", "mail"},
			Receivers: []string{"a", "b"}, Slots: 10,
		}
		relay := store.Process{
			ID: relayID, Kind: "relay", Version: "v0.2.0", Lanes: []string{"mail"},
			Receivers: []string{"a"}, Queue: &store.QueueState{Size: 100, Waiting: 7}, Digest: "a41f09",
		}
		b.SetClock(-hour)
		began := b.now()
		b.heartbeat(worker)
		b.SetClock(0)
		worker.Running = 3
		b.heartbeat(worker)
		b.heartbeat(relay)
		found := b.processes()
		equal(b, "processes", len(found), 2)
		near(b, "StartedAt", found[1].StartedAt, began)
		near(b, "SeenAt", found[1].SeenAt, b.now())
		for i, want := range []store.Process{relay, worker} {
			want.StartedAt, want.SeenAt = found[i].StartedAt, found[i].SeenAt
			equal(b, "process", found[i], want)
		}
	}},
	{"deletes a process that has stopped", func(b *testBundle) {
		b.setup()
		for _, stopped := range []bool{true, false, true} {
			b.heartbeat(store.Process{ID: workerID, Kind: "worker", Lanes: []string{"default"}, Stopped: stopped})
			equal(b, "a process is left", len(b.processes()) == 1, !stopped)
		}
	}},
	{"leaves out a process that was last seen a day ago", func(b *testBundle) {
		b.setup()
		b.heartbeat(store.Process{ID: workerID, Kind: "worker"})
		b.SetClock(23 * hour)
		equal(b, "processes after 23 hours", len(b.processes()), 1)
		b.SetClock(25 * hour)
		equal(b, "processes after 25 hours", len(b.processes()), 0)
	}},
}

func (b *testBundle) heartbeat(process store.Process) {
	b.Helper()
	b.must(b.Store.Heartbeat(b.ctx, process))
}

func (b *testBundle) processes() []store.Process {
	b.Helper()
	found, err := b.Store.Processes(b.ctx)
	return valueOf(b, found, err)
}

var namespaceCases = []testCase{
	{"keeps two programs in one database apart", func(b *testBundle) {
		b.setup("a")
		other := *b
		other.Harness = b.Second(b.T, b.reg, "other")
		equal(b, "namespace", other.Store.Info().Namespace, "other")
		equal(b, "queue", other.Store.Info().Queue("mail"), "other-mail")
		keyed := waybill.Envelope{Event: parcel{}, DedupeKey: "k"}
		b.fire(keyed)
		equal(b, "events of the other", len(other.events()), 0)
		other.fire(keyed)
		b.pause(byOperator("default", 0))
		b.heartbeat(store.Process{ID: relayID, Kind: "relay"})
		equal(b, "pauses and processes of the other", [2]int{len(other.pauses()), len(other.processes())}, [2]int{})
		equal(b, "rows claimed by the other", len(other.claim(10, "a")), 1)
		equal(b, "rows claimed afterwards", len(b.claim(10, "a")), 1)
	}},
}
