package mysql

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

const retakeSQL = `status = 'claimed', claimed_at = @late, taken_at = @taken, lease_expires_at = @now,
       attempts = @attempts, starts = @starts`

func (d *database) Retake(ctx context.Context, run *waybill.Delivery) error {
	_, err := inStep(ctx, d, fmt.Sprintf("take delivery %d again", run.ID), func(s *step) (bool, error) {
		locked, err := s.lockOwed([]int64{run.ID}, `claimed_at = @taken`, named.Args{"taken": run.ClaimedAt})
		if len(locked) == 0 || !locked[0].Equal(run.Claim()) {
			return false, err
		}
		s.update(deliveries, retakeSQL, named.Args{
			"late": port.LateClaim(run).ClaimedAt, "taken": run.ClaimedAt,
			"attempts": run.Attempt - 1, "starts": run.Attempt + run.LostRuns,
		}, run.ID)
		return true, nil
	})
	return err
}
