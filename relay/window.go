package relay

import (
	"context"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/store"
)

const depthTimeout = time.Second

// fullQueue says when a queue without room may have some again.
type fullQueue struct {
	lookAt time.Time       // zero if the queue was not full
	more   <-chan struct{} // signals room in a queue that limits it itself
}

// findRoom returns how many rows can be enqueued now, at most limit. One row tries a
// queue that was down.
func (r *Relay) findRoom(ctx context.Context, limit int) (room int, err error) {
	queue, limited := r.config.Backend.(backend.Limiter)
	if limited {
		room, more := queue.Room(r.queue)
		if room == 0 {
			r.full.more = more
			r.setQueueDown(nil) // this relay does not use it now
		}
		limit = min(limit, room)
	}
	if r.queueDown {
		return min(limit, 1), nil
	}
	if limited || r.window == nil {
		return limit, nil
	}
	if !time.Now().Before(r.window.LookAt(time.Now())) {
		if err := r.look(ctx); err != nil {
			return 0, err
		}
	}
	now := time.Now()
	room = r.window.Room(now)
	if room == 0 {
		r.full.lookAt = r.window.LookAt(now)
	}
	return min(limit, room), nil
}

// look finds out which messages workers have taken.
func (r *Relay) look(ctx context.Context) error {
	var rows []waybill.Row
	if ids := r.window.Ask(); len(ids) > 0 {
		var err error
		rows, err = r.store.Lookup(ctx, ids)
		switch {
		case ctx.Err() != nil:
			return nil // the relay stops
		case err != nil:
			return r.databaseError(err)
		}
	}
	now := time.Now()
	r.window.Look(now, rows)
	if r.window.Quiet(now) {
		r.askDepth(ctx, now)
	}
	figures := r.state.update(func(state *store.QueueState) {
		state.Size, state.Waiting, state.Drain, state.Stalled = r.window.Size(), r.window.Waiting(), r.window.Drain(), r.window.Stalled(now)
	})
	if r.config.Hooks.Windowed != nil {
		r.config.Hooks.Windowed(r.config.Lane, figures)
	}
	return nil
}

// askDepth asks the queue at most once a second how many messages it has.
func (r *Relay) askDepth(ctx context.Context, now time.Time) {
	queue, ok := r.config.Backend.(backend.Depther)
	if !ok || now.Before(r.depthAt) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, depthTimeout)
	defer cancel()
	depth, err := queue.Depth(ctx, r.queue)
	r.depthAt = now.Add(time.Second)
	if err != nil {
		r.depthAt = now.Add(retryWait.Max)
	}
	ready := 0
	if err == nil && depth.Ready != nil {
		ready = *depth.Ready
	}
	r.window.Ready(ready)
	if depth.Ready != nil && ready == 0 {
		// The queue has lost the messages, or workers hold them and will refuse the copies.
		r.switched.Store(true)
		r.depthAt = now.Add(retryWait.Max)
	}
}

// checkReturned finds out whether a queue that works again has lost half of its messages or more.
// Then the relay enqueues them again. Without that they wait for their leases, because new messages
// hide the loss. added is how many messages were enqueued since the queue works.
func (r *Relay) checkReturned(ctx context.Context, added int) {
	queue, ok := r.config.Backend.(backend.Depther)
	if !ok || r.window == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, depthTimeout)
	defer cancel()
	if depth, err := queue.Depth(ctx, r.queue); err == nil && depth.Ready != nil && 2*(*depth.Ready-added) <= r.window.Waiting() {
		r.switched.Store(true)
	}
}

// countForeign counts the program's own tasks in the queue, while messages wait behind them.
func (r *Relay) countForeign(ctx context.Context, lane store.Lane) {
	queue, ok := r.config.Backend.(backend.Depther)
	if !ok || !r.mixed || r.queueDown || lane.Queued == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, depthTimeout)
	defer cancel()
	if depth, err := queue.Depth(ctx, r.queue); err == nil && depth.Ready != nil {
		r.window.Share(lane.Queued, *depth.Ready-lane.Queued)
	}
}
