package executor

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/store"
)

const (
	// unableDelay is the time before a relay claims a row again that this worker cannot
	// run. Another worker may be able to, as during a rolling restart.
	unableDelay = 5 * time.Second
	// canaryDelay replaces it while another worker is known to have the receiver.
	canaryDelay = 500 * time.Millisecond
	// warnAgain is how long equal warnings about a receiver are only debug lines.
	warnAgain = 10 * time.Minute
)

type takeBatcher = batcher[waybill.Message, waybill.Taken]

// take exchanges a message for a delivery. While the database does not answer, it keeps
// trying and the slot stays busy, so that the rest of the queue waits in the queue.
func (e *Executor) take(takes *takeBatcher, message waybill.Message) (taken waybill.Taken, err error) {
	var failed record.FailedTakes
	giveUp := false
	record.Repeat(e.stopping, func() bool {
		done := e.awaitCopies(message.DeliveryID)
		defer done()
		taken, err = takes.do(message)
		if record.FailedAlone(err) || taken.Refusal == waybill.RefusedUnexplained {
			giveUp = failed.Add(message.DeliveryID)
			return giveUp
		}
		return err == nil
	})
	if err == nil || !giveUp {
		return taken, err
	}
	log := e.log.With("delivery_id", message.DeliveryID)
	log.Error("the database refuses a delivery, so it is tried again later",
		"again_in", record.RefusedDelay.String(), "error", store.CleanText(err.Error()))
	e.releaseBecause(log, message, record.RefusedDelay, err)
	return waybill.Taken{Message: message, Refusal: waybill.RefusedUnexplained}, nil
}

// awaitCopies waits until no other message of the delivery is being taken. Otherwise a copy could
// find the row taken by this worker before the answer has arrived, and release it.
func (e *Executor) awaitCopies(id int64) (done func()) {
	own := make(chan struct{})
	for {
		other, busy := e.taking.LoadOrStore(id, own)
		if !busy {
			return func() {
				e.taking.Delete(id)
				close(own)
			}
		}
		<-other.(chan struct{})
	}
}

// takeBatch takes deliveries that run alongside others.
func (e *Executor) takeBatch(messages []waybill.Message) ([]waybill.Taken, error) {
	return e.takeAll(store.Beside(e.runs), messages)
}

func (e *Executor) takeBatchAlone(messages []waybill.Message) ([]waybill.Taken, error) {
	return e.takeAll(e.runs, messages)
}

func (e *Executor) takeAll(ctx context.Context, messages []waybill.Message) ([]waybill.Taken, error) {
	answers, err := waybill.Take(ctx, e.store, e.id, messages)
	e.driver.Refusals().Note(ready.Take, err)
	// Before any slot sees an answer, because a copy must not release a row that runs.
	for _, taken := range answers {
		if taken.Delivery != nil {
			e.held.Store(keyOf(taken.Delivery.Claim()), true)
		}
	}
	return answers, err
}

// claimKey identifies a claim of this worker.
type claimKey struct{ id, claimedAt int64 }

func keyOf(claim waybill.Message) claimKey {
	return claimKey{claim.DeliveryID, claim.ClaimedAt.UnixMicro()}
}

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
	_, running := e.held.Load(keyOf(taken.Row.Message))
	switch {
	case taken.Refusal == waybill.RefusedHere && e.registry.Receiver(taken.Row.Receiver) == nil:
		delay := e.undeclaredDelay(taken.Row.Receiver)
		e.logUnable(log, "receiver is not declared in this worker, row released", taken.Row.Receiver, delay)
		if e.reports.Undeclared(taken.Row.Receiver) {
			heartbeat.Soon(e.store)
		}
		reason := errors.New("a worker of its lane does not declare the receiver")
		e.releaseBecause(log, taken.Message, delay, reason)
	case taken.Refusal == waybill.RefusedHere:
		log.Debug("receiver is paused or row is locked, row released")
		e.releaseLater(log, taken.Message, 0)
	case taken.Row.Status == waybill.Running && taken.Row.ClaimedBy == e.id && !running:
		log.Info("the answer to an earlier take was lost, row released")
		e.releaseBecause(log, taken.Row.Message, 0, errors.New("the database's answer did not reach the worker"))
	default:
		log.Info("message refused", "reason", taken.Refusal,
			"claimed_by", store.CleanText(taken.Message.ClaimedBy), "claimed_at", taken.Message.ClaimedAt)
		e.reportOtherStore(taken)
	}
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
	warned, known := e.unable.LoadOrStore(receiver, now)
	if !known || (now.Sub(warned.(time.Time)) >= warnAgain && e.unable.CompareAndSwap(receiver, warned, now)) {
		level = slog.LevelWarn
	}
	log.Log(context.Background(), level, message, "again_in", delay.String())
}

func (e *Executor) databaseWorks() bool { return record.Works(e.runs, e.store) }
