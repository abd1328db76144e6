package river

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

// fetchCooldown is the time between two fetches. Each fetches at most one job per free
// slot, so it limits the rate to slots / fetchCooldown.
const fetchCooldown = 10 * time.Millisecond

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
	defer context.AfterFunc(ctx, func() { sleep(fetching, c.backend.closeTimeout); cancel() })()
	for ctx.Err() == nil {
		next := time.Now().Add(fetchCooldown)
		jobs, err := c.fetch(fetching, cap(c.running)-len(c.running))
		c.shared.warn(ctx, fetchFailed, err, "queue", c.queue)
		for _, j := range jobs {
			c.running <- struct{}{}
			handlers.Go(func() {
				defer c.due.send()
				defer func() { <-c.running }()
				c.report(c.run(ctx, j))
			})
		}
		select {
		case <-ctx.Done():
		case <-c.due:
			sleep(ctx, time.Until(next))
		}
	}
}

// fetch marks the next jobs as running, in River's order. A paused queue has none.
func (c *consumer) fetch(ctx context.Context, limit int) ([]job, error) {
	if limit == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	rows, err := c.shared.pool.Query(ctx, fmt.Sprintf(`
UPDATE %[1]s SET state = 'running', attempt = attempt + 1, attempted_at = now(), attempted_by = ARRAY[$4::text]
WHERE id = ANY (ARRAY(
    SELECT id FROM %[1]s
    WHERE state = 'available' AND queue = $1 AND scheduled_at <= now()
      AND kind IS NOT DISTINCT FROM $2 -- with =, the plan can read all finished jobs through the index of kinds
      AND NOT EXISTS (SELECT FROM %[2]s WHERE name = $1 AND paused_at IS NOT NULL)
    ORDER BY priority, scheduled_at, id LIMIT $3 FOR UPDATE SKIP LOCKED))
RETURNING id, args`, c.backend.table("river_job"), c.backend.table("river_queue")), c.queue, kind, limit, processName())
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[job])
}

// processName is the worker of a job in River's tools.
var processName = sync.OnceValue(func() string {
	host, _ := os.Hostname()
	return fmt.Sprintf("waybill@%s:%d", host, os.Getpid())
})
