package asynq

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
)

const cleanInterval = time.Minute

// clean deletes the messages of crashed workers. Relays enqueue their rows again.
func (g *group) clean(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	now := time.Now()
	for _, c := range g.consumers() {
		if now.Sub(c.cleanedAt) < cleanInterval || ctx.Err() != nil {
			continue
		}
		queue := layout.NewQueue(g.client, c.queue)
		if c.cleanedAt.IsZero() {
			c.logCleaned(queue.DeleteArchivedMessages(ctx, now))
		}
		c.logCleaned(queue.DeleteAbandoned(ctx, now))
		c.cleanedAt = now
	}
}

func (c *consumer) logCleaned(tasks int, err error) {
	if err != nil {
		c.log.Debug("deleting tasks of crashed workers failed", "error", err)
	} else if tasks > 0 {
		c.log.Info("deleted tasks of crashed workers", "tasks", tasks)
	}
}
