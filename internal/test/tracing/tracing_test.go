package tracing_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/worker/httpreceiver"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	traceID = "4bf92f3577b34da6a3ce929d0e0e4736"
	parent  = "00-" + traceID + "-00f067aa0ba902b7-01"
)

// The tests are not parallel, because they replace the global tracer provider.

// testBundle is a bridge whose receivers fail once, fire another event and send a request.
type testBundle struct {
	*testing.T
	request  context.Context // in which events are fired
	reg      *waybill.Registry
	spans    *tracetest.InMemoryExporter
	log      *logtest.Log
	requests chan http.Header // that the HTTP receiver sent
}

// setup records spans if recording is set.
func setup(t *testing.T, recording bool) *testBundle {
	b := &testBundle{T: t, reg: waybill.NewRegistry("shop"), spans: tracetest.NewInMemoryExporter(), requests: make(chan http.Header, 10)}
	b.request = propagation.TraceContext{}.Extract(t.Context(), propagation.MapCarrier{"traceparent": parent})
	if recording {
		otel.SetTracerProvider(sdk.NewTracerProvider(sdk.WithSyncer(b.spans)))
		t.Cleanup(func() { otel.SetTracerProvider(noop.NewTracerProvider()) })
	}
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { b.requests <- r.Header })
	server := &httptest.Server{Listener: bubble.Listen(), Config: &http.Server{Handler: handler}}
	server.Start()
	t.Cleanup(server.Close)
	transport := &http.Transport{DisableKeepAlives: true, DialContext: bubble.Dial}
	send, err := httpreceiver.New(httpreceiver.Config{ForwardHeaders: []string{"baggage"}, URL: server.URL, Client: &http.Client{Transport: transport}})
	if err != nil {
		t.Fatal(err)
	}
	b.reg.Add(waybill.Receiver{Key: "stock", Event: "order.placed", Run: func(ctx context.Context, d *waybill.Delivery) error {
		waybill.LoggerFrom(ctx).Info("reserving")
		if d.Attempt == 1 {
			return errors.Join(errors.New("sold out"), waybill.RetryAfter(time.Millisecond))
		}
		_, err := store.From(ctx).FireAll(ctx, event("stock.changed"))
		return err
	}})
	b.reg.Add(waybill.Receiver{Key: "shop", Event: "stock.changed", Run: send})
	return b
}

func event(name string) waybill.Event { return waybill.Event{Name: name, Payload: []byte(`{}`)} }

// deliver fires an event in the trace of a request, and returns the headers that arrive.
func (b *testBundle) deliver(st store.Store, fired waybill.Envelope) http.Header {
	b.Helper()
	if _, err := st.FireAll(b.request, fired); err != nil {
		b.Fatal(err)
	}
	logger, log := logtest.New()
	b.log = log
	inSpan := trace.ContextWithSpanContext(b.Context(), trace.SpanContextFromContext(b.request))
	running, stop := context.WithCancel(inSpan) // a program can start its worker inside a span
	ended := make(chan error, 1)
	go func() { ended <- bridge.Run(running, st, local.New(), bridge.Options{Logger: logger}) }()
	var headers http.Header
	select {
	case headers = <-b.requests:
	case <-time.After(time.Minute):
		b.Error("no request arrived within a minute")
	}
	stop()
	if err := <-ended; err != nil {
		b.Error(err)
	}
	return headers
}

// named returns the recorded spans with a name.
func (b *testBundle) named(name string) tracetest.SpanStubs {
	return slices.DeleteFunc(b.spans.GetSpans(), func(s tracetest.SpanStub) bool { return s.Name != name })
}

// one returns the only span with a name.
func (b *testBundle) one(name string) tracetest.SpanStub {
	b.Helper()
	found := b.named(name)
	if len(found) != 1 {
		b.Fatalf("%d spans %q, want 1", len(found), name)
	}
	return found[0]
}

// onEachStore runs its subtests one after the other, because the tracer and the propagator are global.
func onEachStore(t *testing.T, test func(*testing.T, *stores.Database)) {
	for _, kind := range stores.Kinds() {
		t.Run(kind.Name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { test(t, kind.New(t, stores.Options{Conns: 20})) })
		})
	}
}

