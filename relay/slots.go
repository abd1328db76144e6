package relay

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/engine/heartbeat"
	"github.com/waybill-go/waybill/store"
)

const (
	usualSlots = 10 // of a worker; for a lane whose workers cannot be read
	// A claim has the slots read again after slotsKnownFor, or sooner while there is no worker.
	slotsKnownFor = 5 * time.Second
	noSlotsFor    = 250 * time.Millisecond
	// slotsWait is how long a claim waits for a first answer. A locked table must not stop deliveries.
	slotsWait = 100 * time.Millisecond
)

// laneSlots counts the slots of the lane's workers, because a key may use only a part of them. Claims
// ask for the number, so that an idle lane reads nothing. Another goroutine reads it, so that a slow read
// delays no claim.
type laneSlots struct {
	count  atomic.Int64
	readAt time.Time
	asked  chan clock.Signal // nil while keys have no shares; each element gets its signal after the read
}

// needsSlots reports whether the lane can have keys. The targets of an Outbox are none.
func (r *Relay) needsSlots() bool {
	hasKeys := func(receiver *waybill.Receiver) bool {
		return receiver.Targets != nil && (!r.queue.mixed || receiver.Flow != nil)
	}
	return !r.config.NoWindow && slices.ContainsFunc(r.store.Info().Registry.Receivers(r.config.Lane), hasKeys)
}

// slots returns store.ClaimRequest.Slots.
func (r *Relay) slots() int {
	s := &r.workers
	if s.asked == nil {
		return 0
	}
	age := time.Since(s.readAt)
	switch {
	case s.count.Load() == 0 && age >= noSlotsFor:
		select {
		case <-s.ask():
		case <-time.After(slotsWait):
			s.count.CompareAndSwap(0, usualSlots)
		}
	case age >= slotsKnownFor:
		s.ask()
	}
	return max(1, int(s.count.Load()))
}

// ask requests a read, unless one is waiting already.
func (s *laneSlots) ask() (done clock.Signal) {
	done = clock.NewSignal()
	s.readAt = time.Now()
	offer(s.asked, done)
	return done
}

func (r *Relay) readSlots(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case done := <-r.workers.asked:
			if processes, err := r.store.Processes(ctx); err == nil {
				r.workers.count.Store(slotsOf(processes, r.config.Lane))
			} else { // polls report a database that fails
				r.workers.count.CompareAndSwap(0, usualSlots)
			}
			done.Send()
		}
	}
}

func slotsOf(processes []store.Process, lane string) (slots int64) {
	var now time.Time // by the database's clock
	for _, p := range processes {
		now = clock.Latest(now, p.SeenAt)
	}
	for _, p := range processes {
		if worksFor(p, lane, now) {
			slots += int64(p.Slots)
		}
	}
	return slots
}

// worksFor reports whether a process is a running worker of a lane. now is a time of the database.
func worksFor(p store.Process, lane string, now time.Time) bool {
	return p.Kind == "worker" && slices.Contains(p.Lanes, lane) && now.Sub(p.SeenAt) <= heartbeat.Alive
}
