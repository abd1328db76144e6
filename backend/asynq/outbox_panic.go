package asynq

import (
	"context"
	"fmt"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
)

// panicError is the panic of a handler, with its place.
type panicError string

// recovered logs the stack of a panic, because Asynq sees only the second panic in deliver.
func recovered(ctx context.Context, value any) error {
	err := panicError(fmt.Sprintf("%v (%s)", value, panicPlace()))
	waybill.LoggerFrom(ctx).Error("handler panicked", "error", err, "stack", string(debug.Stack()))
	return err
}

func (e panicError) Error() string { return "panic: " + string(e) }

// As lets asynq.IsPanicError report the error in IsFailure and RetryDelayFunc.
func (panicError) As(target any) bool { return layout.IsPanicTarget(target) }

// panicPlace returns the line of the panic that is being recovered.
func panicPlace() string {
	var callers [64]uintptr
	depth := runtime.Callers(1, callers[:])
	frames := runtime.CallersFrames(callers[:depth])
	panicking := false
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