func TestTheSpanOfACallHasTheFailuresThatMiddlewareDoesNotSee(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, true)
		waybill.Declare[int](b.reg, "reading")
		waybill.OnMany(b.reg, "save", func(ctx context.Context, _ []int) error {
			return waybill.Except(ctx, map[int]error{1: errors.New("out of range")})
		})
		st := waybilltest.SQLite(t, b.reg)
		if _, err := st.FireAll(b.request, 1, 2); err != nil {
			t.Fatal(err)
		}
		waybilltest.Deliver(t, st)
		if status := b.one("run save").Status; status.Code != codes.Error || !strings.Contains(status.Description, "out of range") {
			t.Errorf("the span's status is %+v", status)
		}
	})
}

func TestURLsInSpansAndLogsLoseTheirSecrets(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, true)
		waybill.Declare[int](b.reg, "reading")
		waybill.On(b.reg, "notify", func(context.Context, int) error {
			return waybill.Permanent(errors.New("call https://ann:TOKEN@chat.example/TOKEN?key=TOKEN: refused"))
		})
		st := waybilltest.SQLite(t, b.reg)
		if _, err := st.FireAll(b.request, 1); err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		if err := bridge.Run(ctx, st, local.New(), bridge.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{b.one("run notify").Status.Description, log.String()} {
			if !strings.Contains(text, "call https://chat.example/…: refused") || strings.Contains(text, "TOKEN") {
				t.Errorf("got %s", text)
			}
		}
	})
}

func TestTraceFromRequestToReceiver(t *testing.T) {
	onEachStore(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, true)
		headers := b.deliver(db.Open(b.reg), waybill.Envelope{Event: event("order.placed"), Headers: map[string]string{"tenant": "blue"}})

		fire, runs := b.one("fire order.placed"), b.named("run stock")
		if fire.Parent.SpanID().String() != "00f067aa0ba902b7" || fire.SpanKind != trace.SpanKindProducer || fire.Status.Code != codes.Unset {
			t.Errorf("the span of firing is %+v", fire)
		}
		if len(runs) != 2 || runs[0].Status.Code != codes.Error || !strings.Contains(runs[0].Status.Description, "sold out") || runs[1].Status.Code != codes.Unset {
			t.Fatalf("the runs are %+v, want a failed one and a good one", runs)
		}
		again, last := b.one("fire stock.changed"), b.one("run shop")
		for _, pair := range [][2]tracetest.SpanStub{{runs[0], fire}, {runs[1], fire}, {again, runs[1]}, {last, again}} {
			if pair[0].Parent.SpanID() != pair[1].SpanContext.SpanID() {
				t.Errorf("the parent of %q is not %q", pair[0].Name, pair[1].Name)
			}
		}
		queued := b.named("enqueue default")
		if len(queued) != 3 || queued[0].Parent.SpanID() != fire.SpanContext.SpanID() || queued[0].EndTime.Before(queued[0].StartTime) {
			t.Errorf("the spans of the messages are %+v", queued)
		}
		for _, span := range b.spans.GetSpans() {
			if span.SpanContext.TraceID().String() != traceID {
				t.Errorf("%q is in trace %s", span.Name, span.SpanContext.TraceID())
			}
		}
		if want := "00-" + traceID + "-" + last.SpanContext.SpanID().String() + "-01"; headers.Get("Traceparent") != want {
			t.Errorf("the request has traceparent %q, want that of the run, %q", headers.Get("Traceparent"), want)
		}
		b.wantIDs()
	})
}

// wantIDs looks for the ids in every line about a run.
func (b *testBundle) wantIDs() {
	b.Helper()
	for _, message := range []string{"reserving", "attempt failed", "delivery succeeded"} {
		all := b.log.Lines(message)
		if got := b.log.Lines(message, " event_id=", " delivery_id=", " correlation_id=", " trace_id="+traceID); len(got) == 0 || len(got) != len(all) {
			b.Errorf("%d of %d lines %q have all ids:\n%s", len(got), len(all), message, strings.Join(all, ""))
		}
	}
}

// Without a tracer the trace of the request reaches the receiver all the same.
func TestTraceWithoutATracer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, false)
		headers := b.deliver(sqlitetest.Memory(t, b.reg), waybill.Envelope{Event: event("order.placed")})
		if headers.Get("Traceparent") != parent {
			t.Errorf("the request has traceparent %q, want %q", headers.Get("Traceparent"), parent)
		}
		b.wantIDs()
	})
}

