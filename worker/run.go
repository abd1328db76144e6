package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/tracing"
	"github.com/waybill-go/waybill/store"
)

// result is how a run ended.
type result struct {
	receiver *waybill.Receiver
	delivery *waybill.Delivery
	took     time.Duration
	err      error

	committed bool          // a transactional receiver has recorded its success itself
	uncertain bool          // the transaction failed when it committed: the success may be recorded
	lost      bool          // a transactional receiver found its claim lost
	release   bool          // the run was no attempt: the row is released
	delay     time.Duration // of the release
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

// run runs the receiver. Its context has the values of ctx. It ends with the lease, with the
// receiver's timeout or when the worker stops.
func (w *Worker) run(ctx context.Context, taken waybill.Taken) result {
	d := taken.Delivery
	r := result{receiver: w.registry.Receiver(d.Receiver), delivery: d}
	if d.Event.Name == "" {
		r.err = waybill.Permanent(fmt.Errorf("event %d is missing, as after an incomplete copy of the database: restore it and retry", d.Event.ID))
		return r
	}
	if err := r.receiver.Accepts(d.Event); err != nil {
		r.err, r.release, r.delay = err, true, unableDelay
		return r
	}
	if d.LostRuns >= store.AloneAfter {
		w.logOf(d).Warn("delivery runs alone, because its last runs ended without an outcome", "lost_runs", d.LostRuns)
	}
	if w.config.Hooks.Taken != nil {
		w.config.Hooks.Taken(d, d.ClaimedAt.Sub(d.EnqueuedAt))
	}
	ctx, endSpan := tracing.Run(withValues{w.runs, context.WithoutCancel(ctx)}, r.receiver.Lane, taken)
	ctx, stop := taken.Lease.Context(ctx)
	defer stop()
	if timeout := r.receiver.Timeout; timeout != d.Lease { // a run ends before its lease anyway
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, waybill.ErrTimeout)
		defer cancel()
	}
	if r.receiver.Timeout > d.Lease {
		defer w.extend(ctx, taken)()
	}

	began := time.Now()
	if r.receiver.RunTx != nil {
		w.callInTransaction(ctx, &r)
	} else {
		r.err = w.call(store.WithStore(ctx, w.store), d, r.receiver.Run)
	}
	r.took = time.Since(began)
	if cause := context.Cause(ctx); r.err != nil && cause != nil {
		r.release = r.release || errors.Is(cause, waybill.ErrStopping) && !r.uncertain
		if !errors.Is(r.err, cause) {
			r.err = fmt.Errorf("%w (%w)", r.err, cause)
		}
		if errors.Is(cause, waybill.ErrLeaseLost) && r.receiver.Timeout > d.Lease {
			r.err = databaseError{r.err} // the receiver had time left, but the lease was not extended
		}
	}
	endSpan(r.err)
	if w.config.Hooks.Ran != nil {
		w.config.Hooks.Ran(d, r.took, r.err)
	}
	return r
}

// logOf returns the logger for lines about a run. They have the same ids as those of its receiver.
func (w *Worker) logOf(d *waybill.Delivery) *slog.Logger {
	return waybill.LoggerFrom(d.Context(context.Background(), w.log))
}

// extend keeps the lease of a run until the returned function is called.
func (w *Worker) extend(ctx context.Context, taken waybill.Taken) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var keeping sync.WaitGroup
	keeping.Go(func() {
		taken.Lease.Keep(ctx, w.store, func(err error) {
			if w.config.Hooks.Extended != nil {
				w.config.Hooks.Extended(taken.Delivery, err)
			}
			if err != nil {
				w.logOf(taken.Delivery).Warn("lease not extended", "error", err)
			}
		})
	})
	return func() {
		cancel()
		keeping.Wait()
	}
}

