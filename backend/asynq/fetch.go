package asynq

import (
	"context"
	"log/slog"
	"slices"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
)

// fetcher sends the requests of one consumer, one at a time.
type fetcher struct {
	queue *layout.Fetcher
	log   *slog.Logger

	completed, released []string // ids for the next request
}

// fetch returns up to n messages, and whether tasks are left in the queue. After an error, the
// next call returns the messages of the failed one. A stop does not cancel the request.
func (f *fetcher) fetch(n int) (tasks []*layout.Task, left bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	fetched, err := f.queue.Fetch(ctx, layout.Request{Completed: f.completed, Released: f.released, Wanted: n})
	if err != nil {
		f.log.Warn("fetching messages failed", "error", err)
		return nil, false, err
	}
	f.completed, f.released = nil, nil
	if fetched.Skipped != "" {
		f.log.Warn("foreign messages stay in the lane's queue: give the lane its own queue", "task_id", fetched.Skipped)
	}
	return fetched.Tasks, fetched.Left, nil
}

// release makes the next request return the tasks to the head of the queue, in their order.
func (f *fetcher) release(tasks []*layout.Task) {
	for _, task := range slices.Backward(tasks) {
		f.released = append(f.released, task.ID)
	}
}

// flush completes and releases tasks during a stop. It does not retry, because the rows have leases.
func (f *fetcher) flush() {
	for len(f.completed)+len(f.released) > 0 {
		tasks, _, err := f.fetch(0)
		if err != nil {
			f.completed, f.released = nil, nil
		}
		f.release(tasks)
	}
}
