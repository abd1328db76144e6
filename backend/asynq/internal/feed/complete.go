package feed

import (
	"context"
	"sync"
	"time"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
)

// A slot doesn't wait until Redis has deleted the copy of a recorded task, because the task's row decides whether it runs
// again. The next fetch deletes it, which saves each slot a round trip. A plain task has no row, so Asynq deletes it as usual.

// completeAfter is how long a finished copy waits for a fetch. It is short, because the copy's id is still in use.
const completeAfter = 2 * time.Millisecond

// completeSoon reports whether the feed will delete the task. Like Asynq, it doesn't try again after an error, because
// another task may have the id by then.
func (f *feed) completeSoon(queue, id string) bool {
	i := f.queues.index(queue)
	if i < 0 {
		return false
	}
	q := f.queues.all[i]
	waiting := q.completions.add(id)
	if waiting == 1 {
		f.background.Go(func() {
			time.Sleep(completeAfter)
			f.complete(q)
		})
	}
	return waiting > 0
}

func (f *feed) complete(q *queue) {
	ids := q.completions.take()
	if len(ids) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	if err := q.Complete(ctx, ids); err != nil {
		f.log.Warn("finished tasks not removed from Redis, they look active until Asynq's lease expires",
			"queue", q.Name(), "tasks", len(ids), "error", err)
	}
}

// completions collects the finished copies of a queue.
type completions struct {
	mu       sync.Mutex
	isCopy   map[string]bool // by the ids of started tasks
	finished []string
}

// started remembers the kind of a task. Only a success removes its entry, so the map is replaced when it has grown. Asynq
// then deletes the running tasks itself.
func (c *completions) started(task layout.FedTask, slots int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isCopy == nil || len(c.isCopy) > 10*slots {
		c.isCopy = map[string]bool{}
	}
	c.isCopy[task.ID] = task.HasRow
}

// add returns how many copies are now waiting, or 0 if the task isn't known to be one.
func (c *completions) add(id string) (waiting int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	isCopy := c.isCopy[id]
	delete(c.isCopy, id)
	if !isCopy {
		return 0
	}
	c.finished = append(c.finished, id)
	return len(c.finished)
}

func (c *completions) take() (ids []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ids, c.finished = c.finished, nil
	return ids
}
