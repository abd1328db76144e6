package relay

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/store"
)

const (
	enqueueTimeout = 10 * time.Second
	maxRemembered  = 10_000 // deliveries, of each kind
)

// enqueue sends messages and releases the rows that the queue surely does not have. It
// returns the others. If ctx has ended, it releases all rows.
func (r *Relay) enqueue(ctx context.Context, messages []waybill.Message) (queued []waybill.Message, err error) {
	if len(messages) == 0 {
		return nil, nil
	}
	stopping := ctx.Err() != nil
	ctx = context.WithoutCancel(ctx) // what is sent is finished
	if stopping {
		return nil, r.release(ctx, messages, 0)
	}
	sending, cancel := context.WithTimeout(ctx, enqueueTimeout)
	defer cancel()
	return r.sent(ctx, messages, r.queue.Enqueue(sending, r.queue.name, messages))
}

func messagesOf(rows []store.Claimed) []waybill.Message {
	messages := make([]waybill.Message, len(rows))
	for i, row := range rows {
		messages[i] = row.Message
	}
	return messages
}

// sent sorts messages by what became of them. err is the answer of the queue.
func (r *Relay) sent(ctx context.Context, messages []waybill.Message, err error) ([]waybill.Message, error) {
	var answer *backend.EnqueueError
	if err != nil && !errors.As(err, &answer) {
		answer = &backend.EnqueueError{Err: err} // all of them may be in the queue
	}
	queued := messages
	var releaseErr error
	if answer != nil {
		queued, releaseErr = r.releaseUnsent(ctx, messages, answer)
	}
	r.detectReturns(queued)
	if r.config.Hooks.Enqueued != nil {
		r.config.Hooks.Enqueued(r.config.Lane, len(queued), err)
	}
	// A single message may be at fault itself. If several are rejected and none is accepted,
	// the next batch would be rejected too.
	rejectsAll := len(queued) == 0 && (len(messages) > 1 || r.queueDown)
	failed := answer != nil && (answer.Err != nil || len(answer.NotSent) > 0)
	if rejectsAll || failed {
		r.setQueueDown(err)
		err = fmt.Errorf("enqueue %d messages in %s: %w", len(messages), r.queue.name, err)
		return queued, errors.Join(err, releaseErr)
	}
	if r.queueDown {
		r.log.Info("the queue works again", "queue", r.queue.name)
		r.setQueueDown(nil)
	}
	r.enqueued += len(queued)
	for _, message := range queued {
		delete(r.rejected, message.DeliveryID)
	}
	return queued, releaseErr
}

// recheckAfter is longer than the time between two enqueues while rows wait for a queue that is down.
const recheckAfter = 30 * time.Second

// recheckQueue ends the report of an outage in a lane that has nothing left to enqueue, unless the queue still does
// not answer.
func (r *Relay) recheckQueue(ctx context.Context) {
	if !r.queueDown || time.Since(r.queueFailedAt) < recheckAfter {
		return
	}
	var err error
	if r.queue.depther != nil {
		ctx, cancel := context.WithTimeout(ctx, enqueueTimeout)
		defer cancel()
		_, err = r.queue.depther.Depth(ctx, r.queue.name)
	}
	r.setQueueDown(err)
}

// setQueueDown records why the queue does not work, or that it works again.
func (r *Relay) setQueueDown(err error) {
	r.queueDown = err != nil
	r.queueFailedAt = time.Now()
	if answer, ok := errors.AsType[*backend.EnqueueError](err); ok && answer.Err != nil {
		err = answer.Err // without the number of messages
	}
	r.state.update(func(state *store.QueueState) { state.Down = textOf(err) })
}

// releaseUnsent releases the rows that are surely not in the queue, and returns the
// messages of the others. Rejected rows are released with a delay that grows each time.
func (r *Relay) releaseUnsent(
	ctx context.Context, messages []waybill.Message, answer *backend.EnqueueError,
) (queued []waybill.Message, err error) {
	unsent := map[int64]bool{}
	delayed := map[time.Duration][]waybill.Message{0: answer.NotSent}
	for _, rejection := range answer.Rejected {
		if len(r.rejected) >= maxRemembered {
			clear(r.rejected)
		}
		r.rejected[rejection.DeliveryID]++
		delay := retryWait.Step(r.rejected[rejection.DeliveryID])
		delayed[delay] = append(delayed[delay], rejection.Message)
	}
	r.logRejected(answer.Rejected)
	for delay, some := range delayed {
		for _, message := range some {
			unsent[message.DeliveryID] = true
		}
		err = errors.Join(err, r.release(ctx, some, delay))
	}
	for _, message := range messages {
		if !unsent[message.DeliveryID] {
			queued = append(queued, message)
		}
	}
	return queued, err
}

// logRejected logs one line for each reason, because a missing queue rejects whole batches.
func (r *Relay) logRejected(rejected []backend.Rejection) {
	reasons := map[string][]int64{}
	for _, rejection := range rejected {
		reason := rejection.Err.Error()
		reasons[reason] = append(reasons[reason], rejection.DeliveryID)
	}
	for reason, ids := range reasons {
		r.log.Warn("the queue rejected messages, their deliveries stay pending",
			"messages", len(ids), "delivery_id", ids[0], "error", reason)
	}
}

// releaseTries is how often a relay releases rows. Another relay that claims at the same time
// locks some for an instant, and they would wait for their leases.
const releaseTries = 5

func (r *Relay) release(ctx context.Context, messages []waybill.Message, delay time.Duration) error {
	released := 0
	for try := 1; released < len(messages) && try <= releaseTries; try++ {
		if try > 1 {
			clock.Sleep(ctx, lookGap<<try)
		}
		n, err := r.store.Release(ctx, store.ReleaseRequest{Claims: messages, Delay: delay})
		if err != nil {
			return r.databaseError(err)
		}
		released += n
	}
	if r.config.Hooks.Released != nil {
		r.config.Hooks.Released(r.config.Lane, released)
	}
	return nil
}