func TestTraceparentOfTheApplicationIsKept(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		own := strings.ReplaceAll(parent, "4bf9", "aaaa")
		for _, recording := range []bool{true, false} {
			b := setup(t, recording)
			st := sqlitetest.Memory(t, b.reg)
			b.deliver(st, waybill.Envelope{Event: event("order.placed"), Headers: map[string]string{"Traceparent": own}})
			events, err := st.Events(t.Context(), store.EventFilter{Name: "order.placed"})
			if err != nil || len(events) != 1 || len(events[0].Headers) != 1 || events[0].Headers["traceparent"] != own {
				t.Errorf("recording %t: the events are %+v, %v", recording, events, err)
			}
			b.log.Want(t, 2, "reserving", "trace_id=aaaa")
		}
	})
}

// The lowest bit of the flags means "sampled". Newer programs also set 02, which means "random".
func TestTraceContinuesWithAllFlags(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for flags, sampled := range map[string]bool{"00": false, "01": true, "02": false, "03": true, "09": true, "fe": false} {
			b := setup(t, true)
			own := strings.TrimSuffix(parent, "01") + flags
			headers := b.deliver(sqlitetest.Memory(t, b.reg), waybill.Envelope{
				Event: event("stock.changed"), Headers: map[string]string{"traceparent": own, "tracestate": "shop=7"},
			})
			got, runs := headers.Get("Traceparent"), b.named("run shop")
			if !strings.Contains(got, traceID) || headers.Get("Tracestate") != "shop=7" || (len(runs) == 1) != sampled {
				t.Errorf("flags %s: %d runs are recorded, and the request has traceparent %q", flags, len(runs), got)
			}
		}
	})
}

// An event from a program without tracing begins a trace when it runs. The trace never
// belongs to the start of the worker.
func TestRunOfAnEventWithoutATrace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, true)
		st := sqlitetest.Memory(t, b.reg)
		if _, err := st.FireAll(t.Context(), waybill.Envelope{Event: event("order.placed"), Headers: map[string]string{"traceparent": "unknown"}}); err != nil {
			t.Fatal(err)
		}
		b.spans.Reset()
		b.deliver(st, waybill.Envelope{Event: event("unheard")})
		run := b.named("run stock")[0]
		if run.Parent.IsValid() || b.named("enqueue default")[0].Parent.SpanID() != run.SpanContext.SpanID() {
			t.Errorf("the first run is %+v", run)
		}
		if lines := b.log.Lines("reserving", "trace_id="+run.SpanContext.TraceID().String()); len(lines) != 1 {
			t.Errorf("the log has not the trace of the run:\n%s", b.log.Lines("reserving"))
		}
	})
}

func TestSpansOfFailedAndRepeatedFires(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, true)
		st := sqlitetest.Memory(t, b.reg)
		for range 2 {
			_, err := st.FireAll(t.Context(), waybill.Envelope{Event: event("order.placed"), DedupeKey: "order-7"})
			if err != nil && !errors.Is(err, waybill.ErrDuplicate) {
				t.Fatal(err)
			}
		}
		repeated := b.named("fire order.placed")[1]
		if repeated.Status.Code != codes.Unset || !slices.Contains(repeated.Attributes, attribute.Bool("waybill.duplicate", true)) {
			t.Errorf("the span of a duplicate is %+v", repeated)
		}
		if _, err := st.FireAll(t.Context(), 1, 2); err == nil {
			t.Error("numbers were fired")
		}
		if failed := b.one("fire"); failed.Status.Code != codes.Error {
			t.Errorf("the span of a failure is %+v", failed)
		}
	})
}

func TestFailedSpansHaveTheTypeOfTheError(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, true)
		b.reg.Add(waybill.Receiver{Key: "mail", Event: "order.paid", Run: func(context.Context, *waybill.Delivery) error {
			return waybill.Permanent(fmt.Errorf("connect: %w", net.UnknownNetworkError("smtp")))
		}})
		st := waybilltest.SQLite(t, b.reg)
		if _, err := st.FireNow(t.Context(), event("order.paid")); err != nil {
			t.Fatal(err)
		}
		waybilltest.Deliver(t, st)
		for name, want := range map[string]string{"run mail": "net.UnknownNetworkError", "fire order.paid": ""} {
			attributes := attribute.NewSet(b.one(name).Attributes...)
			if got, _ := attributes.Value("error.type"); got.AsString() != want {
				t.Errorf("%q has the error.type %q, want %q", name, got.AsString(), want)
			}
		}
	})
}
