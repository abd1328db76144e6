// Package outage decides when deliveries run again after waybill.Unavailable.
//
// Pausing the receiver would be the obvious answer, but often only a part of the destination is down, such as one
// partition or tenant, or a single payload causes the error. So each delivery is parked on its own, for a time that
// grows. Every few seconds, a worker wakes a few parked deliveries as probes (probe.go), and when a parked delivery
// succeeds or snoozes, it wakes the rest (wake.go). To wake a delivery only makes it due, so order, limits and pauses
// still apply, and probes have to share a rate with the other runs (rate.go).
//
// The rows have everything that must survive a restart. What a worker remembers only saves it needless runs.
package outage

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/engine/testhook"
	"github.com/waybill-go/waybill/internal/feature/deferral"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/text/quiet"
	"github.com/waybill-go/waybill/store"
)

const (
	// A delivery is parked for parkFactor times as long as it has been failing, within these limits.
	parkFactor   = 4
	shortestPark = time.Minute
	longestPark  = time.Hour
	// stopWait is how long a stopping worker may continue to wake deliveries.
	stopWait = time.Second
)

// Watcher follows the outages that one worker meets.
type Watcher struct {
	store store.Store
	table deferral.Table
	flows flowrows.Table
	log   *slog.Logger
	// canWake allows it to probe and wake deliveries in the background. Under waybilltest, only the test may use the store
	// or let time pass.
	canWake bool

	stopping context.Context // ends the probes
	running  context.Context // ends when the worker has recorded its last outcome
	writes   context.Context // ends stopWait later
	loops    sync.WaitGroup

	mu           sync.Mutex // also for the destinations
	destinations map[string]*destination
}

// destination is what the worker knows about the destination of one receiver.
type destination struct {
	*Watcher
	receiver *waybill.Receiver
	warnings *slog.Logger
	changed  clock.Signal

	hasParked      bool          // since the last probes
	isProbing      bool          // until a round finds nothing
	shortWaitAt    time.Time     // when a delivery last got the wait of a probe
	failureTook    time.Duration // the last unavailable run
	ownParks       []int64       // the deliveries that this worker has parked last
	lastSearch     lastSearch
	share          rateShare
	blips, outages recovery
}

// NewWatcher doesn't connect.
func NewWatcher(st store.Store, log *slog.Logger) *Watcher {
	return &Watcher{
		store: st, table: deferral.TableOf(st), flows: flowrows.TableOf(st), log: log, canWake: testhook.Of(st) == nil,
		destinations: map[string]*destination{},
	}
}

// Start must be called before the first run. ctx ends when the worker begins to stop.
func (w *Watcher) Start(ctx context.Context, lanes []string) (stop func()) {
	running, end := context.WithCancel(context.WithoutCancel(ctx))
	writes, cancelWrites := context.WithCancel(context.WithoutCancel(ctx))
	w.stopping, w.running, w.writes = ctx, running, writes
	w.loops.Go(func() { w.adopt(lanes) })
	return func() {
		defer cancelWrites()
		w.mu.Lock()
		end()
		w.mu.Unlock()
		defer time.AfterFunc(stopWait, cancelWrites).Stop()
		w.loops.Wait()
	}
}

// adopt takes over the deliveries that earlier workers have parked.
func (w *Watcher) adopt(lanes []string) {
	for wait := time.Second; clock.Sleep(w.stopping, wait) && w.canWake; wait = min(2*wait, longestPark) {
		receivers, err := w.table.ParkedReceivers(w.stopping)
		if err != nil { // the heartbeat warns if the database is down
			w.log.Debug("outages not read, trying again", "error", err)
			continue
		}
		w.mu.Lock()
		for _, key := range receivers {
			if r := w.store.Info().Registry.Receiver(key); r != nil && slices.Contains(lanes, r.Lane) {
				w.destinationOf(key).noteParked()
			}
		}
		w.mu.Unlock()
		return
	}
}

