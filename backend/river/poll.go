package river

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// poll finds jobs that had no notification, with one statement for all queues.
func (s *shared) poll(ctx context.Context) {
	for s.pollDue.Wait(ctx, pollInterval) {
		queues, err := s.queuesWithJobs(ctx)
		s.warn(ctx, fetchFailed, err)
		s.fetchSoon(queues...)
	}
}

func (s *shared) fetchSoon(queues ...string) {
	for _, c := range s.consumersOf(queues...) {
		c.due.Send()
	}
}

// queuesWithJobs has the conditions and the order of fetch, so that it uses the same index.
func (s *shared) queuesWithJobs(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return query(ctx, s.pool, byIndex, pgx.RowTo[string], fmt.Sprintf(`
SELECT consumed FROM unnest($1::text[]) AS consumed, LATERAL (
    SELECT FROM %s
    WHERE state = 'available' AND queue = consumed AND scheduled_at <= now() AND kind IS NOT DISTINCT FROM $2
    ORDER BY priority, scheduled_at, id LIMIT 1) AS next
WHERE NOT EXISTS (SELECT FROM %s WHERE name = consumed AND paused_at IS NOT NULL)`,
		s.backend.table("river_job"), s.backend.table("river_queue")), s.queues(), kind)
}
