package executor

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/many"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/storage/tracing"
	"github.com/waybill-go/waybill/store"
)

var errGoexit = errors.New("ended its goroutine with runtime.Goexit: return an error instead")

// guard calls code of the application in its own goroutine, because runtime.Goexit cannot be
// recovered. The channel gets nil when f has returned, and an error if f has ended in another way.
func guard(what string, f func()) <-chan error {
	ended := make(chan error, 1)
	go func() {
		err := errGoexit
		defer func() {
			if value := recover(); value != nil { // printing the first value has panicked too
				err = fmt.Errorf("panic: a value of type %T", value)
			} else if err == errGoexit {
				err = fmt.Errorf("the %s %w", what, err)
			}
			ended <- err
		}()
		defer func() {
			if value := recover(); value != nil {
				err = fmt.Errorf("panic: %v\n%s", value, debug.Stack())
			}
		}()
		f()
		err = nil
	}()
	return ended
}

// hook calls a hook. Its failure does not change the outcome.
func (e *Executor) hook(name string, f func()) {
	if err := <-guard("hook", f); err != nil {
		e.failures.Warn("hook failed", "hook", name, "error", err)
	}
}

// protect returns a panic as an error with its stack, so that middlewares see it.
func protect(run Handler) Handler {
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
		err = run(ctx, d)
		if err != nil {
			_ = err.Error() // a nil pointer as an error panics here, and not in a middleware
		}
		return err
	}
}

// failure is a copy of all that the worker reads from the error of a run. The error's methods are
// code of the application, so they run only inside the guard.
type failure struct {
	record.Failure
	err          error  // for Hooks.Ran
	errorType    string // for the span
	disconnected bool   // it looks like the error of a broken connection
	timedOut     bool   // a deadline has passed: the run's, or one that the receiver has set
	unclear      bool   // see many.Unclear
	excused      bool   // the database is at fault
}

func (f *failure) Error() string     { return f.Text }
func (f *failure) ErrorType() string { return f.errorType }

// failureOf reads an error, and adds why the context of its run has ended. It returns nil for nil.
func failureOf(ctx context.Context, err error) *failure {
	if err == nil {
		return nil
	}
	errorType := tracing.ErrorType(err)
	if cause := context.Cause(ctx); cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w (%w)", err, cause)
	}
	f := &failure{
		Failure:      record.Failure{Text: err.Error(), Permanent: waybill.IsPermanent(err), Cancelled: waybill.IsCancel(err)},
		err:          err,
		errorType:    errorType,
		disconnected: disconnected(err),
		unclear:      many.IsUnclear(err),
	}
	// The text also reveals a deadline that the receiver has wrapped with %v.
	f.timedOut = errors.Is(err, waybill.ErrTimeout) || errors.Is(err, waybill.ErrLeaseLost) ||
		errors.Is(err, context.DeadlineExceeded) || strings.Contains(f.Text, context.DeadlineExceeded.Error())
	var retry interface{ Retry() (time.Duration, bool) }
	if errors.As(err, &retry) {
		wait, deferred := retry.Retry()
		f.Asked = true
		f.Wait = max(0, wait)
		f.Deferred = deferred && wait > 0
	}
	switch {
	case f.Permanent, f.Cancelled:
	case f.Deferred && waybill.IsSnooze(err):
		f.DeferredAs = store.Snoozed
	case !f.Asked && waybill.IsUnavailable(err): // the ack sets the wait
		f.Deferred, f.DeferredAs = true, store.Unavailable
	}
	return f
}

// slowsDown reports whether the receiver has returned waybill.Defer, which also concerns other deliveries.
func (f *failure) slowsDown() bool {
	return f != nil && f.Deferred && f.DeferredAs == "" && !f.Permanent && !f.Cancelled && !f.excused
}

// excuse defers the delivery, so that an outage uses up no attempts. If every run of a delivery
// ends like this, the runs count after the receiver's GiveUpAfter.
func (f *failure) excuse() {
	f.excused = true
	f.Deferred, f.DeferredAs = true, ""
	f.Wait = unableDelay
}
