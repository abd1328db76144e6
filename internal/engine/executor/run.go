package executor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/storage/port/hint"
	"github.com/waybill-go/waybill/internal/storage/tracing"
	"github.com/waybill-go/waybill/store"
)

// result is how a run ended.
type result struct {
	receiver *waybill.Receiver
	delivery *waybill.Delivery
	group    *group // nil unless further deliveries are part of the run
	lease    *waybill.Lease
	expires  time.Time // by this process's clock; zero if the delivery never expires
	took     time.Duration
	failure  *failure // nil after a success
	err      error    // why the receiver did not run

	committed bool          // a transactional receiver has recorded its success itself
	uncertain bool          // the transaction failed when it committed: the success may be recorded
	lost      bool          // a transactional receiver found its claim lost
	expired   bool          // the receiver did not run, and the delivery is cancelled
	release   bool          // the run was no attempt: the row is released
	delay     time.Duration // of the release

	stopExtending   func() // returns when the lease is no longer extended
	rollBack        func() // ends the run's transaction from another goroutine; nil if that isn't possible
	leaveConnection func() // frees the run's place among the store's limited connections
	rolledBack      bool
	abandoned       <-chan struct{} // set if the worker has stopped waiting for the receiver; closed when that is recorded
}

// skip releases the row without a run, which costs no attempt. The row keeps the reason for the status.
func (r *result) skip(reason error) {
	r.err = reason
	r.release = true
	r.delay = unableDelay
}

// withValues is a context that has the values of another one too.
type withValues struct {
	context.Context
	values context.Context
}

func (c withValues) Value(key any) any {
	if value := c.values.Value(key); value != nil {
		return value
	}
	return c.Context.Value(key)
}

// run runs the receiver, and completes r. Its context has the values of ctx. It ends with the lease, with the
// receiver's timeout, with an operator's cancel or when the worker stops.
func (e *Executor) run(ctx context.Context, taken waybill.Taken, r result, run Handler) result {
	d := taken.Delivery
	r.receiver, r.delivery, r.lease = e.registry.Receiver(d.Receiver), d, taken.Lease
	if d.Event.Name == "" {
		const missing = "event %d is missing, as after an incomplete copy of the database: restore it and retry"
		r.failure = &failure{Failure: record.Failure{Text: fmt.Sprintf(missing, d.Event.ID), Permanent: true}}
		return r
	}
	if err := r.receiver.Accepts(d.Event); err != nil {
		r.skip(err)
		if r.receiver.MaxEvents > 0 && !r.receiver.Flow.Ordered {
			r.delay = passedDelay
		}
		return r
	}
	if e.deferOnlyAttempt(ctx, &r) {
		return r
	}
	if e.reports.CountKey(ctx, r.receiver, d) == heartbeat.ManyKeyless {
		e.logOf(d).Warn("no event has had a key since this worker started: check Flow.Key, or flow.by in the file")
	}
	if e.config.Hooks.Taken != nil {
		e.hook("Taken", func() { e.config.Hooks.Taken(d, d.ClaimedAt.Sub(d.EnqueuedAt)) })
	}
	r.group = e.gather(&r)
	ctx = hint.ForReceiver(withValues{e.runs, context.WithoutCancel(ctx)}, e.stopping.Done())
	ctx, endSpan := tracing.Run(ctx, r.receiver.Lane, taken)
	ctx, stop := taken.Lease.Context(ctx)
	defer stop()
	// A run ends before its lease anyway, and one without a limit must not see a deadline.
	if timeout := r.receiver.Timeout; timeout != d.Lease && timeout != stored.Forever {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, waybill.ErrTimeout)
		defer cancel()
	}
	ctx, stopWatching := e.cancels.watch(ctx, d, r.group.followers()...)
	defer stopWatching()
	r.stopExtending = e.extend(ctx, taken, r.receiver)
	defer r.stopExtending()

	began := time.Now()
	if r.receiver.RunTx != nil {
		e.callInTransaction(ctx, &r)
	} else {
		if run == nil {
			run = r.receiver.Run
		}
		e.call(store.WithStore(ctx, e.store), &r, run)
	}
	if r.err != nil {
		endSpan(r.err)
		return r
	}
	r.took = time.Since(began)
	if r.abandoned != nil && !e.recordLate(&r) {
		r.failure = failureOf(ctx, errAbandoned)
	}
	var err error
	if r.failure == nil {
		endSpan(nil)
	} else {
		cause := context.Cause(ctx)
		err = r.failure.err
		r.release = errors.Is(cause, waybill.ErrStopping) && !r.uncertain && !r.failure.Cancelled
		if errors.Is(cause, waybill.ErrLeaseLost) && r.receiver.Timeout > d.Lease {
			r.failure.excuse() // the lease was not extended
		}
		e.excuseTimeout(&r, began)
		if r.failure.DeferredAs == store.Snoozed {
			endSpan(nil)
		} else {
			endSpan(r.failure)
		}
	}
	if e.config.Hooks.Ran != nil {
		e.hook("Ran", func() { e.config.Hooks.Ran(d, r.took, err) })
	}
	return r
}

// logOf returns the logger for lines about a run. They have the same ids as those of its receiver.
func (e *Executor) logOf(d *waybill.Delivery) *slog.Logger {
	return waybill.LoggerFrom(d.Context(context.Background(), e.log))
}

func (e *Executor) withMiddleware(receiver Handler) Handler {
	run := protect(receiver)
	for _, middleware := range slices.Backward(e.config.Middleware) {
		run = middleware(run)
	}
	return run
}

// call calls the receiver inside the middlewares and the guard, and sets r.failure.
func (e *Executor) call(ctx context.Context, r *result, receiver Handler) {
	d := r.delivery
	if r.skipIfLate(ctx) {
		return
	}
	e.running.Add(1)
	defer e.running.Add(-1)
	ctx = d.Context(ctx, e.log)
	run := protect(func(ctx context.Context, d *waybill.Delivery) error {
		if r.group != nil {
			return r.group.call(ctx, d, r.receiver.Flow.Ordered, e.withMiddleware, receiver)
		}
		return e.withMiddleware(receiver)(ctx, d)
	})
	before := *d // the receiver may change d at any time, even after it was abandoned
	ended := guard("receiver", func() { r.failure = failureOf(ctx, run(ctx, d)) })
	if err := e.awaitReceiver(ctx, r, before, ended); err != nil {
		r.failure = failureOf(ctx, err)
	}
}
