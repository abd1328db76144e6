package postgres

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

const retakeSQL = `
UPDATE waybill.delivery
   SET status = 'claimed', claimed_at = @late::timestamptz, taken_at = claimed_at, lease_expires_at = now(),
       attempts = @attempts::integer, starts = @starts::integer
 WHERE id = @id::bigint AND claimed_by = @claimed_by::text AND claimed_at = @claimed_at::timestamptz`

func (o *operations) Retake(ctx context.Context, run *waybill.Delivery) error {
	args := named.Args{
		"id": run.ID, "claimed_by": run.ClaimedBy, "claimed_at": run.ClaimedAt,
		"late": port.LateClaim(run).ClaimedAt, "attempts": run.Attempt - 1, "starts": run.Attempt + run.LostRuns,
	}
	if err := o.send(ctx, exec(retakeSQL, args)); err != nil {
		return fmt.Errorf("take delivery %d again: %w", run.ID, err)
	}
	return nil
}
