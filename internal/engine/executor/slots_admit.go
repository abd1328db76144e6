package executor

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/share"
	"github.com/waybill-go/waybill/store"
)

// This file decides what happens to a taken row that may not run. It cannot wait in the worker, because it
// uses up its lease and no longer counts against a burst. But if it were only released, the relay would send
// it again at once, and the messages of others would stay behind its backlog. So the row of a slow key is
// delayed, which makes claims send fewer rows of the key. A slow receiver without keys is paused instead.

// relayLag is how long relays may need to notice a pause or a deferral.
const relayLag = time.Second

// admit reports whether a delivery may run, and otherwise releases its row.
func (e *Executor) admit(t *ticket, d *waybill.Delivery) bool {
	if e.isDeferred(d) {
		e.releaseTaken(t, d, 0)
		return false
	}
	started, full := e.slots.start(t, d)
	if started {
		return true
	}
	switch {
	case full == fullParty{}, e.stopping.Err() != nil:
		e.releaseTaken(t, d, 0)
	case full.isKey:
		e.delayRow(t, d, full)
	default:
		e.pauseIfOthersWait(d, full) // first, because a relay can claim the row at once
		e.releaseTaken(t, d, 0)
	}
	return false
}

func (e *Executor) releaseTaken(t *ticket, d *waybill.Delivery, delay time.Duration) {
	e.slots.leave(t)
	e.held.Delete(keyOf(d.Claim()))
	e.releaseLater(e.logOf(d), d.Claim(), delay)
}

// delayRow releases the row of a slow key. Until the row is due, claims send one row less of the key.
func (e *Executor) delayRow(t *ticket, d *waybill.Delivery, full fullParty) {
	delay := min(full.length.Truncate(slowAfter), share.LongRun) // equal delays share a statement
	e.releaseTaken(t, d, delay)
}

// pauseIfOthersWait pauses a slow receiver, because that removes its messages from the queue. The pause
// grows with the runs, because the others wait each time until these messages are released.
func (e *Executor) pauseIfOthersWait(d *waybill.Delivery, full fullParty) {
	receiver := e.registry.Receiver(d.Receiver)
	if !e.othersWait(receiver) {
		e.slots.excuse(d.Receiver)
		return
	}
	pause := min(max(full.length/4, relayLag), share.LongRun)
	reason := fmt.Sprintf("%d runs hold their share of the %d slots, and take %s or more",
		full.runs, e.config.Slots, full.length.Round(time.Millisecond))
	log := e.logOf(d).With("error", reason)
	e.logUnable(log, "receiver holds its share of the slots, so it is paused", d.Receiver, pause)
	e.pause(receiver, pause, store.SlotsHeld, reason)
}

// othersWait reports whether other receivers of the lane may have queued or due deliveries.
func (e *Executor) othersWait(receiver *waybill.Receiver) bool {
	ctx, cancel := context.WithTimeout(e.stopping, share.BlockingRun)
	defer cancel()
	state, err := e.store.Lane(ctx, receiver.Lane)
	if err != nil {
		return e.stopping.Err() == nil
	}
	own := e.registry.Keys(receiver.Key)
	return slices.ContainsFunc(e.registry.Receivers(receiver.Lane), func(other *waybill.Receiver) bool {
		paused := slices.ContainsFunc(state.Pauses, func(p store.Pause) bool { return p.Receiver == other.Key })
		return !slices.Contains(own, other.Key) && !paused && !slices.Contains(state.Idle, other.Key)
	})
}

type receiverKey struct{ receiver, key string }

// applyDeferral stops the queued rows of a deferred key in this worker, before the run's slot is free. The
// next claim stops them in all workers. Rows that relays send later may run, because an operator can end
// a deferral.
func (e *Executor) applyDeferral(r result) {
	d := r.delivery
	length := e.postponement(r)
	if length <= 0 || d.Target == "" || !e.config.OwnQueues {
		return
	}
	key := receiverKey{d.Receiver, d.Target}
	sentBefore := d.ClaimedAt.Add(r.took + relayLag)
	e.deferred.Store(key, sentBefore)
	time.AfterFunc(length, func() { e.deferred.CompareAndDelete(key, sentBefore) })
}

func (e *Executor) isDeferred(d *waybill.Delivery) bool {
	sentBefore, found := e.deferred.Load(receiverKey{d.Receiver, d.Target})
	return found && d.EnqueuedAt.Before(sentBefore.(time.Time))
}
