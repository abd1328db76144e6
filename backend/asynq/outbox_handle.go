package asynq

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// Handler returns the handler for the team's server. It runs recorded tasks through next, and
// passes all other tasks on to next, also those with copied headers. The Handlers of several
// stores can wrap each other.
//
// Wrap the mux instead of mounting the handler in it. Asynq runs the middleware of a mux for
// every task, so a mounted handler would run it twice.
//
// Next gets the task as it was enqueued. asynq.GetTaskID, GetRetryCount, GetMaxRetry and
// GetQueueName describe it, and its ResultWriter works.
func (o *Outbox) Handler(next asynq.Handler) asynq.Handler {
	o.wrap.Do(func() {
		o.countHandler()
		close(o.wrapped)
	})
	return asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		if a, ok := arrivalOf(ctx, task); ok && !o.nested(ctx, task) {
			switch own, err := o.owns(ctx, a); {
			case err != nil:
				return err
			case own:
				return o.deliver(ctx, task, a, next)
			}
		}
		return next.ProcessTask(ctx, task)
	})
}

// nested reports whether an outer Handler has taken the row. A middleware between the two can
// replace the context or the task.
func (o *Outbox) nested(ctx context.Context, task *asynq.Task) bool {
	_, running := o.running.Load(task)
	return running || ctx.Value(callKey{}) != nil
}

// deliver takes the row of a task, runs next and records the outcome.
func (o *Outbox) deliver(ctx context.Context, task *asynq.Task, a arrival, next asynq.Handler) error {
	o.running.Store(task, true)
	defer o.running.Delete(task)
	c := &call{outbox: o, ctx: ctx, task: task, next: next}
	err := o.worker.Deliver(context.WithValue(ctx, callKey{}, c), a.message)
	switch {
	case !c.ran && o.enqueuedAgain(ctx, a):
		return next.ProcessTask(ctx, task)
	case err != nil:
		return o.undelivered(a.message, err)
	case c.panicked != "":
		panic(c.panicked) // so that asynq.IsPanicError reports it
	case !c.ran:
		o.runNow(a.message)
	}
	// Asynq counts an error, shows it and calls the ErrorHandler. Its own retry brings a
	// message with an old claim.
	return c.err
}

const storeTimeout = 5 * time.Second

// undelivered handles a task that arrived when Run had ended or had not begun.
func (o *Outbox) undelivered(message waybill.Message, cause error) error {
	if o.ended.Load() {
		ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
		defer cancel()
		if _, err := o.store.Release(ctx, []waybill.Message{message}, 0); err == nil {
			return nil // another process runs it
		}
	}
	return fmt.Errorf("asynq: the task is owed and will be sent again: call Outbox.Run beside the server: %w", cause)
}

// runNow ends the backoff of a task whose message came early, because Asynq's retry was due or
// an operator asked for it in Asynq's tools. It changes nothing about a task that is running or
// has ended.
func (o *Outbox) runNow(message waybill.Message) {
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	if _, err := o.store.Retry(ctx, store.Filter{IDs: []int64{message.DeliveryID}, Status: waybill.Pending}); err != nil {
		o.log.Warn("the task waits for its next attempt", "delivery_id", message.DeliveryID, "error", err)
	}
}

// call is a recorded task in the team's server.
type call struct {
	outbox *Outbox
	ctx    context.Context // ends when Asynq gives up the task
	task   *asynq.Task
	next   asynq.Handler

	ran      bool
	err      error // of next
	panicked string
}

type callKey struct{}

var errGivenUp = errors.New("the task was cancelled in Asynq, or its server stops")

// runCall is the receiver of recorded tasks.
func runCall(ctx context.Context, d *waybill.Delivery) error {
	c, ok := ctx.Value(callKey{}).(*call)
	if !ok {
		return errors.New("asynq: only Outbox.Handler can run this task")
	}
	r, err := recordedIn(d.Event)
	if err != nil {
		return waybill.Permanent(err)
	}
	c.ran = true
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if end := r.end(); !end.IsZero() {
		var stop context.CancelFunc
		ctx, stop = context.WithDeadline(ctx, end)
		defer stop()
	}
	defer context.AfterFunc(c.ctx, func() { c.giveUp(cancel) })()
	if ctx.Err() == nil { // as in Asynq, a task does not run after its Deadline
		err = c.process(ctx)
	} else {
		err = context.Cause(ctx)
	}
	if errors.Is(context.Cause(ctx), waybill.ErrStopping) {
		return err // the row is released, and Asynq has nothing to report
	}
	c.err = err
	return c.outcome(d, err)
}

// process returns a panic as an error, and keeps it for Asynq.
func (c *call) process(ctx context.Context) (err error) {
	defer func() {
		if value := recover(); value != nil {
			c.panicked = fmt.Sprintf("%v (%s)", value, panicPlace())
			err = fmt.Errorf("panic: %s", c.panicked)
		}
	}()
	return c.next.ProcessTask(ctx, c.task)
}

// panicPlace returns the line of the panic that is being recovered.
func panicPlace() string {
	var callers [64]uintptr
	frames, panicking := runtime.CallersFrames(callers[:runtime.Callers(1, callers[:])]), false
	for {
		frame, more := frames.Next()
		inRuntime := strings.HasPrefix(frame.Function, "runtime.")
		if panicking && !inRuntime {
			return fmt.Sprintf("%s:%d", filepath.Base(frame.File), frame.Line)
		}
		panicking = panicking || frame.Function == "runtime.gopanic"
		if !more {
			return "unknown place"
		}
	}
}

// end returns when a run that begins now ends by the task's Timeout and Deadline, or zero.
func (r *recorded) end() time.Time {
	timeout := time.Now().Add(r.Timeout)
	if r.Timeout > 0 && (r.Deadline.IsZero() || timeout.Before(r.Deadline)) {
		return timeout
	}
	return r.Deadline
}

// giveUp cancels the run when an operator has cancelled the task or the server stops. Asynq also
// gives up a task after 30 s without Redis. Then the run goes on, because only the row counts.
func (c *call) giveUp(cancel context.CancelCauseFunc) {
	ctx, stop := context.WithTimeout(context.Background(), requestTimeout)
	defer stop()
	if c.outbox.redis.redis.Ping(ctx).Err() == nil {
		cancel(errGivenUp)
	}
}

// outcome turns the error of a handler into what the row records.
func (c *call) outcome(d *waybill.Delivery, err error) error {
	if err = settling(d, err); err == nil || waybill.IsPermanent(err) {
		return err
	}
	server := c.outbox.server
	return &retryError{
		error: err, wait: server.RetryDelayFunc(d.Attempt-1, err, c.task),
		free: !server.IsFailure(err),
	}
}

// retryError asks for the next attempt after wait. A free attempt does not count.
type retryError struct {
	error
	wait time.Duration
	free bool
}

func (e *retryError) Unwrap() error                { return e.error }
func (e *retryError) Retry() (time.Duration, bool) { return max(e.wait, time.Millisecond), e.free }
