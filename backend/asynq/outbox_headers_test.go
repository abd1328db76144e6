package asynq_test

import (
	"context"
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	hibiken "github.com/hibiken/asynq"
	"go.opentelemetry.io/otel/trace"

	"github.com/waybill-go/waybill/backend/asynq"
)

// Stores rename the trace headers of an event, and replace them with the trace of the context.
func TestHeadersArriveAsTyped(t *testing.T) {
	t.Parallel()
	const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	state, _ := trace.ParseTraceState("caller=1")
	traced := trace.ContextWithSpanContext(t.Context(), trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: trace.TraceID{1}, SpanID: trace.SpanID{1}, TraceState: state,
	}))
	b := setupOutbox(t)
	b.open()
	inspector, err := asynq.NewInspector(b.store, connection{b.redis})
	b.must(err)
	cases := map[string]map[string]string{
		"as in net/http": {"Traceparent": parent, "Tracestate": "a=1", "Tenant": "acme"},
		"lower case":     {"traceparent": parent, "tracestate": "a=1"},
		"both":           {"TRACEPARENT": "other", "traceparent": parent},
		"only a state":   {"tracestate": "a=1"},
		"empty":          {"traceparent": ""},
	}
	for name, headers := range cases {
		info, err := b.outbox.EnqueueNow(traced, hibiken.NewTaskWithHeaders(name, nil, headers), hibiken.Queue(b.queue))
		b.must(err)
		info, err = inspector.GetTaskInfo(b.queue, info.ID)
		b.must(err)
		if diff := cmp.Diff(headers, info.Headers); diff != "" {
			t.Errorf("%s, in the Inspector (-want +got):\n%s", name, diff)
		}
	}
	b.handler = hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
		got := maps.Clone(task.Headers())
		maps.DeleteFunc(got, func(name, _ string) bool { return strings.HasPrefix(name, "waybill-") })
		if diff := cmp.Diff(cases[task.Type()], got); diff != "" {
			t.Errorf("%s, in the handler (-want +got):\n%s", task.Type(), diff)
		}
		return nil
	})
	b.start()
	b.await(len(cases))
}
