package storetest

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

var matchingCases = []testCase{
	{"counts what the filter selects, whatever its limit", func(b *testBundle) {
		b.setup("a", "b")
		for _, c := range selections(b.parcels(2)) {
			for _, limit := range []int{0, 1, -1} {
				c.filter.Limit = limit
				b.matching(c.filter, len(c.want))
			}
		}
	}},
	{"selects owed deliveries by their state", func(b *testBundle) {
		b.reg.Add(waybill.Receiver{
			Key: "later", Event: parcelEvent, Options: waybill.Options{Delay: hour},
			Run: func(context.Context, *waybill.Delivery) error { return nil },
		})
		b.setup("a")
		b.parcels(7)
		b.record(b.takeNext("a"), succeeded)
		b.record(b.takeNext("a"), store.Ack{Status: waybill.Failed, Error: "no answer"})
		b.record(b.takeNext("a"), store.Ack{Status: waybill.Pending, Wait: hour, Error: "no answer"})
		b.takeNext("a")
		b.claim(1, "a")
		for state, want := range map[string]int{"retrying": 1, "waiting": 3, "scheduled": 7, "unplanned": 0, "owed": 12, "other": 0} {
			b.matching(store.Filter{State: state}, want)
			b.matching(store.Filter{State: state, Status: waybill.Failed}, 0)
			equal(b, state+" deliveries", len(b.find(store.Filter{State: state})), want)
		}
		b.retry(store.Filter{Status: waybill.Pending, State: "waiting", Early: true}, 0)
		b.retry(store.Filter{Status: waybill.Pending, State: "retrying", Early: true}, 1)
		b.matching(store.Filter{State: "retrying"}, 1) // even while it is due
		b.cancel(store.Filter{State: "scheduled"}, 7, 0)
		b.cancel(store.Filter{State: "waiting"}, 2, 1)
		b.matching(store.Filter{State: "owed"}, 3)
	}},
	{"counts owed and settled deliveries", func(b *testBundle) {
		b.setup("a")
		b.settle(waybill.Succeeded)
		b.record(b.running(), store.Ack{Status: waybill.Failed, Error: "connection refused by 10.0.0.7"})
		b.running()
		b.parcels(110)
		b.matching(store.Filter{}, 113)
		b.matching(store.Filter{Error: "refused by"}, 1)
		b.matching(store.Filter{Status: waybill.Pending}, 110)
		b.matching(store.Filter{Status: waybill.Running}, 1)
		b.matching(store.Filter{Status: waybill.Succeeded}, 1)
	}},
}

func (b *testBundle) matching(filter store.Filter, want int) {
	b.Helper()
	found, err := b.Store.Matching(b.ctx, store.CountRequest{Filter: filter})
	equal(b, fmt.Sprintf("matching filter %+v", filter), valueOf(b, found, err), want)
}

