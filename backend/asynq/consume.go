package asynq

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/quiet"
)

// Consume runs Asynq servers until ctx ends. It reports every message to Asynq as a
// success, even after an error of handle, because Asynq would archive failed messages. A
// relay enqueues the row again when its lease has expired. Tasks of other types stay in the queue.
func (b *Backend) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	b.consuming.Add(1)
	defer b.consuming.Add(-1)
	c := &consumer{handle: handle, slots: make(chan struct{}, slots), log: b.log.With("queue", queue)}
	servers := b.start(ctx, queue, c)
	b.deleteArchived(queue) // once is enough, because each crash is followed by a start
	<-ctx.Done()

	// This order loses no message: stop fetching, wait for the handlers, and then return the
	// other fetched messages to the queue.
	each(servers, (*asynq.Server).Stop)
	for range slots {
		c.slots <- struct{}{}
	}
	each(servers, (*asynq.Server).Shutdown)
	return nil
}

// returnTime is the time in which Asynq notices that a handler has returned.
const returnTime = 500 * time.Millisecond

// start starts servers that share the consumer's slots.
func (b *Backend) start(ctx context.Context, queue string, c *consumer) []*asynq.Server {
	slots := cap(c.slots)
	servers := make([]*asynq.Server, serversFor(slots))
	logger := logAdapter{quiet.Logger(c.log)}
	for i := range servers {
		share := (slots + i) / len(servers) // the shares add up to slots
		client := &ownTasksClient{UniversalClient: &serverClient{b.redis, ctx.Done()}, log: logger.log}
		servers[i] = asynq.NewServerFromRedisClient(client, asynq.Config{
			Concurrency:       share,
			Queues:            map[string]int{queue: 1},
			TaskCheckInterval: b.checkInterval,
			ShutdownTimeout:   returnTime,
			// Rare checks are enough, because no task is ever scheduled or kept.
			DelayedTaskCheckInterval: time.Minute,
			JanitorInterval:          time.Hour,
			Logger:                   logger,
			LogLevel:                 asynq.WarnLevel,
		})
		// Start returns an error only if it is called twice.
		_ = servers[i].Start(asynq.HandlerFunc(func(taskCtx context.Context, task *asynq.Task) error {
			if task.Type() != taskType && task.Type() != format1Type {
				// Asynq has fetched it in an unknown way, and keeps it after an error
				logger.log.Warn(foreignWarning, "task_type", task.Type(), "error", errCapture)
				return errCapture
			}
			c.process(ctx, taskCtx, task)
			return nil
		}))
	}
	return servers
}

// serversFor returns the number of servers that share the slots. Several are faster, because
// each server fetches only one message per round trip.
func serversFor(slots int) int { return min(slots, max(2, slots/25), 8) }

// consumer is one call of Consume.
type consumer struct {
	handle backend.Handler
	// slots limits the handlers. Asynq's own limit is not enough, because after 30 s without
	// Redis it starts another handler while the first one still runs.
	slots chan struct{}
	log   *slog.Logger
}

// process handles one task with the context of Consume. The context of the task would end
// the run during an outage of Redis.
func (c *consumer) process(ctx, taskCtx context.Context, task *asynq.Task) {
	var message waybill.Message
	if err := json.Unmarshal(task.Payload(), &message); err != nil {
		id, _ := asynq.GetTaskID(taskCtx)
		c.log.Warn("dropped a task that is not a message", "task_id", id, "task_type", task.Type(), "bytes", len(task.Payload()), "error", err)
		return
	}
	select {
	case c.slots <- struct{}{}:
		if ctx.Err() == nil {
			defer func() { <-c.slots }()
			_ = c.handle(ctx, message)
			return
		}
		<-c.slots
	case <-ctx.Done():
	}
	<-taskCtx.Done() // Shutdown puts the task back into the queue and ends this context
}

// deleteArchived deletes the messages of crashed workers, which Asynq archives. It fails to archive
// more tasks if the archive has thousands of old ones.
func (b *Backend) deleteArchived(queue string) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	n, err := deleteArchivedScript.Run(ctx, b.redis, []string{key(queue, "archived")}, key(queue, "t:")).Int()
	if err != nil {
		b.log.Debug("deleting archived tasks failed", "queue", queue, "error", err)
	} else if n > 0 {
		b.log.Info("deleted archived tasks of crashed workers", "queue", queue, "tasks", n)
	}
}

// each calls f for all servers in parallel, because each may wait for Redis.
func each(servers []*asynq.Server, f func(*asynq.Server)) {
	var running sync.WaitGroup
	for _, server := range servers {
		running.Go(func() { f(server) })
	}
	running.Wait()
}
