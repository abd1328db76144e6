package asynq

import (
	"context"

	"github.com/hibiken/asynq"
)

// Asynq 0.25 and earlier remove the headers of a task when they retry, archive or retain it. A relay replaces
// such a copy. If an operator runs the copy with Asynq's tools before that, the task can run one more time.

// isStrippedRetry reports whether Asynq retries a copy that has lost its headers in a server of Asynq 0.25,
// as after a rollback. The copy would run as a plain task, and again when a relay sends it.
// Only the retries of tasks without headers cost a request.
func (o *Outbox) isStrippedRetry(ctx context.Context, task *asynq.Task) bool {
	retried, _ := asynq.GetRetryCount(ctx)
	queue, _ := asynq.GetQueueName(ctx)
	if retried == 0 || len(task.Headers()) > 0 || o.serverOf(queue) == nil {
		return false
	}
	id, _ := asynq.GetTaskID(ctx)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	found, _ := o.redis.queue(queue).IsStripped(ctx, id)
	return found
}
