package storetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

var fireCases = []testCase{
	{"writes one event and a row for each receiver", func(b *testBundle) {
		b.setup("a", "b", "c")
		event := b.fire(parcel{N: 7})[0]
		rows := b.rows()
		equal(b, "rows", len(rows), 3)
		for i, key := range []string{"a", "b", "c"} {
			near(b, "available_at", rows[i].AvailableAt, b.now())
			equal(b, "row of "+key, rows[i], Row{
				ID: rows[i].ID, EventID: event, Receiver: key, Status: "pending", MaxAttempts: 20,
				AvailableAt: rows[i].AvailableAt, DueAt: rows[i].AvailableAt,
			})
		}
		events := b.events()
		equal(b, "events", len(events), 1)
		equal(b, "name and version", [2]any{events[0].Name, events[0].Version}, [2]any{parcelEvent, 1})
	}},
	{"writes nothing if the transaction rolls back", func(b *testBundle) {
		b.setup("a")
		err := b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			_, err := in.FireAll(ctx, parcel{}, parcel{})
			return errors.Join(err, errRollBack)
		})
		if !errors.Is(err, errRollBack) {
			b.Fatalf("Transaction returned %v, want the error of its function", err)
		}
		equal(b, "events", len(b.events()), 0)
		equal(b, "rows", len(b.rows()), 0)
	}},
	{"says what to do without a transaction", func(b *testBundle) {
		b.setup("a")
		if _, err := b.Store.Fire(b.ctx, waybill.TxFrom(b.ctx), parcel{}); !errors.Is(err, store.ErrNoTx) {
			b.Errorf("Fire without a transaction returned %v", err)
		}
		equal(b, "events", len(b.events()), 0)
	}},
	{"returns the ids in the order of the events", func(b *testBundle) {
		b.setup("a")
		events := make([]any, 50)
		for i := range events {
			events[i] = parcel{N: i}
		}
		ids := b.fire(events...)
		for _, event := range b.events() {
			var fired parcel
			b.must(json.Unmarshal(event.Payload, &fired))
			equal(b, fmt.Sprintf("id of parcel %d", fired.N), event.ID, ids[fired.N])
		}
	}},
	{"accepts no events", func(b *testBundle) {
		b.setup("a")
		equal(b, "ids", len(b.fire()), 0)
	}},
	{"keeps an event without receivers", func(b *testBundle) {
		b.setup()
		b.fire(parcel{})
		equal(b, "events", len(b.events()), 1)
		equal(b, "rows", len(b.rows()), 0)
	}},
	{"writes none of the events if one is wrong", func(b *testBundle) {
		b.setup("a")
		for _, wrong := range []any{
			struct{ X int }{1}, nil, waybill.Event{Name: "raw", Payload: []byte("{")},
			waybill.Event{Name: "raw", Payload: []byte("\"\xff\"")}, waybill.Event{Payload: []byte("{}")},
			waybill.Envelope{Event: parcel{}, Headers: map[string]string{"k": "nul \x00"}},
		} {
			_, err := b.Store.FireAll(b.ctx, parcel{}, wrong, parcel{})
			wantErr(b, fmt.Sprintf("fire %#v", wrong), err)
		}
		equal(b, "events", len(b.events()), 0)
		equal(b, "rows", len(b.rows()), 0)
	}},
	{"writes one row for each target", func(b *testBundle) {
		b.setupTargets(func() []string { return []string{"x", "y", "x", "ünïcode", "y"} })
		b.fire(parcel{})
		var targets []string
		for _, row := range b.rows() {
			targets = append(targets, row.Target)
		}
		equal(b, "targets", targets, []string{"x", "y", "ünïcode"})
	}},
	{"writes no row without targets", func(b *testBundle) {
		b.setupTargets(func() []string { return nil })
		b.fire(parcel{})
		equal(b, "rows", len(b.rows()), 0)
	}},
	{"writes 20,000 targets", func(b *testBundle) {
		targets := make([]string, 20_000)
		for i := range targets {
			targets[i] = fmt.Sprintf("https://example.test/hooks/%d?%s", i, strings.Repeat("x", i%300))
		}
		b.setupTargets(func() []string { return targets })
		b.fire(parcel{})
		rows := b.rows()
		equal(b, "rows", len(rows), len(targets))
		for i, row := range rows {
			if row.Target != targets[i] {
				b.Fatalf("row %d: got target %q, want %q", i, row.Target, targets[i])
			}
		}
	}},
	{"writes a target that is longer than an index entry", func(b *testBundle) {
		long := strings.Repeat("0123456789", 2000)
		b.setupTargets(func() []string { return []string{long + "a", long + "b"} })
		b.fire(parcel{})
		equal(b, "rows", len(b.rows()), 2)
	}},
	{"returns the error of the targets", func(b *testBundle) {
		broken := errors.New("no address book")
		waybill.Declare[parcel](b.reg, parcelEvent)
		waybill.OnEach(b.reg, "fan", func(context.Context, parcel) ([]waybill.Target, error) { return nil, broken },
			func(context.Context, parcel, string) error { return nil })
		b.setup("a")
		_, err := b.Store.FireAll(b.ctx, parcel{})
		if !errors.Is(err, broken) {
			b.Fatalf("got %v, want the error of the targets", err)
		}
		equal(b, "events", len(b.events()), 0)
	}},
	{"keeps the payload byte for byte", func(b *testBundle) {
		b.setupAny("any")
		events := make([]any, len(payloads))
		for i, payload := range payloads {
			events[i] = waybill.Event{Name: "raw", Payload: json.RawMessage(payload.json)}
		}
		ids := b.fire(events...)
		got := map[int64]string{}
		for _, d := range b.take(messagesOf(b.claim(100, "any"))...) {
			got[d.Event.ID] = string(d.Event.Payload)
		}
		for i, payload := range payloads {
			if got[ids[i]] != payload.json {
				b.Errorf("%s: got %.200q, want %.200q", payload.name, got[ids[i]], payload.json)
			}
		}
	}},
	{"keeps headers and version", func(b *testBundle) {
		b.setupAny("any")
		headers := map[string]string{"trace": "00-ab", "Ünïcode \"x\"": "line\nbreak\t\\ 😀", "empty": ""}
		b.fire(
			waybill.Event{Name: "raw.one", Version: 3, Payload: json.RawMessage(`1`), Headers: headers},
			waybill.Event{Name: "raw.two", Payload: json.RawMessage(`2`)},
		)
		taken := b.take(messagesOf(b.claim(10, "any"))...)
		equal(b, "deliveries", len(taken), 2)
		for _, d := range taken {
			if d.Event.Name == "raw.one" {
				equal(b, "headers", d.Event.Headers, headers)
				equal(b, "version", d.Event.Version, 3)
			} else {
				equal(b, "headers", len(d.Event.Headers), 0)
				equal(b, "version", d.Event.Version, 1)
			}
		}
	}},
	{"keeps the receiver's MaxAttempts in the row", func(b *testBundle) {
		waybill.Declare[parcel](b.reg, parcelEvent)
		waybill.On(b.reg, "a", func(context.Context, parcel) error { return nil }, waybill.Options{MaxAttempts: 17})
		b.setup()
		equal(b, "max attempts of the row", b.parcels(1)[0].MaxAttempts, 17)
		equal(b, "max attempts of the run", b.take(messagesOf(b.claim(1, "a"))...)[0].MaxAttempts, 17)
	}},
	{"uses the store's clock", func(b *testBundle) {
		b.setup("a")
		now := b.now()
		b.SetClock(72 * hour)
		near(b, "now", b.now(), now.Add(72*hour))
		near(b, "available_at", b.parcels(1)[0].AvailableAt, now.Add(72*hour))
		b.SetClock(0)
		equal(b, "rows claimed before they are due", len(b.claim(10, "a")), 0)
	}},
	{"keeps the metadata of an envelope", func(b *testBundle) {
		b.setup("a")
		occurred := time.Date(1969, 7, 20, 20, 17, 40, 123456789, time.FixedZone("", -5*3600))
		id := b.fire(waybill.Envelope{
			Event: &parcel{N: 7}, OccurredAt: occurred, CorrelationID: "request 1", Headers: map[string]string{"tenant": "ünï"},
		})[0]
		event := b.take(messagesOf(b.claim(1, "a"))...)[0].Event
		near(b, "recorded_at", event.RecordedAt, b.now())
		equal(b, "event", *event, waybill.Event{
			ID: id, UID: event.UID, Name: parcelEvent, Version: 1, Payload: []byte(`{"n":7}`), Headers: map[string]string{"tenant": "ünï"},
			RecordedAt: event.RecordedAt, OccurredAt: occurred.UTC().Truncate(time.Microsecond), CorrelationID: "request 1",
		})
	}},
	{"gives each event a UUID that no other database has", func(b *testBundle) {
		b.setup("a")
		b.fire(parcel{}, parcel{})
		other := *b
		other.Harness = b.Second(b.T, b.reg, "uids")
		other.fire(parcel{})
		events := append(b.events(), other.events()...)
		seen := map[string]bool{}
		for _, event := range events {
			if !regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`).MatchString(event.UID) || seen[event.UID] {
				b.Fatalf("event %d has the UID %q", event.ID, event.UID)
			}
			seen[event.UID] = true
		}
		equal(b, "UID of a run", b.takeNext("a").Event.UID, events[0].UID)
	}},
	{"keeps an OccurredAt of 1970", func(b *testBundle) {
		b.setup("a")
		b.fire(waybill.Envelope{Event: parcel{}, OccurredAt: time.Unix(0, 0)})
		equal(b, "occurred_at", b.events()[0].OccurredAt, time.Unix(0, 0).UTC())
	}},
	{"keeps which event caused another", func(b *testBundle) {
		b.setup("a")
		// run returns the context of the next run, and its event.
		run := func() (context.Context, *waybill.Event) {
			d := b.take(messagesOf(b.claim(1, "a"))...)[0]
			b.record(d, store.Ack{Status: waybill.Succeeded})
			return d.Context(b.ctx, nil), d.Event
		}
		root := b.fire(parcel{N: 1})[0]
		cause := root
		for range 2 {
			ctx, event := run()
			equal(b, "id", event.ID, cause)
			ids, err := b.Store.FireAll(ctx, parcel{N: 2})
			b.must(err)
			caused := b.events()[len(b.events())-1]
			equal(b, "causation id", caused.CausationID, cause)
			found, err := b.Store.Events(b.ctx, store.EventFilter{CausationID: cause})
			equal(b, "events with the causation id", valueOf(b, found, err), []*waybill.Event{caused})
			equal(b, "correlation id", caused.CorrelationID, event.CorrelationID)
			cause = ids[0]
		}
		for _, id := range []string{b.events()[0].CorrelationID, strconv.FormatInt(root, 10)} {
			found, err := b.Store.Events(b.ctx, store.EventFilter{CorrelationID: id})
			equal(b, "events with the correlation id "+id, len(valueOf(b, found, err)), 3)
		}
	}},
	{"keeps a suppressed event without deliveries", func(b *testBundle) {
		b.setupTargets(func() []string {
			b.Error("Fire asked for the targets of a suppressed event")
			return nil
		}, "a")
		_, err := b.Store.FireAll(waybill.Suppress(b.ctx, "import of 2019 "+strings.Repeat("x", 300)), parcel{})
		b.must(err)
		equal(b, "events", len(b.events()), 1)
		equal(b, "rows", len(b.rows()), 0)
	}},
	{"keeps the metadata of 600 events apart", func(b *testBundle) {
		b.setup("a")
		var events []any
		for i := range 600 {
			envelope := waybill.Envelope{Event: parcel{N: i}}
			if i%3 == 0 {
				envelope.CorrelationID = fmt.Sprintf("chain %d", i)
			}
			if i%5 == 0 {
				envelope.DedupeKey = fmt.Sprintf("key %d", i)
			}
			events = append(events, envelope)
		}
		ids := b.fire(events...)
		for i, event := range b.events() {
			equal(b, "id", event.ID, ids[i])
			if i%3 == 0 {
				equal(b, "correlation id", event.CorrelationID, fmt.Sprintf("chain %d", i))
			}
			if i%50 == 0 {
				b.wantDuplicate(b.Store, ids[i], waybill.Envelope{Event: parcel{}, DedupeKey: fmt.Sprintf("key %d", i)})
			}
		}
		equal(b, "rows", len(b.rows()), 600)
	}},
}

// payloads are texts that a parsed form of JSON would change.
var payloads = []struct{ name, json string }{
	{"null escape", `{"a":"\u0000","b":"\ud83d\ude00"}`},
	{"lone surrogate", `"\ud800"`},
	{"big numbers", `{"n":123456789012345678901234567890,"f":1.10,"e":1E400,"z":-0.0}`},
	{"spaces and order", "{ \"z\" : 1,\n\t\"a\" : [ ] , \"z\":2 }\n"},
	{"slashes", `{"u":"https:\/\/example.test\/","q":"\"\\"}`},
	{"unicode", `{"grüße":"日本語 😀 \u2028"}`},
	{"null", `null`},
	{"large", `"` + strings.Repeat("0123456789abcdef", 1<<16) + `"`},
	{"deep", strings.Repeat("[", 900) + strings.Repeat("]", 900)},
}

// setupTargets opens the store with a receiver "fan" that has targets, and plain ones.
func (b *testBundle) setupTargets(names func() []string, keys ...string) {
	b.Helper()
	waybill.Declare[parcel](b.reg, parcelEvent)
	targets := func(context.Context, parcel) (targets []waybill.Target, err error) {
		for _, name := range names() {
			targets = append(targets, waybill.Target{Name: name})
		}
		return targets, nil
	}
	waybill.OnEach(b.reg, "fan", targets, func(context.Context, parcel, string) error { return nil })
	b.setup(keys...)
}

// setupAny opens the store with a receiver of every event, and plain ones.
func (b *testBundle) setupAny(any string, keys ...string) {
	b.Helper()
	b.reg.Add(waybill.Receiver{Key: any, Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	b.setup(keys...)
}
