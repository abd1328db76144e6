package relay

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/engine/perstore"
	"github.com/waybill-go/waybill/store"
)

// reportsEvery is how often relays with a fallback read the rows of the workers.
const reportsEvery = 2 * time.Second

// diverter is a queue with a fallback, such as backend.Failover.
type diverter interface {
	// Divert counts as a failure of the first queue.
	Divert(reason error)
}

// following lets one relay read the rows of the workers for the others of its process.
var following perstore.Turns

// followWorkers uses the fallback while a worker cannot reach the first queue, until ctx ends.
func (r *Relay) followWorkers(ctx context.Context) {
	following.Run(ctx, r.store, func() {
		for ctx.Err() == nil {
			processes, _ := r.store.Processes(ctx) // polls report a database that fails
			for other := range r.shared.relays.Range {
				other.(*Relay).divert(processes)
			}
			clock.Sleep(ctx, reportsEvery)
		}
	})
}

func (r *Relay) divert(processes []store.Process) {
	own := slices.IndexFunc(processes, func(p store.Process) bool { return p.ID == r.id })
	if r.queue.diverter == nil || own < 0 {
		return
	}
	for _, p := range processes {
		if worksFor(p, r.config.Lane, processes[own].SeenAt) && p.Queue != nil && p.Queue.Fallback != "" {
			r.queue.diverter.Divert(fmt.Errorf("worker %s: %s", p.ID, p.Queue.Fallback))
			return
		}
	}
}

func (r *Relay) watchSwitches(ctx context.Context) {
	r.queue.switcher.Watch(ctx, r.queue.name, r.noteSwitch)
}

// noteSwitch is called when the messages go to another server. Without a reason they go to
// the usual one again, and the other server still delivers what waits there.
func (r *Relay) noteSwitch(reason error) {
	r.state.update(func(state *store.QueueState) { state.Fallback = textOf(reason) })
	if reason != nil {
		r.switched.Store(true)
		r.notified.Send()
	}
}

func (r *Relay) checkSwitch() {
	if r.switched.Swap(false) {
		r.window.Switched()
	}
}
