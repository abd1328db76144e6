package executor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/background"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/engine/testhook"
	"github.com/waybill-go/waybill/internal/feature/aside"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/store"
)

// asides is the worker's part in package aside.
type asides struct {
	accepts map[string]string // see store.QueueState.Accepts
	putAt   sync.Map          // when the worker has last put aside a delivery of each receiver
}

func acceptsOf(reg *waybill.Registry, lanes []string) map[string]string {
	accepts := map[string]string{}
	for _, r := range reg.Receivers("") {
		if slices.Contains(lanes, r.Lane) {
			accepts[r.Key] = aside.Digest(r)
		}
	}
	return accepts
}

// handBack returns the outcome for a delivery that this release can't run. It has the delay if another worker may run it.
func (e *Executor) handBack(id int64, receiver string, reason error, delay time.Duration) outcome {
	peers := e.runningPeers("worker")
	// Another service's receiver says nothing about releases, and that service's workers may not wake its deliveries.
	isOthers := owners.Of(e.store.Tables()).Records().IsOthers(receiver, e.registry.Service())
	if isOthers || len(peers) == 0 || e.anyDiffers(peers, receiver) { // without its own row, the worker knows nothing
		return decline(unable, reason, delay)
	}
	e.asides.putAt.Store(receiver, time.Now())
	return decline(unable, fmt.Errorf("%w: %w", aside.ErrWaiting, reason), aside.Delay(id))
}

// anyDiffers reports whether one of the workers runs a receiver, and may accept events that this one doesn't. It also holds
// for a name that this worker declares but doesn't own, because the heartbeats lag behind a hand-over.
func (e *Executor) anyDiffers(workers []store.Process, receiver string) bool {
	if e.registry.Receiver(receiver) != nil && !e.mayRun(receiver) {
		return true
	}
	return slices.ContainsFunc(workers, func(p store.Process) bool {
		if p.ID == e.id || !slices.Contains(p.Receivers, receiver) {
			return false
		}
		if p.Queue == nil || p.Queue.Accepts == nil {
			return true
		}
		theirs, serves := p.Queue.Accepts[receiver]
		return serves && theirs != e.asides.accepts[receiver]
	})
}

// startWaking wakes deliveries that were put aside, until stop is called.
func (e *Executor) startWaking(ctx context.Context) (stop func()) {
	if testhook.Of(e.store) != nil { // only the test may use the store, or let time pass
		return func() {}
	}
	return background.Start(ctx, func(ctx context.Context) {
		// The second round is for the workers that hadn't noticed this one yet, and have stopped since.
		for rounds := 0; rounds < 2; {
			if e.wake(ctx, slices.Collect(maps.Keys(e.asides.accepts)), e.accepts) {
				rounds++
			}
			if !clock.Sleep(ctx, 2*unableDelay) {
				return
			}
		}
	}, func(ctx context.Context) {
		for clock.Sleep(ctx, unableDelay) {
			e.wakeForOthers(ctx)
		}
	})
}

func (e *Executor) accepts(receiver string, event *waybill.Event) bool {
	return e.registry.Receiver(receiver).Accepts(event) == nil
}

// wakeForOthers only asks the database while deliveries are waiting that this worker has put aside.
func (e *Executor) wakeForOthers(ctx context.Context) {
	for key, putAt := range e.asides.putAt.Range {
		receiver, all := key.(string), func(string, *waybill.Event) bool { return true }
		if time.Since(putAt.(time.Time)) > aside.LongestDelay ||
			(e.anyDiffers(e.runningPeers("worker"), receiver) && e.wake(ctx, []string{receiver}, all)) {
			e.asides.putAt.CompareAndDelete(receiver, putAt)
		}
	}
}

func (e *Executor) wake(ctx context.Context, receivers []string, canRun func(string, *waybill.Event) bool) (ok bool) {
	woken, err := aside.Wake(ctx, e.store, receivers, canRun)
	if woken > 0 {
		e.log.Info("deliveries that were waiting for another release are due", "deliveries", woken)
	}
	if err != nil && ctx.Err() == nil { // the heartbeat warns if the database is down
		e.log.Debug("deliveries may still be waiting for this release, trying again", "error", err)
	}
	return err == nil
}
