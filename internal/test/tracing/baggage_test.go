package tracing_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	hibiken "github.com/hibiken/asynq"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/baggage"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

// propagate sets the global propagator until the end of the test.
func propagate(t *testing.T, all ...propagation.TextMapPropagator) {
	otel.SetTextMapPropagator(propagation.NewCompositeTextMapPropagator(all...))
	t.Cleanup(func() { otel.SetTextMapPropagator(propagation.NewCompositeTextMapPropagator()) })
}

// withMember adds to the baggage of ctx. Unlike baggage.New, it checks no limits.
func withMember(t *testing.T, ctx context.Context, key, value string) context.Context {
	t.Helper()
	member, err := baggage.NewMemberRaw(key, value)
	if err != nil {
		t.Fatal(err)
	}
	all, err := baggage.FromContext(ctx).SetMember(member)
	if err != nil {
		t.Fatal(err)
	}
	return baggage.ContextWithBaggage(ctx, all)
}

// b3 writes the id of the span, like the propagators for Zipkin and Jaeger.
type b3 struct{ propagation.TraceContext }

func (b3) Inject(ctx context.Context, carrier propagation.TextMapCarrier) {
	carrier.Set("b3", trace.SpanContextFromContext(ctx).SpanID().String())
}

// The second event is fired by a Go receiver, so its request shows that the baggage was in that receiver's context.
func TestBaggageFromRequestToReceiver(t *testing.T) {
	for _, recording := range []bool{true, false} {
		t.Run(fmt.Sprint(recording), func(t *testing.T) {
			onEachStore(t, func(t *testing.T, db *stores.Database) {
				propagate(t, b3{}, propagation.Baggage{})
				b := setup(t, recording)
				b.request = withMember(t, b.request, "tenant", "acme")
				headers := b.deliver(db.Open(b.reg), waybill.Envelope{Event: event("order.placed")})
				if headers.Get("Baggage") != "tenant=acme" || headers.Get("B3") != "" {
					t.Errorf("the request has the headers %v, want the baggage and no B3", headers)
				}
			})
		})
	}
}

func TestWhichBaggageIsRecorded(t *testing.T) {
	acme := withMember(t, t.Context(), "tenant", "acme")
	many := acme
	for i := range 200 {
		many = withMember(t, many, fmt.Sprint("k", i), "v")
	}
	for name, c := range map[string]struct {
		ctx        context.Context
		propagator propagation.TextMapPropagator
		own, want  map[string]string
		tenant     string // in the receiver's context
	}{
		"carried":     {acme, propagation.Baggage{}, nil, map[string]string{"baggage": "tenant=acme"}, "acme"},
		"not carried": {acme, propagation.TraceContext{}, nil, nil, ""},
		"none":        {t.Context(), propagation.Baggage{}, nil, nil, ""},
		"too long":    {withMember(t, acme, "text", strings.Repeat("x", 1<<20)), propagation.Baggage{}, nil, nil, ""},
		"too many":    {many, propagation.Baggage{}, nil, nil, ""},
		"zero byte": {
			withMember(t, t.Context(), "tenant", "a\x00ü"), propagation.Baggage{},
			nil, map[string]string{"baggage": "tenant=a%00%C3%BC"}, "a\x00ü",
		},
		"own": {
			acme, propagation.Baggage{},
			map[string]string{"Baggage": "tenant=own"}, map[string]string{"Baggage": "tenant=own"}, "own",
		},
		"own and invalid": {
			acme, propagation.Baggage{},
			map[string]string{"baggage": "two suitcases"}, map[string]string{"baggage": "two suitcases"}, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			propagate(t, c.propagator)
			reg := waybill.NewRegistry("shop")
			reg.Add(waybill.Receiver{Key: "mail", Event: "order.placed", Run: func(ctx context.Context, d *waybill.Delivery) error {
				if diff := cmp.Diff(c.want, d.Event.Headers, cmpopts.EquateEmpty()); diff != "" {
					t.Errorf("the headers (-want +got):\n%.500s", diff)
				}
				if got := baggage.FromContext(ctx).Member("tenant").Value(); got != c.tenant {
					t.Errorf("the tenant is %q, want %q", got, c.tenant)
				}
				return nil
			}})
			st := waybilltest.SQLite(t, reg)
			if _, err := st.FireNow(c.ctx, waybill.Envelope{Event: event("order.placed"), Headers: c.own}); err != nil {
				t.Fatal(err)
			}
			if got := waybilltest.Deliver(t, st); got.Succeeded != 1 {
				t.Errorf("delivered %+v", got)
			}
		})
	}
}

// runTask enqueues a task in ctx, and returns its headers and its context as the handler got them.
func runTask(t *testing.T, ctx context.Context, st store.Store, redis hibiken.RedisConnOpt, after func()) (map[string]string, context.Context) {
	t.Helper()
	config := hibiken.Config{LogLevel: hibiken.FatalLevel}
	outbox, err := asynq.NewOutbox(st, redis, config)
	if err != nil {
		t.Fatal(err)
	}
	var headers map[string]string
	handled := make(chan context.Context, 1)
	server := hibiken.NewServer(services.NewRedisClient(t, services.Redis(t)), config)
	if err := server.Start(outbox.Handler(hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
		headers = task.Headers()
		handled <- ctx
		return nil
	}))); err != nil {
		t.Fatal(err)
	}
	defer server.Shutdown()
	defer start(t, ctx, outbox.Run)()
	if _, err := outbox.EnqueueNow(ctx, hibiken.NewTask("mail", nil)); err != nil {
		t.Fatal(err)
	}
	ctx = <-handled
	after()
	return headers, ctx
}

func TestTraceAndBaggageOfATask(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		propagate(t, propagation.Baggage{})
		b := setup(t, true)
		redis := services.NewRedisClient(t, services.Redis(t))
		headers, ctx := runTask(t, withMember(t, b.request, "tenant", "acme"), sqlitetest.Memory(t, b.reg), redis, func() {})
		if !strings.Contains(headers["traceparent"], traceID) || headers["baggage"] != "tenant=acme" {
			t.Errorf("the task has the headers %v", headers)
		}
		span, carried := trace.SpanContextFromContext(ctx), baggage.FromContext(ctx)
		if span.TraceID().String() != traceID || carried.String() != "tenant=acme" {
			t.Errorf("the handler has the trace %s and the baggage %q", span.TraceID(), carried)
		}
	})
}
