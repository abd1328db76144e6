package river

import (
	"context"
	"time"
)

// signal ends the wait of one loop. Signals that arrive before the next wait count as one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// wait returns after a signal or the limit. It reports whether ctx has not ended.
func (s signal) wait(ctx context.Context, limit time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-s:
	case <-time.After(limit):
	}
	return ctx.Err() == nil
}

// sleep reports whether ctx has not ended.
func sleep(ctx context.Context, length time.Duration) bool { return signal(nil).wait(ctx, length) }
