package executor

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/store"
)

// A delivery that crashes its worker takes its neighbors' runs with it, and they all restart together. So after three
// lost runs they run apart: one at a time in each worker, beside ordinary work. That clears the innocent ones without
// holding anything else back. But ordinary work can crash too, so a delivery's last run is always alone.
const (
	// A row that finds the turn taken comes back after a tenth of the current run's age, within these limits. The
	// worker then idles little between two runs, and rows don't rush through the queue during a long one.
	shortestApartDelay = time.Second
	longestApartDelay  = 10 * time.Second
	// relayMayReturn is how long a killed relay still counts. Kubernetes waits up to 5 minutes before a restart.
	relayMayReturn = 10 * time.Minute

	reportedIsolated = 100
	reportedFor      = time.Minute // after a row is due again
)

// isolation gives one delivery at a time the turn to run apart or alone.
type isolation struct {
	mu      sync.Mutex
	began   time.Time           // of the current turn, or zero
	waiting map[int64]time.Time // until when heartbeats name each delivery
}

// takeTurn returns the age of another delivery's turn if it fails.
func (i *isolation) takeTurn(id int64) (age time.Duration, ok bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.began.IsZero() {
		return time.Since(i.began), false
	}
	i.began = time.Now()
	delete(i.waiting, id)
	return 0, true
}

func (i *isolation) endTurn() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.began = time.Time{}
}

func (i *isolation) noteWait(id int64, delay time.Duration) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if _, known := i.waiting[id]; known || len(i.waiting) < reportedIsolated {
		i.waiting[id] = time.Now().Add(delay + reportedFor)
	}
}

// report saves the status from searching the whole backlog for these deliveries.
func (i *isolation) report() []int64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	maps.DeleteFunc(i.waiting, func(_ int64, until time.Time) bool { return time.Now().After(until) })
	return slices.Sorted(maps.Keys(i.waiting))
}

// needsIsolation reports whether a take left out a row because of its lost runs.
func (e *Executor) needsIsolation(taken waybill.Taken) bool {
	return taken.Refusal == waybill.RefusedHere && taken.Row.LostRuns >= store.AloneAfter &&
		e.registry.Receiver(taken.Row.Receiver) != nil
}

// isolate takes a delivery and runs it apart or alone, or releases its row.
func (e *Executor) isolate(ctx context.Context, job Job, refused waybill.Taken) (waybill.Taken, error) {
	apart := refused.Row.LostRuns == store.AloneAfter && e.survivesAnotherLoss(refused.Row)
	switch age, ok := e.isolation.takeTurn(job.Message.DeliveryID); {
	case !ok && apart:
		return e.isolateLater(refused, min(max((age/10).Truncate(time.Second), shortestApartDelay), longestApartDelay))
	case !ok:
		return e.runAloneLater(refused, 0)
	}
	defer e.isolation.endTurn()
	if !apart {
		return e.runAlone(ctx, job, refused)
	}
	slot := e.acquire(ctx, e.slots.lane(job.Lane), oneSlot, slotWait)
	if slot == nil {
		return e.isolateLater(refused, shortestApartDelay)
	}
	defer e.deliveries.Done()
	taken, _, err := e.takeAndRun(ctx, e.takesAlone, job, slot)
	return taken, err
}

// survivesAnotherLoss reports whether all relays of the row's lane are known to send it again after one more lost run.
func (e *Executor) survivesAnotherLoss(row waybill.Row) bool {
	all, lane := e.readPeers(), e.registry.Receiver(row.Receiver).Lane
	var now time.Time // by the database's clock
	for _, p := range all {
		now = clock.Latest(now, p.SeenAt)
	}
	known := false
	for _, p := range all {
		if p.Kind != "relay" || !slices.Contains(p.Lanes, lane) || now.Sub(p.SeenAt) > relayMayReturn {
			continue
		}
		if p.Queue == nil || p.Queue.MaxLostRuns <= row.LostRuns+1 {
			return false
		}
		known = true
	}
	return known
}

func (e *Executor) isolateLater(refused waybill.Taken, delay time.Duration) (waybill.Taken, error) {
	log := e.log.With("delivery_id", refused.Message.DeliveryID, "receiver", refused.Row.Receiver)
	e.logUnable(log, "delivery has lost runs, and is waiting until it can run alone or apart", refused.Row.Receiver, delay)
	e.isolation.noteWait(refused.Message.DeliveryID, delay)
	e.releaseLater(log, refused.Message, delay)
	return waybill.Taken{}, nil
}

func (e *Executor) logIsolatedRun(slot *ticket, d *waybill.Delivery) {
	message := "delivery runs apart, because its last runs ended without an outcome"
	if slot.needs == allSlots {
		message = "delivery runs alone, because its last runs ended without an outcome"
	}
	e.logOf(d).Warn(message, "lost_runs", d.LostRuns)
}
