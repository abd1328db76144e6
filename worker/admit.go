package worker

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

const (
	// slotWait is how long a message waits for a slot. Then another worker can have it.
	slotWait = 10 * time.Second
	// endWait is how long a full share may block its queue while none of its runs ends.
	endWait = 1500 * time.Millisecond
)

// acquire waits for the slot of a take, and returns nil if it gets none. Otherwise Run waits until
// the caller calls w.deliveries.Done.
func (w *Worker) acquire(ctx context.Context, l *lane, alone bool, wait time.Duration) *ticket {
	if ctx.Err() != nil || !w.enter() {
		return nil
	}
	t := w.slots.ask(l, alone)
	if !w.await(ctx, t, wait) {
		w.slots.leave(t)
		w.deliveries.Done()
		return nil
	}
	return t
}

// admit waits for the slot of a run, for a tenth of the lease at most. Without a slot it releases the
// row. It pauses a receiver that blocks others, because that removes its messages from the queue.
func (w *Worker) admit(t *ticket, d *waybill.Delivery) bool {
	if w.slots.exchange(t, d) {
		return true
	}
	deadline := time.Now().Add(d.Lease / 10)
	await := func(wait time.Duration) bool { return w.await(w.stopping, t, min(wait, time.Until(deadline))) }
	if await(endWait - w.slots.blockedFor(t)) {
		return true
	}
	receiver := w.registry.Receiver(d.Receiver)
	full := w.slots.refuse(t, receiver.Timeout)
	log := w.logOf(d).With("error", full.reason)
	switch {
	case w.stopping.Err() != nil:
	case full.pause > 0 && (full.slow || len(t.lane.receivers) > 1 && w.othersWait(receiver)):
		w.slots.leave(t)
		w.logUnable(log, "receiver holds its share of the slots, so it is paused", d.Receiver, full.pause)
		w.pause(receiver, full.pause, store.SlotsHeld, full.reason) // first, because a relay can claim the row at once
	case await(endWait):
		return true
	}
	w.held.Delete(keyOf(d.Claim()))
	w.releaseLater(w.logOf(d), d.Claim(), 0)
	return false
}

// othersWait reports whether other receivers of the lane may have queued or due deliveries.
func (w *Worker) othersWait(receiver *waybill.Receiver) bool {
	ctx, cancel := context.WithTimeout(w.stopping, endWait)
	defer cancel()
	state, err := w.store.Lane(ctx, receiver.Lane)
	if err != nil {
		return w.stopping.Err() == nil
	}
	own := w.registry.Keys(receiver.Key)
	return slices.ContainsFunc(w.registry.Receivers(receiver.Lane), func(other *waybill.Receiver) bool {
		paused := slices.ContainsFunc(state.Pauses, func(p store.Pause) bool { return p.Receiver == other.Key })
		return !slices.Contains(own, other.Key) && !paused && !slices.Contains(state.Idle, other.Key)
	})
}

// blockedFor returns the time since a run of the receiver began or ended.
func (s *slots) blockedFor(t *ticket) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !t.receiver.idle() {
		return time.Since(t.receiver.moved)
	}
	return 0
}

// refusal describes a full share. It is zero if only the runs of others are in the way.
type refusal struct {
	reason string
	pause  time.Duration // of a receiver; it grows with the runs, because each one empties the queue
	slow   bool          // the receiver gets only half, or ignores its timeout
}

func (s *slots) refuse(t *ticket, timeout time.Duration) (r refusal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	full := t.receiver
	if t.holds || full.idle() {
		return r
	}
	r.pause = min(max(full.longest()/4, time.Second), longRun)
	r.slow = s.getsHalf(full) || full.longest() > timeout
	r.reason = fmt.Sprintf("%d runs hold their share of the %d slots, the longest for %s",
		len(full.runs), s.size, full.longest().Round(time.Millisecond))
	return r
}
