package asynq

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
)

// Depth reads Asynq's keys itself, because Asynq's Inspector fails if one key is missing.
// It returns an error if Ready is unknown. Other unknown values are nil, for example if the
// Redis user lacks a permission.
//
// Running includes the messages of a crashed worker for up to 2 minutes. After a FLUSHALL it
// lacks the running messages. Oldest compares the clocks of the relay and of this process.
func (b *Backend) Depth(ctx context.Context, queue string) (backend.Depth, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	q := b.queue(queue)
	ready, err := q.Count(ctx, layout.Pending)
	if err != nil {
		return backend.Depth{}, fmt.Errorf("asynq: read the depth of queue %s: %w", queue, err)
	}
	depth := backend.Depth{Ready: &ready}
	if running, err := q.Count(ctx, layout.Active); err == nil {
		depth.Running = &running
	}
	if ready == 0 {
		depth.Oldest = new(time.Duration(0))
		return depth, nil
	}
	next, err := q.Next(ctx)
	if err != nil {
		return depth, nil
	}
	if since, err := q.PendingSince(ctx, next); err == nil {
		depth.Oldest = new(max(0, time.Since(since)))
	}
	depth.Foreign, _ = q.IsForeign(ctx, next)
	return depth, nil
}