var errorsCases = []testCase{
	{"groups failed attempts by receiver and error, most frequent first", func(b *testBundle) {
		b.setup("a", "b")
		b.parcels(3)
		fail := func(receiver string, ago time.Duration, ack store.Ack) int64 {
			b.SetClock(-ago)
			d := b.takeNext(receiver)
			b.record(d, ack)
			return d.ID
		}
		b.SetClock(-3 * hour)
		b.parcels(6)
		retry := store.Ack{Status: waybill.Pending, Wait: 10 * hour, Error: "connection refused"}
		failed := store.Ack{Status: waybill.Failed, Error: "connection refused"}
		fail("a", 3*hour, retry) // before the time that the test asks for
		fail("a", 2*hour, retry)
		fail("a", hour, failed)
		newest := fail("a", 0, retry)
		other := fail("b", 2*hour, failed)
		fail("a", 2*hour, store.Ack{Status: waybill.Pending, Deferred: true, Wait: 10 * hour, Error: "deferred for 10h"})
		fail("a", 2*hour, succeeded)
		b.SetClock(0)
		b.cancel(store.Filter{Receiver: "a"}, 7, 0) // a cancelled delivery keeps its error, and it is not an attempt
		now := b.now()
		found, err := b.Store.Errors(b.ctx, now.Add(-150*time.Minute), time.Time{})
		equal(b, "number of groups", len(valueOf(b, found, err)), 2)
		near(b, "first", found[0].First, now.Add(-2*hour))
		near(b, "last", found[0].Last, now)
		equal(b, "errors", found, []store.ErrorCount{
			{Receiver: "a", Error: "connection refused", Attempts: 3, Failed: 1, First: found[0].First, Last: found[0].Last, Delivery: newest},
			{Receiver: "b", Error: "connection refused", Attempts: 1, Failed: 1, First: found[1].First, Last: found[1].First, Delivery: other},
		})
		found, err = b.Store.Errors(b.ctx, now.Add(-150*time.Minute), now.Add(-90*time.Minute))
		equal(b, "attempts until a time", valueOf(b, found, err)[0].Attempts+found[1].Attempts, 2)
	}},
	{"counts a failure that was retried since", func(b *testBundle) {
		b.setup("a")
		b.record(b.running(), store.Ack{Status: waybill.Failed, Error: "no answer"})
		b.retry(store.Filter{}, 1)
		b.record(b.takeNext("a"), succeeded)
		found, err := b.Store.Errors(b.ctx, time.Time{}, time.Time{})
		equal(b, "groups", len(valueOf(b, found, err)), 1)
		equal(b, "attempts and failures", [2]int64{found[0].Attempts, found[0].Failed}, [2]int64{1, 1})
	}},
}

