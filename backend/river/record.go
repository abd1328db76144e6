package river

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river/rivertype"

	"github.com/waybill-go/waybill/internal/engine/clock"
)

const (
	recordInterval = 50 * time.Millisecond // between two batches of outcomes
	maxOutcomes    = 10_000                // that wait to be recorded; a worker has no more slots
)

// outcome is the next state of a running job.
type outcome struct {
	ID    int64              `json:"-"`
	State rivertype.JobState `json:"state"`
	Error string             `json:"error,omitempty"`
	Trace string             `json:"trace"`
}

func discarded(j job, reason, trace string) outcome {
	reason = strings.ReplaceAll(reason, "\x00", "") // PostgreSQL would refuse the batch
	return outcome{ID: j.ID, State: rivertype.JobStateDiscarded, Error: reason, Trace: trace}
}

// report does not wait, because the delivery's row already has the outcome. A job without a
// recorded outcome is discarded later as a stuck one.
func (c *consumer) report(result outcome) {
	select {
	case c.outcomes <- result:
	default:
		c.quiet.Warn("a finished job counts as running, because the database is too slow", "job_id", result.ID)
	}
}

// record writes outcomes in batches, until their channel is closed or ctx ends.
func (c *consumer) record(ctx context.Context) {
	for first := range c.outcomes {
		clock.Sleep(ctx, recordInterval)
		batch := []outcome{first}
		for range len(c.outcomes) {
			batch = append(batch, <-c.outcomes)
		}
		for {
			err := c.write(ctx, batch)
			c.shared.warn(ctx, "recording jobs in river failed", err, "queue", c.queue)
			if err == nil || rejects(err) {
				break
			}
			if !clock.Sleep(ctx, pollInterval) {
				c.log.Warn("river stopped without recording its last jobs, because the database did not answer")
				return
			}
		}
	}
}

// write changes jobs that are still running. An available job returns to its old position.
func (c *consumer) write(ctx context.Context, batch []outcome) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	select {
	case c.shared.recording <- struct{}{}:
		defer func() { <-c.shared.recording }()
	case <-ctx.Done():
		return ctx.Err()
	}
	ids := make([]int64, len(batch))
	byID := make(map[int64]outcome, len(batch))
	for i, result := range batch {
		ids[i] = result.ID
		byID[result.ID] = result
	}
	outcomes, err := json.Marshal(byID)
	if err != nil {
		return err
	}
	_, err = query(ctx, c.shared.pool, byIndex, pgx.RowToMap, fmt.Sprintf(`
UPDATE %s AS job SET (state, attempt, finalized_at, errors) = (
    SELECT next.state,
           job.attempt - (next.state = 'available')::int,
           CASE WHEN next.state <> 'available' THEN now() END,
           CASE WHEN next.error IS NULL THEN job.errors ELSE array_append(job.errors,
               jsonb_build_object('at', now(), 'attempt', job.attempt, 'error', next.error, 'trace', next.trace)) END
    FROM jsonb_to_record($2::jsonb -> job.id::text) AS next (state %s, error text, trace text))
WHERE id = ANY ($1::bigint[]) AND state IS NOT DISTINCT FROM 'running' -- so that the plan uses the primary key
`, c.backend.table("river_job"), c.backend.table("river_job_state")), ids, string(outcomes))
	return err
}
