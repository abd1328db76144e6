package sqlite

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

const extendSQL = `
UPDATE waybill_delivery
   SET lease_expires_at = @now + @lease
 WHERE id = @id AND status = 'claimed' AND claimed_by = @claimed_by AND claimed_at = @claimed_at`

func (d *database) Extend(ctx context.Context, claim waybill.Message, lease time.Duration) (held bool, err error) {
	return write(ctx, d, fmt.Sprintf("extend the lease of delivery %d", claim.DeliveryID), func(s *step) (bool, error) {
		return s.changeRow(extendSQL, claimOf(claim), named.Args{"now": s.now, "lease": lease.Microseconds()})
	})
}
