package relay

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/store"
)

const (
	maintainEvery = time.Minute
	// pruneShare keeps a prune from slowing down claims: it works for a fifth of the time.
	pruneShare = 5
	// A prune goes on where the last one ended, because old events that are still owed would
	// be read each minute. It begins with the oldest event again after this many minutes.
	pruneAll = 60
)

// maintain writes the figures for the status and deletes old events, each minute until ctx
// ends. One relay does that for the others of its process.
func (r *Relay) maintain(ctx context.Context) {
	select {
	case r.shared.maintaining <- struct{}{}:
		defer func() { <-r.shared.maintaining }()
	case <-ctx.Done():
		return
	}
	var after int64 // the last event that a prune has looked at
	for minute := 0; ctx.Err() == nil; minute++ {
		if minute%pruneAll == 0 {
			after = 0
		}
		r.sample(ctx)
		after = r.prune(ctx, after)
		sleep(ctx, maintainEvery)
	}
}

// maintainOnce is maintain for one minute, and takes 10 s at most.
func (r *Relay) maintainOnce(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	r.sample(ctx)
	r.prune(ctx, 0)
}

func (r *Relay) sample(ctx context.Context) {
	if err := r.store.Sample(ctx); err != nil && ctx.Err() == nil {
		r.log.Warn("the figures of this minute are missing in the status", "error", err)
	}
}

// prune deletes old events in small batches. It returns the last one that it looked at.
func (r *Relay) prune(ctx context.Context, after int64) int64 {
	if r.keep < 0 {
		return after
	}
	var total store.Pruned
	defer func() {
		if total.Events+total.Payloads > 0 {
			r.log.Info("old events deleted", "events", total.Events, "attempts", total.Attempts, "payloads", total.Payloads)
		}
	}()
	for ctx.Err() == nil {
		began := time.Now()
		pruned, err := r.store.Prune(ctx, store.PruneRequest{Keep: r.keep, After: after})
		if err != nil {
			if ctx.Err() == nil {
				r.log.Warn("old events not deleted, trying again in a minute", "error", err)
			}
			return after
		}
		total.Events += pruned.Events
		total.Attempts += pruned.Attempts
		total.Payloads += pruned.Payloads
		if pruned.Next == 0 {
			return after
		}
		after = pruned.Next
		sleep(ctx, (pruneShare-1)*time.Since(began))
	}
	return after
}
