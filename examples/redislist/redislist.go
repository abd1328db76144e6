// Package redislist is a complete adapter for a plain Redis list. Copy it to write an
// adapter for your own queue.
//
// A crashed worker loses its messages. This delays the deliveries, but loses none, because a
// relay enqueues the rows again when their leases have expired.
package redislist

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
)

// Queue implements backend.TaskBackend.
type Queue struct{ Redis redis.UniversalClient }

var _ backend.TaskBackend = Queue{}

// Enqueue adds the messages in one command, so the list gets all of them or none.
func (q Queue) Enqueue(ctx context.Context, queue string, messages []waybill.Message) error {
	bodies := make([]any, len(messages))
	for i, message := range messages {
		body, err := json.Marshal(message)
		if err != nil {
			return err
		}
		bodies[i] = body
	}
	return q.Redis.LPush(ctx, queue, bodies...).Err()
}

// Consume takes a message only when a slot is free, so that other workers get the rest.
func (q Queue) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	var running sync.WaitGroup
	var next sync.Mutex // so that only one connection waits for messages
	for range slots {
		running.Go(func() {
			for ctx.Err() == nil {
				next.Lock()
				message, err := q.pop(ctx, queue)
				next.Unlock()
				switch {
				case err == nil:
					_ = handle(ctx, message) // after an error, a relay enqueues the row again
				case !errors.Is(err, redis.Nil) && ctx.Err() == nil:
					slog.Warn("reading from Redis failed", "queue", queue, "error", err)
					time.Sleep(100 * time.Millisecond)
				}
			}
		})
	}
	running.Wait()
	return nil
}

// pop returns the oldest message, or redis.Nil if the list is empty for a second.
func (q Queue) pop(ctx context.Context, queue string) (message waybill.Message, err error) {
	popped, err := q.Redis.BRPop(ctx, time.Second, queue).Result()
	if err != nil {
		return message, err
	}
	err = json.Unmarshal([]byte(popped[1]), &message)
	return message, err
}
