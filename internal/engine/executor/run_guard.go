package executor

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/text/secrets"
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
		e.failures.Warn("hook failed", "hook", name, "error", secrets.HideURLsIn(err))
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
