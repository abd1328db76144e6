package river

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// This file is only for queues that a release with tables of format 1 has used.

// deleteFormat1 deletes the messages that format 1 left in the queues. The migration has ended their claims.
func (s *shared) deleteFormat1(ctx context.Context) error {
	_, err := query(ctx, s.pool, anyPlan, pgx.RowToMap, fmt.Sprintf(`
DELETE FROM %s WHERE kind = 'waybill.deliver.v1' AND queue = ANY ($1::text[])`, s.backend.table("river_job")),
		s.queues())
	return err
}
