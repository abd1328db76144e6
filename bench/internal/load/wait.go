package load

import (
	"context"
	"sync/atomic"
	"time"
)

// countdown waits for a number of events.
type countdown struct {
	left    atomic.Int64
	done    chan struct{}
	endedAt time.Time // valid after wait has returned nil
}

func newCountdown(n int) *countdown {
	c := &countdown{done: make(chan struct{})}
	c.left.Store(int64(n))
	return c
}

func (c *countdown) count() {
	if c.left.Add(-1) == 0 {
		c.endedAt = time.Now()
		close(c.done)
	}
}

func (c *countdown) wait(ctx context.Context) error {
	select {
	case <-c.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func sleep(ctx context.Context, length time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(length):
	}
}
