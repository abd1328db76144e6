package sqlite

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

const claimedColumns = `id, claimed_at, receiver, starts - attempts`

// The index has the due rows of each receiver in the order of the claim. SQLite reads at
// most receivers × limit entries, however many rows are due.
const dueSQL = `
SELECT ` + claimedColumns + `
  FROM waybill_delivery INDEXED BY waybill_delivery_due
 WHERE status = 'pending' AND available_at <= ?1
   AND receiver IN (SELECT value FROM json_each(?2))
 ORDER BY available_at, id LIMIT ?3`

// It reads claimed rows only. ?4 is the maximum wait in the queue, or 0, and ?5 is
// ClaimRequest.Passed.
const expiredSQL = `
SELECT ` + claimedColumns + `
  FROM waybill_delivery INDEXED BY waybill_delivery_claimed
 WHERE status = 'claimed' AND lease_expires_at <= ?1
   AND receiver IN (SELECT value FROM json_each(?2))
   AND (?4 = 0 OR taken_at IS NOT NULL OR enqueued_at < ?5 OR enqueued_at < ?1 - ?4)
 ORDER BY available_at, id LIMIT ?3`

const claimSQL = `
UPDATE waybill_delivery
   SET status = 'claimed', claimed_by = ?1, claimed_at = ?2,
       enqueued_at = ?3, taken_at = NULL, lease_expires_at = ?4
 WHERE id = ?5`

func (d *database) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	if request.Limit <= 0 || len(request.Receivers) == 0 {
		return nil, nil
	}
	if request.Lost {
		return d.claimLost(ctx, request)
	}
	return write(ctx, d, fmt.Sprintf("claim up to %d rows", request.Limit), func(s *step) ([]store.Claimed, error) {
		query, args := dueSQL, []any{s.now, jsonArray(request.Receivers), request.Limit}
		if request.Expired {
			query, args = expiredSQL, append(args, request.MaxWait.Microseconds(), micros(request.Passed))
		}
		claimed, err := collect(s.ctx, s, scanClaimed, d.sql(query), args...)
		for i := range claimed {
			row := &claimed[i]
			row.ClaimedBy, row.ClaimedAt = request.Relay, nextClaim(s.now, row.ClaimedAt)
			if _, err := s.change(claimSQL, row.ClaimedBy, row.ClaimedAt.UnixMicro(), s.now, s.now+request.Lease.Microseconds(), row.DeliveryID); err != nil {
				return nil, fmt.Errorf("delivery %d: %w", row.DeliveryID, err)
			}
		}
		return claimed, err
	})
}

// scanClaimed reads a row before it is claimed, with the time of its last claim.
func scanClaimed(r scan.Row, into *store.Claimed) error {
	return r.Scan(&into.DeliveryID, scan.Time(&into.ClaimedAt), &into.Receiver, &into.LostRuns)
}
