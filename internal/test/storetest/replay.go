package storetest

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

var replayCases = []testCase{
	{"creates deliveries of old events for a new receiver", func(b *testBundle) {
		b.setup("a")
		events := b.fire(parcel{}, waybill.Event{Name: "other", Payload: []byte(`{}`)}, parcel{})
		reg := waybill.NewRegistry("shop")
		b.declare(reg, "a", "new")
		other := *b
		other.Harness = b.Second(b.T, reg, "")
		other.replay("new", store.EventFilter{}, 2)
		var got []int64
		for _, row := range b.rows()[2:] {
			near(b, "due_at", row.DueAt, b.now())
			equal(b, "row", row, Row{
				ID: row.ID, EventID: row.EventID, Receiver: "new", Status: "pending", MaxAttempts: 20,
				AvailableAt: row.DueAt, DueAt: row.DueAt,
			})
			got = append(got, row.EventID)
		}
		sameIDs(b, "events", got, []int64{events[0], events[2]})
		other.replay("new", store.EventFilter{}, 0)
	}},
	{"skips events that have a delivery, owed or settled", func(b *testBundle) {
		b.setup("a")
		for _, status := range []waybill.Status{waybill.Succeeded, waybill.Failed, waybill.Cancelled} {
			b.settle(status)
		}
		b.running()
		b.parcels(1)
		b.unchanged(func() { b.replay("a", store.EventFilter{}, 0) })
	}},
	{"skips suppressed events", func(b *testBundle) {
		b.setup("a")
		_, err := b.Store.FireAll(waybill.Suppress(b.ctx, "import"), parcel{})
		b.must(err)
		b.replay("a", store.EventFilter{}, 0)
	}},
	{"replays what the filter selects, up to the limit", func(b *testBundle) {
		b.setup()
		ids := b.fire(parcel{}, parcel{}, waybill.Envelope{Event: parcel{}, CorrelationID: "request 1"}, parcel{}, parcel{})
		reg := waybill.NewRegistry("shop")
		b.declare(reg, "new")
		other := *b
		other.Harness = b.Second(b.T, reg, "")
		other.replay("new", store.EventFilter{IDs: ids[1:2]}, 1)
		other.replay("new", store.EventFilter{CorrelationID: "request 1"}, 1)
		other.replay("new", store.EventFilter{Name: "other"}, 0)
		other.replay("new", store.EventFilter{After: ids[3]}, 1)
		other.replay("new", store.EventFilter{Before: ids[0]}, 0)
		other.replay("new", store.EventFilter{Since: b.now().Add(hour)}, 0)
		other.replay("new", store.EventFilter{Limit: 1}, 1) // the first event without a delivery
		other.replay("new", store.EventFilter{Limit: 1}, 1)
		other.replay("new", store.EventFilter{Limit: 1}, 0)
	}},
	{"creates a delivery for each target", func(b *testBundle) {
		b.setup()
		b.fire(parcel{})
		other := *b
		other.reg = waybill.NewRegistry("shop")
		other.open = func(t *testing.T, reg *waybill.Registry) Harness { return b.Second(t, reg, "") }
		other.setupTargets(func() []string { return []string{"x", "y"} })
		other.replay("fan", store.EventFilter{}, 2)
		other.replay("fan", store.EventFilter{}, 0)
		equal(b, "targets", []string{b.rows()[0].Target, b.rows()[1].Target}, []string{"x", "y"})
	}},
	{"goes on behind events without targets, until the limit is reached", func(b *testBundle) {
		b.setup()
		b.fire(parcel{}, parcel{}, parcel{}, parcel{})
		other := *b
		other.reg = waybill.NewRegistry("shop")
		other.open = func(t *testing.T, reg *waybill.Registry) Harness { return b.Second(t, reg, "") }
		asked := 0
		other.setupTargets(func() []string {
			if asked++; asked <= 2 {
				return nil
			}
			return []string{"x", "y"}
		})
		other.replay("fan", store.EventFilter{Limit: 1}, 2) // all targets of one event
		asked = 0
		other.replay("fan", store.EventFilter{Limit: -1}, 2)
	}},
	{"skips events whose targets cannot be found, and says which", func(b *testBundle) {
		b.setup()
		events := b.fire(parcel{N: 1}, parcel{N: 2}, parcel{N: 3}, parcel{N: 2})
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{
			Key: "fan", Event: parcelEvent, Run: func(context.Context, *waybill.Delivery) error { return nil },
			Targets: func(_ context.Context, event *waybill.Event) ([]waybill.Target, error) {
				if string(event.Payload) == `{"n":2}` {
					return nil, errors.New("no such customer")
				}
				return []waybill.Target{{Name: "x"}}, nil
			},
		})
		created, err := b.Second(b.T, reg, "").Store.Replay(b.ctx, "fan", store.EventFilter{})
		equal(b, "deliveries created", created, 2)
		var skipped *store.SkippedError
		if !errors.As(err, &skipped) || !strings.Contains(err.Error(), "no such customer") {
			b.Fatalf("got error %v, want one about the skipped events", err)
		}
		equal(b, "skipped events", skipped.Events, []int64{events[1], events[3]})
		equal(b, "rows", len(b.rows()), 2)
	}},
	{"refuses an unknown receiver", func(b *testBundle) {
		b.setup("a")
		_, err := b.Store.Replay(b.ctx, "unknown", store.EventFilter{})
		wantErr(b, "replay", err)
	}},
}