var findEventsCases = []testCase{
	{"finds a value of any kind, newest first", func(b *testBundle) {
		b.setup()
		payloads := []string{
			`{"id": 4711, "ok": true, "price": 7066.50, "customer": {"email": "ann@example.test", "tags": ["x"]}}`,
			`{"id": "4711", "ok": false, "customer": null, "a.b": {"say \"hi\"": "dots and quotes"}, "ünï": "\u00fcn\u00ef"}`,
			`{"id": 47110, "a": {"b": "no dots"}, "customer": "ann@example.test", "": "empty", "$": "dollar", "0": "digit"}`,
			`"id"`, `null`, `[{"id": 4711}]`, `{"c:\\dir": "back\\slash", "tab\t": "t\ta\tb"}`,
		}
		events := make([]any, len(payloads))
		for i, payload := range payloads {
			events[i] = waybill.Event{Name: "raw", Payload: json.RawMessage(payload)}
		}
		ids := b.fire(events...)
		for _, c := range []struct {
			value string
			path  []string
			want  []int
		}{
			{"4711", []string{"id"}, []int{1, 0}},
			{"true", []string{"ok"}, []int{0}},
			{"false", []string{"ok"}, []int{1}},
			{"7066.50", []string{"price"}, []int{0}},
			{"ann@example.test", []string{"customer", "email"}, []int{0}},
			{"ann@example.test", []string{"customer"}, []int{2}},
			{"dots and quotes", []string{"a.b", `say "hi"`}, []int{1}},
			{"no dots", []string{"a", "b"}, []int{2}},
			{"no dots", []string{"a.b"}, nil},
			{"ünï", []string{"ünï"}, []int{1}},
			{"empty", []string{""}, []int{2}},
			{"dollar", []string{"$"}, []int{2}},
			{"digit", []string{"0"}, []int{2}},
			{`back\slash`, []string{`c:\dir`}, []int{6}},
			{"t\ta\tb", []string{"tab\t"}, []int{6}},
			{"null", []string{"customer"}, nil},
			{"", []string{"customer"}, nil},
			{"", []string{"missing"}, nil},
			{"4711", []string{"id", "id"}, nil},
			{"' OR 1=1 --", []string{`"] ') --`}, nil},
		} {
			var want []int64
			for _, i := range c.want {
				want = append(want, ids[i])
			}
			b.finds(store.Search{Path: c.path, Value: c.value}, want...)
		}
	}},
	{"reads a number in a path as an index or as a name", func(b *testBundle) {
		b.setup()
		ids := b.fire(
			waybill.Event{Name: "raw", Payload: json.RawMessage(`{"items":[{"sku":"a"},{"sku":"b"}]}`)},
			waybill.Event{Name: "raw", Payload: json.RawMessage(`{"items":{"0":{"sku":"a"}}}`)})
		b.finds(store.Search{Path: []string{"items", "0", "sku"}, Value: "a"}, ids[1], ids[0])
		b.finds(store.Search{Path: []string{"items", "1", "sku"}, Value: "b"}, ids[0])
		b.finds(store.Search{Path: []string{"items", "-1", "sku"}, Value: "b"}, ids[0])
		b.finds(store.Search{Path: []string{"items", "2", "sku"}, Value: "b"})
	}},
	{"finds an event beside payloads that databases cannot parse", func(b *testBundle) {
		b.setup()
		search := store.Search{Path: []string{"a"}, Value: "wanted"}
		var events []any
		for _, payload := range payloads {
			events = append(events, waybill.Event{Name: "raw", Payload: json.RawMessage(payload.json)})
		}
		const depth = 3000
		deep := strings.Repeat(`{"a":`, depth) + `1` + strings.Repeat(`}`, depth)
		events = append(events, waybill.Event{Name: "raw", Payload: json.RawMessage(deep)})
		b.fire(events...)
		wanted := b.fire(waybill.Event{Name: "raw", Payload: json.RawMessage(`{"a":"wanted"}`)})
		b.fire(events...)
		b.finds(search, wanted...)
	}},
	{"looks at the newest events only, unless it has a time", func(b *testBundle) {
		b.setup()
		b.SetClock(-2 * hour)
		old := b.fire(parcel{N: 7}, parcel{N: 7})
		b.SetClock(0)
		ids := b.fire(parcel{N: 7}, parcel{N: 8}, parcel{N: 7})
		seven := store.Search{Path: []string{"n"}, Value: "7"}
		b.finds(seven, ids[2], ids[0], old[1], old[0])
		seven.Events = 2
		b.finds(seven, ids[2])
		seven.Since = b.now().Add(-hour)
		b.finds(seven, ids[2], ids[0])
		seven.Limit = 1
		b.finds(seven, ids[2])
	}},
	{"finds a text in the headers", func(b *testBundle) {
		b.setup()
		ids := b.fire(
			waybill.Envelope{Event: parcel{N: 1}, Headers: map[string]string{"task": `{"id":"<ü>"}`}},
			waybill.Envelope{Event: parcel{N: 2}, Headers: map[string]string{"task": `{"id":"<ü>7"}`}},
			parcel{N: 3})
		b.finds(store.Search{Headers: `{\"id\":\"\u003cü\u003e\"`}, ids[0])
		b.finds(store.Search{Headers: `{\"id\":\"\u003cü`}, ids[1], ids[0])
	}},
	{"returns whole events, and none without a payload", func(b *testBundle) {
		b.reg.AllowUnmatched(parcelEvent)
		b.setup()
		b.fire(waybill.Envelope{Event: parcel{N: 7}, Headers: map[string]string{"k": "v"}, Keep: hour})
		want := b.events()
		found, err := b.Store.FindEvents(b.ctx, store.Search{Path: []string{"n"}, Value: "7"})
		equal(b, "events", valueOf(b, found, err), want)
		b.SetClock(2 * hour)
		equal(b, "pruned", b.prune(keep), store.Pruned{Payloads: 1})
		b.finds(store.Search{Path: []string{"n"}, Value: "7"})
		b.finds(store.Search{Path: []string{"n"}, Value: ""})
	}},
}

// finds fails the test unless the search finds the events, in this order.
func (b *testBundle) finds(search store.Search, want ...int64) {
	b.Helper()
	found, err := b.Store.FindEvents(b.ctx, search)
	b.must(err)
	var ids []int64
	for _, event := range found {
		ids = append(ids, event.ID)
	}
	equal(b, fmt.Sprintf("events of %+v", search), ids, want)
}
