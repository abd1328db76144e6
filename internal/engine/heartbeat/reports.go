package heartbeat

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/port/hint"
	"github.com/waybill-go/waybill/store"
)

// Reports is what only a worker can see: the state of its consumers, and the keys of its deliveries.
type Reports struct {
	mu       sync.Mutex
	until    map[string]time.Time // lanes with messages of other programs
	fallback string
	keyless  map[string]int // see store.QueueState
	keyed    sync.Map       // has the receivers that have had a key
}

// Watch returns the context for the Consume of a lane.
func (r *Reports) Watch(ctx context.Context, lane string) context.Context {
	return hint.With(ctx, func(h *hint.Hints) { h.Reporter = laneReporter{r, lane} })
}

// ReportForeign notes that a Consume holds a foreign message for a time. The report lasts a minute longer.
// It is for queues like RabbitMQ, in which status cannot read a message without a delivery.
func ReportForeign(ctx context.Context, held time.Duration) {
	if reporter := hint.From(ctx).Reporter; reporter != nil {
		reporter.Foreign(held)
	}
}

// ReportFallback notes why a Consume cannot reach the first of its two queues. Nil ends the report.
func ReportFallback(ctx context.Context, reason error) {
	if reporter := hint.From(ctx).Reporter; reporter != nil {
		reporter.Fallback(reason)
	}
}

type laneReporter struct {
	*Reports
	lane string
}

func (r laneReporter) Foreign(held time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.until == nil {
		r.until = map[string]time.Time{}
	}
	r.until[r.lane] = time.Now().Add(held + time.Minute)
}

func (r laneReporter) Fallback(reason error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fallback = ""
	if reason != nil {
		r.fallback = store.CleanText(reason.Error())
	}
}

// State returns Process.Queue of the worker. It is nil without a current report.
func (r *Reports) State() *store.QueueState {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.until, func(_ string, until time.Time) bool { return time.Now().After(until) })
	if len(r.until) == 0 && r.fallback == "" && len(r.keyless) == 0 {
		return nil
	}
	return &store.QueueState{
		Foreign: slices.Sorted(maps.Keys(r.until)), Fallback: r.fallback, Keyless: maps.Clone(r.keyless),
	}
}