// destinationOf needs the lock.
func (w *Watcher) destinationOf(key string) *destination {
	to := w.destinations[key]
	if to == nil {
		receiver := *w.store.Info().Registry.Receiver(key)
		receiver.Key = key // as in the rows, which can have a former name
		to = &destination{Watcher: w, receiver: &receiver, warnings: quiet.Logger(w.log).With("receiver", key), changed: clock.NewSignal()}
		to.blips.reach, to.share.rate = 2*blip, flow.Declared(&receiver).Limit.Rate
		w.destinations[key] = to
		if w.running.Err() == nil {
			w.loops.Go(to.watch)
		}
	}
	return to
}

// Wait returns how long a delivery waits after a run that has returned waybill.Unavailable. since is when it began
// to fail, unless that is its DeferredAt.
func (w *Watcher) Wait(d *waybill.Delivery, since time.Time, took time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	to, lasted := w.destinationOf(d.Receiver), failingFor(d, cmp.Or(since, d.DeferredAt))
	to.failureTook = took
	wait := min(max(parkFactor*lasted, shortestPark), longestPark)
	to.share.noteFailure(d, lasted)
	switch gap := to.share.gap(); {
	case time.Since(to.shortWaitAt) >= gap+took && !to.share.isScarce() && (gap == probeEvery || w.canWake):
		// One probe becomes due by itself. If this worker goes away, that tells another one or an autoscaler.
		to.shortWaitAt, wait = time.Now(), min(wait, gap)
	case !w.canWake:
		wait = min(lasted/parkFactor, shortestPark)
	}
	return max(probeEvery, min(wait, to.receiver.GiveUpAfter-lasted-took))
}

// failingFor returns how long a delivery had been failing when its run began.
func failingFor(d *waybill.Delivery, since time.Time) time.Duration {
	if since.IsZero() {
		return 0
	}
	return max(0, d.ClaimedAt.Sub(since))
}

// IsProbing reports whether the worker knows of deliveries that wait for a receiver's destination.
func (w *Watcher) IsProbing(receiver string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	to := w.destinations[receiver]
	return to != nil && (to.hasParked || to.isProbing)
}

// Snoozed takes note of a run that has returned waybill.Snooze. That is all that a job that polls ever says about its
// destination, so it counts as a success.
func (w *Watcher) Snoozed(d *waybill.Delivery, last deferral.LastRun) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if last.DeferredAs != store.Unavailable {
		last.Since = time.Time{}
	}
	w.destinationOf(d.Receiver).noteSuccess(d, last.Since)
}

// Recorded takes note of an outcome.
func (w *Watcher) Recorded(d *waybill.Delivery, ack store.Ack) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case ack.Status == waybill.Pending && ack.DeferredAs == store.Unavailable:
		to := w.destinationOf(d.Receiver)
		to.warnings.Warn("destination unavailable, deliveries wait for it", "delivery_id", d.ID, "error", ack.Error)
		to.rememberPark(d.ID)
		to.noteParked()
	case ack.Status == waybill.Succeeded && (!d.DeferredAt.IsZero() || w.destinations[d.Receiver] != nil):
		w.destinationOf(d.Receiver).noteSuccess(d, d.DeferredAt)
	}
}

func (to *destination) noteParked() {
	to.hasParked = to.canWake
	to.changed.Send()
}

// watch wakes and probes until the worker has stopped. It doesn't use the database while nothing is parked.
func (to *destination) watch() {
	defer to.wakeAfterSuccesses() // the last run can have been the successful probe
	var probeAt time.Time         // zero while nothing is parked
	for {
		failed := to.wakeAfterSuccesses()
		probeAt = to.probeIfDue(probeAt)
		if failed {
			to.changed.Send()
		}
		if !clock.Sleep(to.running, wakeGap) {
			return
		}
		var due <-chan time.Time
		if !probeAt.IsZero() {
			due = time.After(time.Until(probeAt))
		}
		select {
		case <-due:
		case <-to.changed:
		case <-to.running.Done():
			return
		}
	}
}

// parked returns the range of the deliveries that were parked for up to longest, plus their jitter.
func (to *destination) parked(ctx context.Context, longest time.Duration) (deferral.Range, error) {
	now, err := to.store.Now(ctx)
	return deferral.Range{Receiver: to.receiver, Now: now, Until: now.Add(longest + longest/4)}, err
}
