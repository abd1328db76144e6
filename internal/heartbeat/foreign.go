package heartbeat

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/store"
)

// Foreign has the lanes in which a worker receives messages of other programs. It is for queues
// like RabbitMQ, in which status cannot read a message without a delivery.
type Foreign struct {
	mu    sync.Mutex
	until map[string]time.Time // by lane
}

type foreignKey struct{}

// Watch returns the context for the Consume of a lane. A context also passes wrapped backends.
func (f *Foreign) Watch(ctx context.Context, lane string) context.Context {
	return context.WithValue(ctx, foreignKey{}, func(until time.Time) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.until == nil {
			f.until = map[string]time.Time{}
		}
		f.until[lane] = until
	})
}

// ReportForeign notes that a Consume holds a foreign message for a time. The report lasts a minute longer.
func ReportForeign(ctx context.Context, held time.Duration) {
	if report, ok := ctx.Value(foreignKey{}).(func(time.Time)); ok {
		report(time.Now().Add(held + time.Minute))
	}
}

// State returns Process.Queue of the worker. It is nil without a current report.
func (f *Foreign) State() *store.QueueState {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.until, func(_ string, until time.Time) bool { return time.Now().After(until) })
	if len(f.until) == 0 {
		return nil
	}
	return &store.QueueState{Foreign: slices.Sorted(maps.Keys(f.until))}
}
