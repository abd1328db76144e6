package heartbeat

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/ambient/hint"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

// Reports is what only a worker can see: the state of its consumers, and the keys of its deliveries.
type Reports struct {
	mu            sync.Mutex
	foreign       recent // lanes with messages of other programs
	undeclared    recent // receivers
	foreignRelays recent // of other stores
	short         recent // receivers that have waited for a connection
	fallback      string
	down          map[string]string // reasons by lane
	hanging       []hangingRun
	keyless       map[string]int // see store.QueueState
	keyed         sync.Map       // has the receivers that have had a key
}

// recent has names, each until a time.
type recent map[string]time.Time

// add keeps a name for a minute longer than held, and reports whether it is new.
func (r *recent) add(name string, held time.Duration) bool {
	if *r == nil {
		*r = recent{}
	}
	_, had := (*r)[name]
	(*r)[name] = time.Now().Add(held + time.Minute)
	return !had
}

func (r recent) names() []string {
	maps.DeleteFunc(r, func(_ string, until time.Time) bool { return time.Now().After(until) })
	return slices.Sorted(maps.Keys(r))
}

// Undeclared records that the worker got a message for a receiver that it lacks. It reports whether that is new.
func (r *Reports) Undeclared(receiver string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.undeclared.add(receiver, 0)
}

// ForeignRelay records that the worker got a message from a relay of another store. It reports whether that is new.
func (r *Reports) ForeignRelay(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	const most = 10
	if _, has := r.foreignRelays[id]; !has && len(r.foreignRelays) >= most {
		return false
	}
	return r.foreignRelays.add(id, 0)
}

// ShortOfConnections records that a run of the receiver has to wait for one of the store's limited connections.
func (r *Reports) ShortOfConnections(receiver string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.short.add(receiver, 0)
}

type hangingRun struct {
	receiver string
	delivery int64
}

// Hanging records a run that the worker has given up on, until done is called.
func (r *Reports) Hanging(receiver string, delivery int64) (done func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	run := hangingRun{receiver, delivery}
	r.hanging = append(r.hanging, run)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		i := slices.Index(r.hanging, run)
		r.hanging = slices.Delete(r.hanging, i, i+1)
	}
}

// reporter is the hint.Hints.Reporter of a lane's Consume.
type reporter struct {
	*Reports
	lane string
}

// Watch returns the context for the Consume of a lane.
func (r *Reports) Watch(ctx context.Context, lane string) context.Context {
	return hint.With(ctx, func(h *hint.Hints) { h.Reporter = reporter{r, lane} })
}

// report calls change with the lock, unless a program has called Consume without a worker.
func report(ctx context.Context, change func(reporter)) {
	if r, found := hint.From(ctx).Reporter.(reporter); found {
		r.mu.Lock()
		defer r.mu.Unlock()
		change(r)
	}
}

// ReportForeign records that a Consume holds a foreign message for a time. The report lasts a minute longer.
// It is for queues like RabbitMQ, in which status cannot read a message without a delivery.
func ReportForeign(ctx context.Context, held time.Duration) {
	report(ctx, func(r reporter) { r.foreign.add(r.lane, held) })
}

// ReportFallback records why a Consume cannot reach the first of its two queues. Nil ends the report.
func ReportFallback(ctx context.Context, reason error) {
	report(ctx, func(r reporter) {
		r.fallback = ""
		if reason != nil {
			r.fallback = stored.CleanText(reason.Error())
		}
	})
}

// ReportDown records why a Consume keeps failing. Nil ends the report.
func ReportDown(ctx context.Context, reason error) {
	report(ctx, func(r reporter) {
		if r.down == nil {
			r.down = map[string]string{}
		}
		delete(r.down, r.lane)
		if reason != nil {
			r.down[r.lane] = stored.CleanText(reason.Error())
		}
	})
}

// State returns Process.Queue of the worker. It is nil without a current report.
func (r *Reports) State() *store.QueueState {
	r.mu.Lock()
	defer r.mu.Unlock()
	state := store.QueueState{
		Foreign: r.foreign.names(), Undeclared: r.undeclared.names(), Fallback: r.fallback, Keyless: maps.Clone(r.keyless),
		ShortOfConnections: r.short.names(), ForeignRelays: r.foreignRelays.names(),
	}
	if len(r.hanging) > 0 {
		state.Hanging = map[string]int{}
	}
	for _, run := range r.hanging {
		state.Hanging[run.receiver]++
		state.HangingDeliveries = append(state.HangingDeliveries, run.delivery)
	}
	for _, reason := range r.down {
		state.Down = reason
	}
	names := len(state.Foreign) + len(state.Undeclared) + len(state.ForeignRelays) + len(state.ShortOfConnections)
	if names+len(state.Keyless)+len(state.Hanging) == 0 && state.Fallback == "" && state.Down == "" {
		return nil
	}
	return &state
}
