//go:build system || soak

package amqp_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	amqp091 "github.com/rabbitmq/amqp091-go"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

// carryBaggage sets the global propagator, so its test cannot be parallel.
func carryBaggage(t *testing.T) {
	otel.SetTextMapPropagator(propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{}))
	t.Cleanup(func() { otel.SetTextMapPropagator(propagation.NewCompositeTextMapPropagator()) })
}

// request returns the context of a request with a trace.
func request(ctx context.Context, baggage string) context.Context {
	return otel.GetTextMapPropagator().Extract(ctx, propagation.MapCarrier{
		"traceparent": traceparent, "tracestate": "shop=1", "baggage": baggage,
	})
}

func TestOutboxPassesOnTheTrace(t *testing.T) {
	carryBaggage(t)
	var (
		trace   = amqp091.Table{"traceparent": traceparent, "tracestate": "shop=1"}
		baggage = amqp091.Table{"baggage": "tenant=acme"}
		all     = amqp091.Table{"traceparent": traceparent, "tracestate": "shop=1", "baggage": "tenant=acme"}
		large   = "a=" + strings.Repeat("x", 4000) + ",b=" + strings.Repeat("x", 4000)
		text    = strings.Repeat("x", 122_000)
	)
	cases := []struct {
		name, baggage string
		own, added    amqp091.Table
	}{
		{"no headers", "tenant=acme", nil, all},
		{"other headers", "tenant=acme", amqp091.Table{"shop": int32(7)}, all},
		{"no baggage", "", nil, trace},
		{"own trace", "tenant=acme", amqp091.Table{"traceparent": "own"}, baggage},
		{"own trace in bytes", "tenant=acme", amqp091.Table{"Traceparent": []byte("own")}, baggage},
		{"own state", "tenant=acme", amqp091.Table{"TRACESTATE": "own=1"}, baggage},
		{"empty trace", "tenant=acme", amqp091.Table{"traceparent": ""}, baggage},
		{"own baggage", "tenant=acme", amqp091.Table{"Baggage": []byte("tenant=own")}, trace},
		{"no room for the baggage", large, amqp091.Table{"text": text}, trace},
		{"no room at all", "tenant=acme", amqp091.Table{"text": text[:88_490], "n": slices.Repeat([]any{""}, 8000)}, nil},
	}
	onEachStore(t, func(s *shop) {
		s.run(s.Outbox)
		for _, c := range cases {
			msg := amqp091.Publishing{Headers: maps.Clone(c.own)}
			if err := s.PublishNow(request(s.Context(), c.baggage), exchange, "a", true, false, msg); err != nil {
				s.Fatalf("%s: %v", c.name, err)
			}
			want := amqp091.Table{}
			maps.Copy(want, c.own)
			maps.Copy(want, c.added)
			if diff := cmp.Diff(want, s.receive().Headers); diff != "" {
				s.Errorf("%s (-want +got):\n%.2000s", c.name, diff)
			}
			if len(msg.Headers) != len(c.own) {
				s.Errorf("%s: the caller's table was changed", c.name)
			}
		}
		if err := s.PublishNow(s.Context(), exchange, "a", true, false, amqp091.Publishing{}); err != nil {
			s.Fatal(err)
		}
		if headers := s.receive().Headers; headers != nil {
			s.Errorf("a message without a trace has the headers %v", headers)
		}
	})
}

// The recorded table selects the route of a message without a key, and is all that older releases publish.
func TestOutboxRecordsTheTraceOutsideTheTable(t *testing.T) {
	carryBaggage(t)
	onEachStore(t, func(s *shop) {
		msg := amqp091.Publishing{Headers: amqp091.Table{"country": "de"}}
		for _, ctx := range []context.Context{s.Context(), request(s.Context(), "tenant=acme")} {
			if err := s.PublishNow(ctx, exchange, "", true, false, msg); err != nil {
				s.Fatal(err)
			}
		}
		events, err := s.store.Events(s.Context(), store.EventFilter{})
		if err != nil || len(events) != 2 {
			s.Fatalf("%d events, %v", len(events), err)
		}
		table := func(e *waybill.Event) string { return e.Headers["headers"] }
		if table(events[0]) == "" || table(events[0]) != table(events[1]) {
			s.Errorf("the tables are %s and %s", table(events[0]), table(events[1]))
		}
	})
}
