package executor

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
)

const (
	// growPause gives the runs that have just started the time to connect.
	growPause = 2 * time.Millisecond
	// measureEvery is how soon a burst notices that other clients have opened or closed connections.
	measureEvery = time.Second
	// burstEndsAfter keeps the connections through a short gap in the work.
	burstEndsAfter = 5 * time.Second
)

// followServer keeps c.room at what the database server can spare. It only asks during a burst, which is while the
// runs need more than the store's assured room.
func (c *connections) followServer(ctx context.Context) {
	for {
		select {
		case <-c.needsMore:
		case <-ctx.Done():
			return
		}
		for c.measure(ctx) {
		}
		c.change(func() { c.room, c.isAll = c.offered.Runs, false })
		c.offered.Extra.Release()
	}
}

// measure returns when the next measurement is due, and reports whether the burst goes on.
func (c *connections) measure(ctx context.Context) (goesOn bool) {
	room, isAll := c.offered.Extra.Measure(ctx)
	c.change(func() { c.room, c.isAll = room, isAll })
	if !clock.Sleep(ctx, growPause) {
		return false
	}
	needsMore := c.needsMore
	if isAll {
		needsMore = nil
	}
	select {
	case <-needsMore:
	case <-time.After(measureEvery):
	case <-ctx.Done():
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.used > c.offered.Runs || time.Since(c.burstAt) < burstEndsAfter
}
