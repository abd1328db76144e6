package heartbeat

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/store"
)

// Foreign is what a worker's queue reports, because only a consumer can see it.
type Foreign struct {
	mu       sync.Mutex
	until    map[string]time.Time // lanes with messages of other programs
	fallback string
}

type watchKey struct{}

type watched struct {
	*Foreign
	lane string
}

// Watch returns the context for the Consume of a lane. A context also passes wrapped backends.
func (f *Foreign) Watch(ctx context.Context, lane string) context.Context {
	return context.WithValue(ctx, watchKey{}, watched{f, lane})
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
func (f *Foreign) State() *store.QueueState {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.until, func(_ string, until time.Time) bool { return time.Now().After(until) })
	if len(f.until) == 0 && f.fallback == "" {
		return nil
	}
	return &store.QueueState{Foreign: slices.Sorted(maps.Keys(f.until)), Fallback: f.fallback}
}
