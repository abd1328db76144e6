package mysql

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

func (d *database) Extend(ctx context.Context, claim waybill.Message, lease time.Duration) (held bool, err error) {
	return inStep(ctx, d, fmt.Sprintf("extend the lease of delivery %d", claim.DeliveryID), func(s *step) (bool, error) {
		locked, err := s.lockClaimed([]waybill.Message{claim}, awaitLocked)
		r, found := locked[claim.DeliveryID]
		if !found || !r.Equal(claim) {
			return false, err
		}
		s.update(deliveries, `lease_expires_at = @now + @lease`, named.Args{"lease": lease}, claim.DeliveryID)
		return true, nil
	})
}
