package relay

import (
	"context"
	"sync"

	"github.com/waybill-go/waybill/internal/engine/perstore"
)

// scheduling has a channel for each store. It is full while a relay fires the schedules.
var scheduling perstore.Values[chan struct{}]

// startSchedules fires the schedules until ctx ends. One relay does that for the others of its process.
func (r *Relay) startSchedules(ctx context.Context, background *sync.WaitGroup) {
	if r.config.Passes > 0 { // the relay could end before its first event
		r.schedules.Once(ctx)
	}
	background.Go(func() {
		turn, leave := scheduling.Join(r.store, func() chan struct{} { return make(chan struct{}, 1) })
		defer leave()
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
			r.schedules.Run(ctx)
		case <-ctx.Done():
		}
	})
}
