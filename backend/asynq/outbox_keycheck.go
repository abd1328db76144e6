package asynq

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
)

const (
	keyPatience = 500 * time.Millisecond // how long a transaction waits for Redis
	keyRest     = time.Second            // how long Redis is not asked after an error
)

// keyCheck looks for keys in Redis. Without an answer they count as free, because an outage of
// Redis must not stop transactions.
//
// A deadline on the request is not enough, because a borrowed client can ignore it. So the request runs in its
// own goroutine, and the transaction goes on after patience. No further request starts while one is overdue.
// So a silent Redis delays only the first transactions.
type keyCheck struct {
	redis    *Backend
	patience time.Duration

	overdue  atomic.Int64 // requests that have taken longer than patience, and go on
	failedAt atomic.Int64 // in Unix nanoseconds
}

// holders returns the tasks with the keys of r. A nil keyCheck finds none.
func (k *keyCheck) holders(ctx context.Context, queue string, r *recorded) (found layout.Holders) {
	if k == nil || k.overdue.Load() > 0 || time.Since(time.Unix(0, k.failedAt.Load())).Abs() < keyRest {
		return found
	}
	answer := make(chan layout.Holders, 2)
	late := time.AfterFunc(k.patience, func() {
		k.overdue.Add(1)
		answer <- layout.Holders{}
	})
	go func() {
		answer <- k.ask(queue, r)
		if !late.Stop() {
			k.overdue.Add(-1)
		}
	}()
	var halfTime <-chan time.Time // the database needs the rest
	if end, ok := ctx.Deadline(); ok {
		halfTime = time.After(time.Until(end) / 2)
	}
	select {
	case found = <-answer:
	case <-halfTime:
	case <-ctx.Done():
	}
	return found
}

func (k *keyCheck) ask(queue string, r *recorded) layout.Holders {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	found, err := k.redis.queue(queue).Holders(ctx, r.ID, r.Lock)
	if err != nil {
		failedBefore := time.Unix(0, k.failedAt.Swap(time.Now().UnixNano()))
		if time.Since(failedBefore) > time.Minute {
			k.redis.log.Warn("TaskID and Unique are checked only in the database, because Redis does not answer",
				"error", err)
		}
		return layout.Holders{}
	}
	return found
}
