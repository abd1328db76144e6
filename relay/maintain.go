package relay

import (
	"cmp"
	"context"
	"time"

	"github.com/waybill-go/waybill/store"
)

const (
	maintainEvery = time.Minute
	// pruneShare keeps a prune from slowing down claims: it works for a fifth of the time.
	pruneShare = 5
	// A prune begins with the oldest event, unless many events before the last one have to stay.
	// Then it reads those again after a minute for each idleBatches, and after pruneAll at the latest.
	idleBatches = 10
	pruneAll    = time.Hour
)

// maintain writes the figures for the status each minute and deletes old events, until ctx
// ends. One relay does that for the others of its process.
func (r *Relay) maintain(ctx context.Context) {
	select {
	case r.shared.maintaining <- struct{}{}:
		defer func() { <-r.shared.maintaining }()
	case <-ctx.Done():
		return
	}
	every := cmp.Or(r.config.PruneEvery, maintainEvery)
	sampleAt := time.Now()
	pruneAt := sampleAt.Add(min(every, maintainEvery)) // an operator can still stop a relay with a wrong Keep
	var pass prunePass
	for ; ctx.Err() == nil; sleep(ctx, time.Until(earliest(sampleAt, pruneAt))) {
		if !time.Now().Before(sampleAt) {
			sampleAt = time.Now().Add(maintainEvery)
			r.sample(ctx)
		}
		if time.Now().Before(pruneAt) {
			continue
		}
		if !pass.more && time.Since(pass.began) >= min(time.Duration(pass.idle/idleBatches)*maintainEvery, pruneAll) {
			pass = prunePass{began: time.Now()}
		}
		if r.prune(ctx, &pass, sampleAt); !pass.more {
			pruneAt = time.Now().Add(every)
		}
	}
}

// prunePass is the way of a prune from the oldest event to the newest.
type prunePass struct {
	began time.Time
	after int64 // the last event that it has looked at
	idle  int   // batches that deleted nothing
	more  bool  // it was interrupted for the figures of the next minute
}

// maintainOnce is maintain for one minute, and takes 10 s at most.
func (r *Relay) maintainOnce(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	r.sample(ctx)
	r.prune(ctx, &prunePass{}, time.Now().Add(maintainEvery))
}

func (r *Relay) sample(ctx context.Context) {
	if err := r.store.Sample(ctx); err != nil && ctx.Err() == nil {
		r.log.Warn("the figures of this minute are missing in the status", "error", err)
	}
}

// prune deletes old events in small batches, until end at most.
func (r *Relay) prune(ctx context.Context, pass *prunePass, end time.Time) {
	if r.keep < 0 {
		return
	}
	var total store.Pruned
	for pass.more = true; ctx.Err() == nil && time.Now().Before(end); {
		began := time.Now()
		pruned, err := r.store.Prune(ctx, store.PruneRequest{Keep: r.keep, After: pass.after, Rows: r.config.PruneBatchSize})
		if err != nil && ctx.Err() == nil {
			r.log.Warn("old events not deleted, trying again later", "error", err)
		}
		total.Events += pruned.Events
		total.Attempts += pruned.Attempts
		total.Payloads += pruned.Payloads
		if pass.more = err == nil && pruned.Next != 0; !pass.more {
			break
		}
		if pass.after = pruned.Next; pruned.Events+pruned.Attempts+pruned.Payloads == 0 {
			pass.idle++
		}
		sleep(ctx, (pruneShare-1)*time.Since(began))
	}
	if total != (store.Pruned{}) {
		r.log.Info("old events deleted", "events", total.Events, "attempts", total.Attempts, "payloads", total.Payloads)
	}
}
