package sqlite

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

const retakeSQL = `
UPDATE waybill_delivery
   SET status = 'claimed', claimed_at = @late, taken_at = claimed_at, lease_expires_at = @now,
       attempts = @attempts, starts = @starts
 WHERE id = @id AND claimed_by = @claimed_by AND claimed_at = @claimed_at`

func (d *database) Retake(ctx context.Context, run *waybill.Delivery) error {
	_, err := write(ctx, d, fmt.Sprintf("take delivery %d again", run.ID), func(s *step) (bool, error) {
		return s.changeRow(retakeSQL, claimOf(run.Claim()), named.Args{
			"now": s.now, "late": port.LateClaim(run).ClaimedAt.UnixMicro(),
			"attempts": run.Attempt - 1, "starts": run.Attempt + run.LostRuns,
		})
	})
	return err
}
