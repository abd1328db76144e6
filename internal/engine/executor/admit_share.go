package executor

import (
	"errors"
	"fmt"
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

var (
	errNoShare  = errors.New("its receiver or key already has its share of the slots")
	errDeferred = errors.New("another delivery of its key has been deferred")
)

// checkShare turns the slot of the take into that of a run.
func (e *Executor) checkShare(r *run) outcome {
	var delay time.Duration
	switch started, full := e.slots.start(r.slot, r.delivery); {
	case started:
		return outcome{}
	case e.stopping.Err() != nil:
	case full.blocks && full.party.isKey: // until the row is due, claims send one row less of the key
		delay = share.KeyDelay(full.length)
	case full.blocks && e.othersWait(r):
		e.pauseForOthers(r.receiver, r.delivery, full) // before the release, because a relay can claim the row at once
	default:
		e.slots.waitFor(r.slot.lane, full.party)
	}
	return decline(busy, errNoShare, delay)
}

// othersWait reports whether other receivers of a run's lane may have queued or due deliveries.
func (e *Executor) othersWait(r *run) bool {
	waiting := e.readLanes([]*lane{r.slot.lane})[0].waiting
	delete(waiting, e.slots.receivers[r.delivery.Receiver])
	return len(waiting) > 0 && e.stopping.Err() == nil
}

// pauseForOthers pauses a slow receiver, because that removes its messages from the queue.
func (e *Executor) pauseForOthers(receiver *waybill.Receiver, d *waybill.Delivery, full fullParty) {
	pause := share.Pause(full.length)
	reason := fmt.Sprintf("%d runs hold their share of the %d slots, and take %s or more",
		full.runs, e.config.Slots, full.length.Round(time.Millisecond))
	log := e.logOf(d).With("error", reason)
	e.logUnable(log, "receiver holds its share of the slots, so it is paused", d.Receiver, pause)
	e.slots.notePause(full.party, pause)
	e.pause(receiver, pause, store.SlotsHeld, reason)
}

type receiverKey struct{ receiver, key string }

// applyDeferral stops the queued rows of a deferred key in this worker, before the run's slot is free. The
// next claim stops them in all workers. Rows that relays send later may run, because an operator can end
// a deferral.
func (e *Executor) applyDeferral(r *run, one result) {
	d, length := one.delivery, e.judge.postponement(r.receiver, one.outcome)
	if length <= 0 || d.Target == "" || !e.config.OwnQueues {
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
