package heartbeat

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/store"
)

// Reports is what a worker's queue reports, because only a consumer can see it.
type Reports struct {
	mu       sync.Mutex
	until    map[string]time.Time // lanes with messages of other programs
	fallback string
}

type watchKey struct{}

type watched struct {
	*Reports
	lane string
}

// Watch returns the context for the Consume of a lane. A context also passes wrapped backends.
func (r *Reports) Watch(ctx context.Context, lane string) context.Context {
	return context.WithValue(ctx, watchKey{}, watched{r, lane})
}

func report(ctx context.Context, change func(watched)) {
	if w, ok := ctx.Value(watchKey{}).(watched); ok {
		w.mu.Lock()
		defer w.mu.Unlock()
		change(w)
	}
}

// ReportForeign notes that a Consume holds a foreign message for a time. The report lasts a minute longer.
// It is for queues like RabbitMQ, in which status cannot read a message without a delivery.
func ReportForeign(ctx context.Context, held time.Duration) {
	report(ctx, func(w watched) {
		if w.until == nil {
			w.until = map[string]time.Time{}
		}
		w.until[w.lane] = time.Now().Add(held + time.Minute)
	})
}

// ReportFallback notes why a Consume cannot reach the first of its two queues. Nil ends the report.
func ReportFallback(ctx context.Context, reason error) {
	report(ctx, func(w watched) {
		if w.fallback = ""; reason != nil {
			w.fallback = store.CleanText(reason.Error())
		}
	})
}

// State returns Process.Queue of the worker. It is nil without a current report.
func (r *Reports) State() *store.QueueState {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.until, func(_ string, until time.Time) bool { return time.Now().After(until) })
	if len(r.until) == 0 && r.fallback == "" {
		return nil
	}
	return &store.QueueState{Foreign: slices.Sorted(maps.Keys(r.until)), Fallback: r.fallback}
}
