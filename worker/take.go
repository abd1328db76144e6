package worker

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
func (w *Worker) take(takes *takeBatcher, message waybill.Message) (taken waybill.Taken, err error) {
	var failed record.FailedTakes
	giveUp := false
	record.Repeat(w.stopping, func() bool {
		done := w.awaitCopies(message.DeliveryID)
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
	log := w.log.With("delivery_id", message.DeliveryID)
	log.Error("the database refuses a delivery, so it is tried again later",
		"again_in", record.RefusedDelay.String(), "error", store.CleanText(err.Error()))
	w.releaseBecause(log, message, record.RefusedDelay, err)
	return waybill.Taken{Message: message, Refusal: waybill.RefusedUnexplained}, nil
}

// awaitCopies waits until no other message of the delivery is being taken. Otherwise a copy could
// find the row taken by this worker before the answer has arrived, and release it.
func (w *Worker) awaitCopies(id int64) (done func()) {
	own := make(chan struct{})
	for {
		other, busy := w.taking.LoadOrStore(id, own)
		if !busy {
			return func() {
				w.taking.Delete(id)
				close(own)
			}
		}
		<-other.(chan struct{})
	}
}

// takeBatch takes deliveries that run alongside others.
func (w *Worker) takeBatch(messages []waybill.Message) ([]waybill.Taken, error) {
	return w.takeAll(store.Beside(w.runs), messages)
}

func (w *Worker) takeBatchAlone(messages []waybill.Message) ([]waybill.Taken, error) {
	return w.takeAll(w.runs, messages)
}

func (w *Worker) takeAll(ctx context.Context, messages []waybill.Message) ([]waybill.Taken, error) {
	answers, err := waybill.Take(ctx, w.store, w.id, messages)
	w.driver.Refusals().Note(ready.Take, err)
	// Before any slot sees an answer, because a copy must not release a row that runs.
	for _, taken := range answers {
		if taken.Delivery != nil {
			w.held.Store(keyOf(taken.Delivery.Claim()), true)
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
func (w *Worker) refused(taken waybill.Taken, took time.Duration) {
	if w.config.Hooks.Refused != nil {
		w.hook("Refused", func() { w.config.Hooks.Refused(taken, took) })
	}
	if w.hasExpired(taken) {
		w.tally.Add(store.Tally{Receiver: taken.Row.Receiver, Expired: 1})
	}
	log := w.log.With("delivery_id", taken.Message.DeliveryID, "receiver", taken.Row.Receiver)
	_, running := w.held.Load(keyOf(taken.Row.Message))
	switch {
	case taken.Refusal == waybill.RefusedHere && w.registry.Receiver(taken.Row.Receiver) == nil:
		delay := w.undeclaredDelay(taken.Row.Receiver)
		w.logUnable(log, "receiver is not declared in this worker, row released", taken.Row.Receiver, delay)
		if w.reports.Undeclared(taken.Row.Receiver) {
			heartbeat.Soon(w.store)
		}
		reason := errors.New("a worker of its lane does not declare the receiver")
		w.releaseBecause(log, taken.Message, delay, reason)
	case taken.Refusal == waybill.RefusedHere:
		log.Debug("receiver is paused or row is locked, row released")
		w.releaseLater(log, taken.Message, 0)
	case taken.Row.Status == waybill.Running && taken.Row.ClaimedBy == w.id && !running:
		log.Info("the answer to an earlier take was lost, row released")
		w.releaseBecause(log, taken.Row.Message, 0, errors.New("the database's answer did not reach the worker"))
	default:
		log.Info("message refused", "reason", taken.Refusal,
			"claimed_by", store.CleanText(taken.Message.ClaimedBy), "claimed_at", taken.Message.ClaimedAt)
		w.reportOtherStore(taken)
	}
}

// hasExpired reports whether a message came after its queue lease. A row that was released also refuses its
// message, but a longer lease would not help then.
func (w *Worker) hasExpired(taken waybill.Taken) bool {
	receiver := w.registry.Receiver(taken.Row.Receiver)
	if taken.Refusal != waybill.RefusedReclaimed || receiver == nil {
		return false
	}
	return taken.Row.EnqueuedAt.Sub(taken.Message.ClaimedAt) >= w.registry.Lanes()[receiver.Lane].QueueLease
}

// logUnable logs that this worker does not run a delivery now. It warns once in a while for
// each receiver, because thousands of deliveries can follow, as during a rolling restart.
func (w *Worker) logUnable(log *slog.Logger, message, receiver string, delay time.Duration) {
	level := slog.LevelDebug
	now := time.Now()
	warned, known := w.unable.LoadOrStore(receiver, now)
	if !known || (now.Sub(warned.(time.Time)) >= warnAgain && w.unable.CompareAndSwap(receiver, warned, now)) {
		level = slog.LevelWarn
	}
	log.Log(context.Background(), level, message, "again_in", delay.String())
}

func (w *Worker) databaseWorks() bool { return record.Works(w.runs, w.store) }