// callInTransaction runs the receiver in the transaction that records its success.
func (w *Worker) callInTransaction(ctx context.Context, r *result) {
	var failure error // of the receiver
	r.err = w.store.Transaction(ctx, r.receiver.TxType, func(ctx context.Context, tx any, in store.Store) error {
		failure = w.call(store.WithStore(ctx, in), r.delivery, func(ctx context.Context, d *waybill.Delivery) error {
			return r.receiver.RunTx(ctx, tx, d)
		})
		if failure != nil {
			return failure
		}
		err := ackInTransaction(ctx, in, success(r.delivery))
		r.lost = errors.Is(err, waybill.ErrLeaseLost)
		r.uncertain = err == nil // until the commit has answered
		return err
	})
	r.committed = r.err == nil
	if r.err != nil && failure == nil && !refusesData(r.err) {
		r.err = databaseError{r.err}
	}
}

// ackInTransaction records the success of a receiver that returned nil, even if ctx has
// ended since. It waits out a short lock, such as that of the lease's extension.
func ackInTransaction(ctx context.Context, in store.Store, ack store.Ack) error {
	ctx = context.WithoutCancel(ctx)
	for try := 1; ; try++ {
		results, err := in.Ack(ctx, []store.Ack{ack})
		switch {
		case err != nil:
			return err
		case results[0] == store.Lost:
			return waybill.ErrLeaseLost
		case results[0] == store.Recorded:
			return nil
		case try == 5:
			return errors.New("record the success: another session locks the delivery")
		}
		pause(ctx, try)
	}
}

// databaseError is the error of a run that the database ended without a fault of the receiver.
// It defers the delivery, so that an outage uses up no attempts. If every run of a delivery
// ends like this, the runs count after the receiver's GiveUpAfter.
type databaseError struct{ error }

func (e databaseError) Unwrap() error                            { return e.error }
func (databaseError) Retry() (wait time.Duration, deferred bool) { return unableDelay, true }

// refusesData reports whether the database refuses what the receiver wrote: a value, a
// constraint, a trigger, or a transaction in which a statement had failed.
func refusesData(err error) bool {
	var answer interface {
		error
		SQLState() string
	}
	if !errors.As(err, &answer) {
		return false
	}
	code := answer.SQLState()
	return code == "25P02" || strings.HasPrefix(code, "22") || strings.HasPrefix(code, "23") || strings.HasPrefix(code, "P0")
}

type handler = func(context.Context, *waybill.Delivery) error

// lateAfter is when a receiver that ignores the end of its context is logged.
const lateAfter = 1500 * time.Millisecond

// call calls the receiver inside the middlewares. They have a goroutine of their own,
// because runtime.Goexit, as FailNow of a testing.T calls it, would end the slot.
func (w *Worker) call(ctx context.Context, d *waybill.Delivery, receiver handler) error {
	w.running.Add(1)
	defer w.running.Add(-1)
	ctx = d.Context(ctx, w.log)
	outcome := make(chan error, 1)
	go func() {
		err := errors.New("the receiver ended its goroutine with runtime.Goexit: return an error instead")
		defer func() { outcome <- err }()
		err = protect(func(ctx context.Context, d *waybill.Delivery) error {
			run := protect(receiver)
			for _, middleware := range slices.Backward(w.config.Middleware) {
				run = middleware(run)
			}
			return run(ctx, d)
		})(ctx, d)
	}()
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
	}
	late := time.AfterFunc(lateAfter, func() {
		w.logOf(d).Warn("receiver goes on after its context has ended, and keeps its slot", "error", context.Cause(ctx))
	})
	defer late.Stop()
	return <-outcome
}

// protect returns a panic as an error with its stack.
func protect(run handler) handler {
	return func(ctx context.Context, d *waybill.Delivery) (err error) {
		defer func() {
			if value := recover(); value != nil {
				format := "panic: %v\n%s"
				if _, ok := value.(error); ok {
					format = "panic: %w\n%s"
				}
				err = fmt.Errorf(format, value, debug.Stack())
			}
		}()
		if err = run(ctx, d); err != nil {
			_ = err.Error() // a nil pointer as an error panics here, and not in the worker
		}
		return err
	}
}
