package asynq

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/backend"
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
	ready, err := b.redis.LLen(ctx, key(queue, "pending")).Result()
	if err != nil {
		return backend.Depth{}, fmt.Errorf("asynq: read the depth of queue %s: %w", queue, err)
	}
	depth := backend.Depth{Ready: new(int(ready)), Oldest: new(time.Duration(0))}
	if running, err := b.redis.LLen(ctx, key(queue, "active")).Result(); err == nil {
		depth.Running = new(int(running))
	}
	if ready > 0 {
		depth.Oldest = nil
		if id, err := b.redis.LIndex(ctx, key(queue, "pending"), -1).Result(); err == nil {
			next := key(queue, "t:"+id)
			depth.Oldest = b.waited(ctx, next)
			depth.Foreign, _ = isForeignScript.Run(ctx, b.redis, []string{next}).Bool()
		}
	}
	return depth, nil
}

// waited returns the time that a task has waited. It is unknown for a message that
// a stopped worker returned to the queue.
func (b *Backend) waited(ctx context.Context, taskKey string) *time.Duration {
	since, err := b.redis.HGet(ctx, taskKey, "pending_since").Int64()
	if err != nil {
		return nil
	}
	return new(max(0, time.Since(time.Unix(0, since))))
}

// key returns the name of one of Asynq's keys for a queue. The braces keep all keys of a
// queue on one node of a Redis cluster.
func key(queue, name string) string { return "asynq:{" + queue + "}:" + name }
