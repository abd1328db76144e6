package relay

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/engine/heartbeat"
	"github.com/waybill-go/waybill/store"
)

// reportsEvery is how often relays with a fallback read the rows of the workers.
const reportsEvery = 2 * time.Second

// diverter is a queue with a fallback, such as backend.Failover.
type diverter interface {
	// Divert counts as a failure of the first queue.
	Divert(reason error)
}

// followWorkers uses the fallback while a worker cannot reach the first queue, until ctx ends. One
// relay does that for the others of its process.
func (r *Relay) followWorkers(ctx context.Context) {
	select {
	case r.shared.following <- struct{}{}:
		defer func() { <-r.shared.following }()
	case <-ctx.Done():
		return
	}
	for ; ctx.Err() == nil; sleep(ctx, reportsEvery) {
		processes, _ := r.store.Processes(ctx) // polls report a database that fails
		for other := range r.shared.relays.Range {
			other.(*Relay).divert(processes)
		}
	}
}

func (r *Relay) divert(processes []store.Process) {
	queue, can := r.config.Backend.(diverter)
	own := slices.IndexFunc(processes, func(p store.Process) bool { return p.ID == r.id })
	if !can || own < 0 {
		return
	}
	for _, p := range processes {
		if p.Kind == "worker" && p.Queue != nil && p.Queue.Fallback != "" && slices.Contains(p.Lanes, r.config.Lane) &&
			processes[own].SeenAt.Sub(p.SeenAt) <= heartbeat.Alive {
			queue.Divert(fmt.Errorf("worker %s: %s", p.ID, p.Queue.Fallback))
			return
		}
	}
}

// noteSwitch is called when the messages go to another server. Without a reason they go to
// the usual one again, and the other server still delivers what waits there.
func (r *Relay) noteSwitch(reason error) {
	r.state.update(func(state *store.QueueState) { state.Fallback = textOf(reason) })
	if reason != nil {
		r.switched.Store(true)
		signal(r.notified, struct{}{})
	}
}

func (r *Relay) checkSwitch() {
	if r.switched.Swap(false) {
		r.window.Switched()
	}
}
