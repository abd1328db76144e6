package execreceiver

import (
	"context"
	"os"
	"time"

	"github.com/waybill-go/waybill/internal/port/hint"
)

// A supervisor can send its signal to the worker and to the program, in any order. So after a
// failure, the worker's stop gets this time to begin.
const (
	stopWaitAfterSignal = time.Second
	stopWaitAfterExit   = 20 * time.Millisecond // short, because each usual failure keeps its slot for this time
)

// failedInStop reports whether the worker stops.
func failedInStop(ctx context.Context, state *os.ProcessState) bool {
	stopping := hint.From(ctx).Stopping
	if stopping == nil {
		return false
	}
	wait := stopWaitAfterExit
	const shellSIGINT, shellSIGTERM = 128 + 2, 128 + 15 // the exit codes of a shell after these signals
	if code := state.ExitCode(); code < 0 || code == shellSIGINT || code == shellSIGTERM {
		wait = stopWaitAfterSignal
	}
	select {
	case <-stopping:
	case <-ctx.Done():
	case <-time.After(wait):
	}
	select { // several cases above can be ready
	case <-stopping:
		return true
	default:
		return false
	}
}
