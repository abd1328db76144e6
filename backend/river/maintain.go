package river

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	maintainInterval = 30 * time.Second
	cleanSize        = 10_000 // jobs in one statement
)

// The worker of a stuck job was probably killed. A receiver that still runs is not affected.
const discardStuckSQL = `
UPDATE %[1]s SET state = 'discarded', finalized_at = now(), errors = array_append(errors,
    jsonb_build_object('at', now(), 'attempt', attempt, 'error', 'no outcome after an hour', 'trace', ''))
WHERE id = ANY (ARRAY(
    SELECT id FROM %[1]s WHERE kind = $1 AND state = 'running' AND attempted_at < now() - interval '1 hour'
    LIMIT $2 FOR UPDATE SKIP LOCKED))`

const deleteFinishedSQL = `
DELETE FROM %[1]s WHERE id = ANY (ARRAY(
    SELECT id FROM %[1]s WHERE kind = $1 AND (
        state = 'completed' AND finalized_at < now() - interval '5 minutes' OR
        state IN ('cancelled', 'discarded') AND finalized_at < now() - interval '24 hours')
    LIMIT $2 FOR UPDATE SKIP LOCKED))`

// maintain cleans up Waybill's jobs until ctx ends, because River may have no leader that does it.
func (c *consumer) maintain(ctx context.Context) {
	for ctx.Err() == nil {
		round, cancel := context.WithTimeout(ctx, requestTimeout)
		err := errors.Join(c.register(round), c.deleteFormat1(round), c.reportForeign(round),
			c.clean(round, discardStuckSQL), c.clean(round, deleteFinishedSQL))
		cancel()
		c.warn(ctx, "cleaning up jobs in river failed", err)
		sleep(ctx, maintainInterval)
	}
}

// register lets River's tools list and pause the queue. A leader deletes rows that are a day old.
func (c *consumer) register(ctx context.Context) error {
	_, err := c.pool.Exec(ctx, fmt.Sprintf(`
INSERT INTO %s (name, updated_at) VALUES ($1, now()) ON CONFLICT (name) DO UPDATE SET updated_at = now()`,
		c.backend.table("river_queue")), c.queue)
	return err
}

// deleteFormat1 deletes the messages that format 1 left in the queue. The migration has ended their claims.
func (c *consumer) deleteFormat1(ctx context.Context) error {
	_, err := c.pool.Exec(ctx, fmt.Sprintf(`DELETE FROM %s WHERE kind = 'waybill.deliver.v1' AND queue = $1`, c.backend.table("river_job")), c.queue)
	return err
}

// reportForeign warns of other kinds in the queue, because their workers would discard Waybill's jobs.
func (c *consumer) reportForeign(ctx context.Context) error {
	var other *string
	err := c.pool.QueryRow(ctx, fmt.Sprintf(`
SELECT (SELECT kind FROM %s WHERE state IN ('available', 'running', 'retryable', 'scheduled') AND queue = $1 AND kind <> $2
        ORDER BY state LIMIT 1)`, c.backend.table("river_job")), c.queue, kind).Scan(&other)
	if other != nil {
		c.quiet.WarnContext(ctx, "foreign messages stay in the lane's queue: give the lane its own queue", "kind", *other)
	}
	return err
}

// clean repeats a statement until no job is left. It covers all queues, because a removed lane has no worker.
func (c *consumer) clean(ctx context.Context, statement string) error {
	for {
		changed, err := c.pool.Exec(ctx, fmt.Sprintf(statement, c.backend.table("river_job")), kind, cleanSize)
		if err != nil || changed.RowsAffected() < cleanSize {
			return err
		}
	}
}
