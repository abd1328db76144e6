package worker

import (
	"context"
	"time"
)

// slotWait is how long a message waits for a slot when other lanes use all of them.
// Then another worker can have it.
const slotWait = 10 * time.Second

// capacity returns the number of slots. An unlimited worker has slots too, because a delivery that
// runs alone takes them all.
func (c Config) capacity() int {
	if c.Unlimited && c.Backend == nil {
		return max(c.Slots, 100_000)
	}
	return c.Slots
}

// acquireSlots waits for n slots. It returns false if ctx ends, the worker stops or wait is
// over first. Otherwise Run waits until the caller calls w.deliveries.Done.
func (w *Worker) acquireSlots(ctx context.Context, n int, wait time.Duration) bool {
	if ctx.Err() != nil || !w.enter() {
		return false
	}
	w.waiting.Add(1)
	defer w.waiting.Add(-1)
	over := time.After(wait)
	for got := range n {
		select {
		case w.slots <- struct{}{}:
			if w.stopping.Err() == nil {
				continue
			}
			got++ // it became free when the worker stopped
		case <-w.stopping.Done():
		case <-ctx.Done():
		case <-over:
		}
		w.freeSlots(got)
		w.deliveries.Done()
		return false
	}
	return true
}

func (w *Worker) freeSlots(n int) {
	for range n {
		<-w.slots
	}
}
