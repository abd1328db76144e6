package executor

import (
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/engine/slots"
	"github.com/waybill-go/waybill/store"
)

// relayLag is how long relays may need to notice a pause or a deferral.
const relayLag = time.Second

var (
	errNoShare  = errors.New("its receiver or key already has its share of the slots")
	errDeferred = errors.New("another delivery of its key has been deferred")
)

// checkShare turns the slot of the take into that of a run.
func (e *Executor) checkShare(r *run) outcome {
	full := e.slots.Start(r.slot.Ticket, r.delivery.Receiver, r.delivery.Target)
	if full == nil {
		return outcome{}
	}
	var relief slots.Relief
	if e.stopping.Err() == nil {
		relief = e.slots.Relieve(e.stopping, full)
	}
	if relief.Pause > 0 { // before the release, because a relay can claim the row at once
		reason := fmt.Sprintf("%d runs hold their share of the %d slots, and take %s or more",
			full.Runs, e.config.Slots, full.Length.Round(time.Millisecond))
		log := e.logOf(r.delivery).With("error", reason)
		e.logUnable(log, "receiver holds its share of the slots, so it is paused", r.delivery.Receiver, relief.Pause)
		e.pause(r.receiver, relief.Pause, store.SlotsHeld, reason)
	}
	return decline(busy, errNoShare, relief.Delay)
}

type receiverKey struct{ receiver, key string }

// applyDeferral stops the queued rows of a deferred key in this worker, before the run's slot is free. The
// next claim stops them in all workers. Rows that relays send later may run, because an operator can end
// a deferral.
func (e *Executor) applyDeferral(r *run, one result) {
	d, length := one.delivery, one.pause()
	readsQueue := e.config.OwnQueues && !e.config.hasTasks(r.receiver.Lane)
	if length <= 0 || d.Target == "" || !(readsQueue || isAsynqQueue(r.receiver)) {
		return
	}
	key, sentBefore := receiverKey{d.Receiver, d.Target}, one.endedAt().Add(relayLag)
	e.deferred.Store(key, sentBefore)
	time.AfterFunc(length, func() { e.deferred.CompareAndDelete(key, sentBefore) })
}

func (e *Executor) checkDeferral(r *run) outcome {
	d := r.delivery
	if sentBefore, found := e.deferred.Load(receiverKey{d.Receiver, d.Target}); found && d.EnqueuedAt.Before(sentBefore.(time.Time)) {
		return decline(busy, errDeferred, 0)
	}
	return outcome{}
}
