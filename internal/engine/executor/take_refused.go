package executor

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/store"
)

const (
	// unableDelay is the time before a relay claims a row again that this worker cannot
	// run. Another worker may be able to, as during a rolling restart.
	unableDelay = 5 * time.Second
	// passedDelay replaces it for an unordered OnMany receiver. Relays take as long as unableDelay to notice a release,
	// so with that delay the row would lead again and again, and the rest of its key would never run.
	passedDelay = time.Minute
	// canaryDelay replaces unableDelay while another worker is known to have the receiver.
	canaryDelay = 500 * time.Millisecond
	// warnAgain is how long equal warnings about a receiver are only debug lines.
	warnAgain = 10 * time.Minute
)

var (
	errUndeclared = errors.New("a worker of its lane does not declare the receiver")
	errPaused     = errors.New("the receiver is paused, or another session locks the row")
	errAnswerLost = errors.New("the database's answer did not reach the worker")
)

// refused handles a message that got no delivery. It releases the row if no other
// process would do so before the lease ends.
func (e *Executor) refused(taken waybill.Taken, took time.Duration) {
	if e.config.Hooks.Refused != nil {
		e.hook("Refused", func() { e.config.Hooks.Refused(taken, took) })
	}
	if e.hasExpired(taken) {
		e.tally.Add(store.Tally{Receiver: taken.Row.Receiver, Expired: 1})
	}
	log := e.log.With("delivery_id", taken.Message.DeliveryID, "receiver", taken.Row.Receiver)
	switch {
	case taken.Refusal == waybill.RefusedHere && !e.mayRun(taken.Row.Receiver):
		verdict := e.handBack(taken.Message.DeliveryID, taken.Row.Receiver, errUndeclared, e.undeclaredDelay(taken.Row.Receiver))
		e.logUnable(log, "receiver is not declared in this worker, row released", taken.Row.Receiver, verdict.delay)
		if e.reports.Undeclared(taken.Row.Receiver) {
			heartbeat.Soon(e.store)
		}
		e.releaseLater(log, taken.Message, verdict)
	case taken.Refusal == waybill.RefusedHere:
		log.Debug("receiver is paused or row is locked, row released")
		e.releaseLater(log, taken.Message, decline(busy, errPaused, 0))
	case taken.Row.Status == waybill.Running && taken.Row.ClaimedBy == e.id && !e.holds(taken.Row.Message):
		log.Info("the answer to an earlier take was lost, row released")
		e.releaseLater(log, taken.Row.Message, decline(unable, errAnswerLost, 0))
	default:
		log.Log(context.Background(), e.levelOfRefusal(taken), "message refused", "reason", taken.Refusal,
			"claimed_by", stored.CleanText(taken.Message.ClaimedBy), "claimed_at", taken.Message.ClaimedAt)
		e.reportOtherStore(taken)
	}
}

// mayRun is false for a receiver that isn't declared, and for one whose name belongs to another service.
func (e *Executor) mayRun(key string) bool {
	receiver := e.registry.Receiver(key)
	return receiver != nil && owners.Of(e.store.Tables()).MayRun(e.registry, receiver)
}

// levelOfRefusal keeps released tasks out of the usual log, because each Defer releases all queued tasks of its key or type.
func (e *Executor) levelOfRefusal(taken waybill.Taken) slog.Level {
	isTask := stored.AsynqQueue(taken.Row.Receiver) != ""
	wasReleased := taken.Refusal == waybill.RefusedReclaimed && !e.hasExpired(taken)
	if isTask && wasReleased {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}

// hasExpired reports whether a message came after its queue lease. A row that was released also refuses its
// message, but a longer lease would not help then.
func (e *Executor) hasExpired(taken waybill.Taken) bool {
	receiver := e.registry.Receiver(taken.Row.Receiver)
	if taken.Refusal != waybill.RefusedReclaimed || receiver == nil {
		return false
	}
	return taken.Row.EnqueuedAt.Sub(taken.Message.ClaimedAt) >= e.registry.Lanes()[receiver.Lane].QueueLease
}

// logUnable logs that this worker does not run a delivery now. It warns once in a while for
// each receiver, because thousands of deliveries can follow, as during a rolling restart.
func (e *Executor) logUnable(log *slog.Logger, message, receiver string, delay time.Duration) {
	level := slog.LevelDebug
	now := time.Now()
	warned, known := e.warned.LoadOrStore(receiver, now)
	if !known || (now.Sub(warned.(time.Time)) >= warnAgain && e.warned.CompareAndSwap(receiver, warned, now)) {
		level = slog.LevelWarn
	}
	log.Log(context.Background(), level, message, "again_in", delay.String())
}
