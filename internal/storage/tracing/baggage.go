package tracing

import (
	"context"
	"strings"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/baggage"
	"go.opentelemetry.io/otel/propagation"

	"github.com/waybill-go/waybill"
)

// Baggage can be private, so the program's global propagator decides whether it is passed on. Its other headers, such
// as those of B3, are not recorded, because their span ids would be stale in a run.

// recordBaggage adds the baggage of ctx to an event that has none. It leaves out baggage that exceeds the limits of
// W3C Baggage, because readers would discard it.
func recordBaggage(ctx context.Context, event *waybill.Event) {
	if baggage.FromContext(ctx).Len() == 0 {
		return
	}
	if _, found := baggageOf(event); found {
		return
	}
	carried := propagation.MapCarrier{}
	otel.GetTextMapPropagator().Inject(ctx, carried)
	if parsed, err := baggage.Parse(carried["baggage"]); err == nil && parsed.Len() > 0 {
		headersOf(event).Set("baggage", carried["baggage"])
	}
}

// withBaggage adds the baggage of an event to ctx.
func withBaggage(ctx context.Context, event *waybill.Event) context.Context {
	if text, found := baggageOf(event); found {
		return otel.GetTextMapPropagator().Extract(ctx, propagation.MapCarrier{"baggage": text})
	}
	return ctx
}

func baggageOf(event *waybill.Event) (text string, found bool) {
	for name, value := range event.Headers {
		if strings.EqualFold(name, "baggage") {
			return value, true
		}
	}
	return "", false
}
