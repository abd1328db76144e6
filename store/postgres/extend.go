package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// extendSQL is the plain statement, except for the time. It is the clock's, because the transaction can be old.
const extendSQL = `
UPDATE waybill.delivery
   SET lease_expires_at = clock_timestamp() + @lease::interval
 WHERE id = @id::bigint AND status = 'claimed'
   AND claimed_by = @claimed_by::text AND claimed_at = @claimed_at::timestamptz
RETURNING id`

func (o *operations) Extend(ctx context.Context, claim waybill.Message, lease time.Duration) (held bool, err error) {
	var ids []int64
	args := named.Args{"id": claim.DeliveryID, "claimed_by": claim.ClaimedBy, "claimed_at": claim.ClaimedAt, "lease": lease}
	if err := o.send(ctx, query(&ids, scan.One, extendSQL, args)); err != nil {
		return false, fmt.Errorf("extend the lease of delivery %d: %w", claim.DeliveryID, err)
	}
	return len(ids) > 0, nil
}
