package executor

import (
	"context"
	"time"

	"github.com/waybill-go/waybill"
)

// A row that lost four runs runs alone, because its receiver may end the process. The
// takes of all other runs leave it out. The worker first waits until its other runs have
// ended, and starts no new ones. Other workers get their messages after slotWait.
const (
	// aloneWait is how long the other runs may take to end. Otherwise the row is released.
	aloneWait = 5 * time.Second
	// aloneWaits is how many waits may be too short. Then the row runs alongside the others,
	// because it must not wait forever.
	aloneWaits = 10
	// aloneRest is how much longer the worker works as usual than it holds others back.
	aloneRest = 9
	// aloneDelay is the shortest time until a released row is tried again.
	aloneDelay = 10 * time.Second
)

// alone is the state of the rows that run alone. The delivery that has the turn in isolation owns it.
type alone struct {
	waits int       // that were too short since the worker was idle
	rest  time.Time // until then, others are not held back again
}

// runAlone takes and runs a delivery while no other receiver runs in this worker, or
// releases the row.
func (e *Executor) runAlone(ctx context.Context, job Job, refused waybill.Taken) (waybill.Taken, error) {
	a := &e.alone
	if left := time.Until(a.rest); left > 0 {
		return e.runAloneLater(refused, left)
	}
	began := time.Now()
	if e.running.Load() == 0 {
		a.waits = 0
	}
	needs := allSlots
	if a.waits == aloneWaits {
		needs = oneSlot
	}
	slot := e.acquire(ctx, e.slots.lane(job.Lane), needs, aloneWait)
	if slot == nil {
		a.waits = min(a.waits+1, aloneWaits)
		a.rest = time.Now().Add(aloneRest * aloneWait)
		return e.runAloneLater(refused, aloneRest*aloneWait)
	}
	defer e.deliveries.Done()
	taken, _, err := e.takeAndRun(ctx, e.takesAlone, job, slot)
	if slot.delayedOthers {
		a.rest = time.Now().Add(aloneRest * time.Since(began))
	}
	return taken, err
}

// awaitOutcome keeps the slots after a run alone. If the next run ended the process before the
// outcome is recorded, the row would fail. The wait is limited, because the row may be locked.
func (e *Executor) awaitOutcome(recorded <-chan struct{}) {
	if !e.config.OwnQueues {
		<-recorded // the caller would wait for it anyway
	}
	select {
	case <-recorded:
	case <-time.After(slotWait):
	}
}

func (e *Executor) runAloneLater(refused waybill.Taken, delay time.Duration) (waybill.Taken, error) {
	return e.isolateLater(refused, max(delay, aloneDelay))
}
