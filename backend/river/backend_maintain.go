package river

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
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
func (s *shared) maintain(ctx context.Context) {
	for s.joined.Wait(ctx, maintainInterval) {
		round, cancel := context.WithTimeout(ctx, requestTimeout)
		err := errors.Join(s.register(round), s.deleteFormat1(round), s.reportForeign(round),
			s.clean(round, discardStuckSQL), s.clean(round, deleteFinishedSQL))
		cancel()
		s.warn(ctx, "cleaning up jobs in river failed", err)
	}
}

// register lets River's tools list and pause the queues. A leader deletes rows that are a day old.
func (s *shared) register(ctx context.Context) error {
	_, err := query(ctx, s.pool, anyPlan, pgx.RowToMap, fmt.Sprintf(`
INSERT INTO %s (name, updated_at) SELECT unnest($1::text[]), now() ON CONFLICT (name) DO UPDATE SET updated_at = now()`,
		s.backend.table("river_queue")), s.queues())
	return err
}

// reportForeign warns of other kinds in the queues, because their workers would discard Waybill's jobs.
func (s *shared) reportForeign(ctx context.Context) error {
	type foreign struct{ Queue, Kind string }
	found, err := query(ctx, s.pool, anyPlan, pgx.RowToStructByPos[foreign], fmt.Sprintf(`
SELECT consumed, kind FROM unnest($1::text[]) AS consumed, LATERAL (
    SELECT kind FROM %s
     WHERE state IN ('available', 'running', 'retryable', 'scheduled')
       AND queue = consumed AND kind <> $2
     ORDER BY state LIMIT 1) AS other`, s.backend.table("river_job")), s.queues(), kind)
	for _, other := range found {
		for _, lane := range s.consumersOf(other.Queue) {
			lane.quiet.WarnContext(ctx, "foreign messages stay in the lane's queue: give the lane its own queue",
				"kind", other.Kind)
		}
	}
	return err
}

// clean repeats a statement until no job is left. It covers all queues, because a removed lane has no worker.
func (s *shared) clean(ctx context.Context, statement string) error {
	statement = fmt.Sprintf(statement, s.backend.table("river_job")) + " RETURNING id"
	for {
		changed, err := query(ctx, s.pool, anyPlan, pgx.RowTo[int64], statement, kind, cleanSize)
		if err != nil || len(changed) < cleanSize {
			return err
		}
	}
}
