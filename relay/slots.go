package relay

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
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

// laneSlots counts the slots of the lane's workers, because a key may use only a part of them.
type laneSlots struct {
	count  atomic.Int64
	readAt time.Time
	asked  chan chan struct{} // nil while keys have no shares; an element is closed after the read
}

// watchSlots reports whether the lane can have keys. The targets of an Outbox are none.
func (r *Relay) watchSlots() bool {
	return !r.config.NoWindow && slices.ContainsFunc(r.store.Info().Registry.Receivers(r.config.Lane), func(receiver *waybill.Receiver) bool {
		return receiver.Targets != nil && (!r.mixed || receiver.Flow != nil)
	})
}

// slots returns store.ClaimRequest.Slots.
func (r *Relay) slots() int {
	s := &r.workers
	if s.asked == nil {
		return 0
	}
	if age, none := time.Since(s.readAt), s.count.Load() == 0; age >= slotsKnownFor || none && age >= noSlotsFor {
		read := make(chan struct{})
		s.readAt = time.Now()
		if signal(s.asked, read); none {
			select {
			case <-read:
			case <-time.After(slotsWait):
				s.count.CompareAndSwap(0, usualSlots)
			}
		}
	}
	return max(1, int(s.count.Load()))
}

func (r *Relay) readSlots(ctx context.Context, asked <-chan chan struct{}) {
	for {
		select {
		case <-ctx.Done():
			return
		case read := <-asked:
			if processes, err := r.store.Processes(ctx); err == nil {
				r.workers.count.Store(slotsOf(processes, r.config.Lane))
			} else { // polls report a database that fails
				r.workers.count.CompareAndSwap(0, usualSlots)
			}
			close(read)
		}
	}
}

func slotsOf(processes []store.Process, lane string) (slots int64) {
	var now time.Time
	for _, p := range processes {
		now = latest(now, p.SeenAt)
	}
	for _, p := range processes {
		if p.Kind == "worker" && slices.Contains(p.Lanes, lane) && now.Sub(p.SeenAt) <= heartbeat.Alive {
			slots += int64(p.Slots)
		}
	}
	return slots
}
