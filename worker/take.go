package worker

import (
	"context"
	"log/slog"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

const (
	// unableDelay is the time before a relay claims a row again that this worker cannot
	// run. Another worker may be able to, as during a rolling restart.
	unableDelay = 5 * time.Second
	// lockedTries is how often a row is released that another session may lock.
	lockedTries = 5
	// explainTries is how often a message is offered while its refusal has no explanation.
	explainTries = 5
	// refusedTries is how often a request is sent that the database refuses. The cause can
	// be a connection that broke.
	refusedTries = 5
	// refusedDelay is the time before a row is tried again that the database refused.
	refusedDelay = 5 * time.Minute
	// refusedPatience is how long a slot waits if not even the refusal can be recorded.
	refusedPatience = time.Minute
	// warnAgain is how long equal warnings about a receiver are only debug lines.
	warnAgain = 10 * time.Minute
)

type takeBatcher = batcher[waybill.Message, waybill.Taken]

// take exchanges a message for a delivery. While the database does not answer, it keeps
// trying and the slot stays busy, so that the rest of the queue waits in the queue.
func (w *Worker) take(takes *takeBatcher, message waybill.Message) (waybill.Taken, error) {
	unexplained, refused := 0, 0
	var since time.Time // of the refusals
	for try := 1; ; try++ {
		taken, err := takes.do(message)
		done := err == nil
		switch {
		case err == nil && taken.Refusal == waybill.RefusedUnexplained:
			unexplained++
			done = unexplained == explainTries
		case isRefused(err):
			if refused++; refused == 1 {
				since = time.Now()
			}
			if refused >= refusedTries && w.postpone(message, err, time.Since(since)) {
				return waybill.Taken{Message: message, Refusal: waybill.RefusedUnexplained}, nil
			}
		}
		if done || !pause(w.stopping, try) {
			return taken, err
		}
	}
}

// postpone records on a row why the database refuses to hand it out. It returns true if the
// slot need not wait any longer. If nothing can be recorded, the database may not accept any
// changes for a while.
func (w *Worker) postpone(message waybill.Message, cause error, waited time.Duration) bool {
	reason := store.CleanText(cause.Error())
	log := w.log.With("delivery_id", message.DeliveryID, "error", reason)
	_, err := w.acks.do(store.Ack{Message: message, Status: waybill.Pending, Wait: refusedDelay, Error: reason})
	switch {
	case err == nil:
		log.Error("the database refuses a delivery, it is tried again later", "again_in", refusedDelay.String())
	case waited >= refusedPatience:
		log.Error("the database refuses a delivery, it waits for its lease")
	default:
		return false
	}
	return true
}

// takeBatch takes deliveries that run beside others.
func (w *Worker) takeBatch(messages []waybill.Message) ([]waybill.Taken, error) {
	return w.takeAll(store.Beside(w.runs), messages)
}

func (w *Worker) takeBatchAlone(messages []waybill.Message) ([]waybill.Taken, error) {
	return w.takeAll(w.runs, messages)
}

func (w *Worker) takeAll(ctx context.Context, messages []waybill.Message) ([]waybill.Taken, error) {
	answers, err := waybill.Take(ctx, w.store, w.id, messages)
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
		w.config.Hooks.Refused(taken, took)
	}
	if taken.Refusal == waybill.RefusedReclaimed {
		w.tally.Add(store.Tally{Receiver: taken.Row.Receiver, Expired: 1})
	}
	log := w.log.With("delivery_id", taken.Message.DeliveryID, "receiver", taken.Row.Receiver)
	_, running := w.held.Load(keyOf(taken.Row.Message))
	switch {
	case taken.Refusal == waybill.RefusedHere && w.registry.Receiver(taken.Row.Receiver) == nil:
		w.logUnable(log, "receiver is not declared in this worker, row released", taken.Row.Receiver, unableDelay)
		w.releaseLater(log, taken.Message, unableDelay)
	case taken.Refusal == waybill.RefusedHere:
		log.Debug("receiver is paused or row is locked, row released")
		w.releaseLater(log, taken.Message, 0)
	case taken.Row.Status == waybill.Running && taken.Row.ClaimedBy == w.id && !running:
		log.Info("the answer of an earlier take was lost, row released")
		w.releaseLater(log, taken.Row.Message, 0)
	default:
		log.Info("message refused", "reason", taken.Refusal,
			"claimed_by", store.CleanText(taken.Message.ClaimedBy), "claimed_at", taken.Message.ClaimedAt)
	}
}

// logUnable logs that this worker does not run a delivery now. It warns once in a while for
// each receiver, because thousands of deliveries can follow, as during a rolling restart.
func (w *Worker) logUnable(log *slog.Logger, message, receiver string, delay time.Duration) {
	level, now := slog.LevelDebug, time.Now()
	warned, known := w.unable.LoadOrStore(receiver, now)
	if !known || now.Sub(warned.(time.Time)) >= warnAgain && w.unable.CompareAndSwap(receiver, warned, now) {
		level = slog.LevelWarn
	}
	log.Log(context.Background(), level, message, "again_in", delay.String())
}

// databaseAnswers reports after a failed statement whether the fault is in its rows.
func (w *Worker) databaseAnswers() bool {
	_, err := w.store.Now(w.runs)
	return err == nil
}

// pause waits before another try: 50 ms, doubling to 5 s. It returns false when ctx ends.
func pause(ctx context.Context, try int) bool {
	select {
	case <-time.After(waybill.Backoff{Base: 50 * time.Millisecond, Max: 5 * time.Second}.Step(try)):
		return true
	case <-ctx.Done():
		return false
	}
}
