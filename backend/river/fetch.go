package river

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/engine/clock"
)

const (
	// fetchCooldown is the time between two fetches that can find only few jobs.
	fetchCooldown = 10 * time.Millisecond
	// gatherTime is how long a free slot waits for others, because jobs of one batch often end together.
	gatherTime = time.Millisecond
)

const fetchFailed = "fetching jobs from river failed, trying again"

// job is a row of river_job that this worker has fetched.
type job struct {
	ID   int64
	Args []byte
}

// fetchAndRun fills the free slots until ctx ends. Then it waits for the running jobs.
func (c *consumer) fetchAndRun(ctx context.Context) {
	var handlers sync.WaitGroup
	defer handlers.Wait()
	// A stop waits for the last fetch, because its jobs would stay running without a worker.
	fetching, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	forget := context.AfterFunc(ctx, func() {
		clock.Sleep(fetching, c.backend.closeTimeout)
		cancel()
	})
	defer forget()
	for ctx.Err() == nil {
		next := time.Now().Add(fetchCooldown)
		limit := c.freeSlots()
		jobs, err := c.fetch(fetching, limit)
		c.shared.warn(ctx, fetchFailed, err, "queue", c.queue)
		for _, j := range jobs {
			c.running <- struct{}{}
			handlers.Go(func() {
				defer c.freed.Send()
				defer func() { <-c.running }()
				c.report(c.run(ctx, j))
			})
		}
		c.awaitFetch(ctx, next, len(jobs) == limit)
	}
}

func (c *consumer) freeSlots() int { return cap(c.running) - len(c.running) }

// awaitFetch waits for a notification or the end of a job, and then until next. It returns earlier
// if jobs are due and most slots are free, because waiting would hardly make the batch larger.
func (c *consumer) awaitFetch(ctx context.Context, next time.Time, due bool) {
	var cooldown <-chan time.Time
	mostAreFree := func() bool { return 4*c.freeSlots() >= 3*cap(c.running) }
	for !due || !mostAreFree() {
		select {
		case <-ctx.Done():
			return
		case <-cooldown:
			return
		case <-c.due:
			due = true
		case <-c.freed: // behind a pooler, new jobs have no notifications
		}
		if cooldown == nil {
			cooldown = time.After(max(time.Until(next), gatherTime))
		}
	}
}

// fetch marks the next jobs as running, in River's order. A paused queue has none. A crash of the
// database can undo a fetch. That only repeats messages, because the take decides what runs.
func (c *consumer) fetch(ctx context.Context, limit int) ([]job, error) {
	if limit == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return query(ctx, c.shared.pool, byIndexNoFlush, pgx.RowToStructByPos[job], fmt.Sprintf(`
UPDATE %[1]s SET state = 'running', attempt = attempt + 1, attempted_at = now(), attempted_by = ARRAY[$4::text]
WHERE id = ANY (ARRAY(
    SELECT id FROM %[1]s
    WHERE state = 'available' AND queue = $1 AND scheduled_at <= now()
      AND kind IS NOT DISTINCT FROM $2 -- with =, the plan can read all finished jobs through the index of kinds
      AND NOT EXISTS (SELECT FROM %[2]s WHERE name = $1 AND paused_at IS NOT NULL)
    ORDER BY priority, scheduled_at, id LIMIT $3 FOR UPDATE SKIP LOCKED))
RETURNING id, args`, c.backend.table("river_job"), c.backend.table("river_queue")),
		c.queue, kind, limit, processName())
}

// processName is the worker of a job in River's tools.
var processName = sync.OnceValue(func() string {
	host, _ := os.Hostname()
	return fmt.Sprintf("waybill@%s:%d", host, os.Getpid())
})
