package river

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/backend"
)

// maxCount limits the jobs that Depth counts, because it reads an index entry for each.
const maxCount = 100_000

// depthSQL returns the ready and the running jobs, the wait of the next one, whether the next job is of
// another program, and whether the server is read-only. fetch explains IS NOT DISTINCT FROM.
const depthSQL = `
SELECT (SELECT count(*) FROM (
           SELECT FROM %[1]s
           WHERE state = 'available' AND queue = $1 AND kind IS NOT DISTINCT FROM $3 AND scheduled_at <= now()
           LIMIT $2) AS ready),
       (SELECT count(*) FROM (
           SELECT FROM %[1]s WHERE state = 'running' AND queue = $1 AND kind IS NOT DISTINCT FROM $3
           LIMIT $2) AS running),
       coalesce(extract(epoch FROM now() - (
           SELECT scheduled_at FROM %[1]s
           WHERE state = 'available' AND queue = $1 AND kind IS NOT DISTINCT FROM $3 AND scheduled_at <= now()
           ORDER BY priority, scheduled_at, id LIMIT 1)), 0)::float8,
       coalesce((SELECT kind <> $3 FROM %[1]s WHERE state = 'available' AND queue = $1
                 ORDER BY priority, scheduled_at, id LIMIT 1), false),
       %[2]s`

// Depth counts Waybill's jobs, up to 100,000. A job of a killed worker counts as running for an hour.
func (b *Backend) Depth(ctx context.Context, queue string) (backend.Depth, error) {
	var ready, running int
	var seconds float64
	var foreign, readOnly bool
	scan := func(row pgx.CollectableRow) (struct{}, error) {
		return struct{}{}, row.Scan(&ready, &running, &seconds, &foreign, &readOnly)
	}
	statement := fmt.Sprintf(depthSQL, b.table("river_job"), readOnlySQL)
	_, err := query(ctx, b.pool, byIndex, scan, statement, queue, maxCount, kind)
	if err != nil {
		if missing := b.checkTables(ctx, b.pool); missing != nil {
			err = missing
		}
		return backend.Depth{}, fmt.Errorf("depth of queue %s: %w", queue, err)
	}
	if readOnly {
		b.reconnectAfter(errReadOnly)
	}
	oldest := time.Duration(seconds * float64(time.Second))
	return backend.Depth{Ready: &ready, Running: &running, Oldest: &oldest, Foreign: foreign}, nil
}
