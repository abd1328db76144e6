package sqlite

import (
	"context"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/ahead"
	"github.com/waybill-go/waybill/store/internal/scan"
)

const claimedColumns = `id, claimed_at, receiver, starts - attempts`

// The index has the due rows of each receiver in the order of the claim. SQLite reads at
// most receivers × limit entries, however many rows are due.
var dueRows = selection{"waybill_delivery_due", `status = 'pending' AND available_at <= ?1`}

// ?4 is the maximum wait in the queue, or 0, and ?5 is ClaimRequest.Passed.
var expiredRows = selection{"waybill_delivery_claimed", `status = 'claimed' AND lease_expires_at <= ?1
   AND (?4 = 0 OR taken_at IS NOT NULL OR enqueued_at < ?5 OR enqueued_at < ?1 - ?4)`}

var dueSQL = dueRows.oldestSQL(claimedColumns)

const claimSQL = `
UPDATE waybill_delivery
   SET status = 'claimed', claimed_by = ?1, claimed_at = ?2,
       enqueued_at = ?3, taken_at = NULL, lease_expires_at = ?4
 WHERE id = ?5`

func (d *database) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	if request.Limit <= 0 || len(request.Receivers) == 0 {
		return nil, nil
	}
	switch {
	case request.Lost:
		return d.claimLost(ctx, request)
	case request.Expired:
		return d.claimOldest(ctx, request)
	}
	request.Receivers = slices.Compact(slices.Sorted(slices.Values(request.Receivers)))
	return d.claimInTurns(ctx, request)
}

// claimOldest claims due or expired rows.
func (d *database) claimOldest(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	return write(ctx, d, fmt.Sprintf("claim up to %d rows", request.Limit), func(s *step) (claimed []store.Claimed, err error) {
		receiver := func(row store.Claimed) string { return row.Receiver }
		switch {
		case request.Expired:
			claimed, err = readAhead(s, request, expiredRows, claimedColumns, scanClaimed, receiver, request.MaxWait.Microseconds(), micros(request.Passed))
		case len(request.Receivers) > ahead.FewReceivers:
			claimed, err = readAhead(s, request, dueRows, claimedColumns, scanClaimed, receiver)
		default:
			claimed, err = collect(s.ctx, s, scanClaimed, d.sql(dueSQL), s.now, jsonArray(request.Receivers), request.Limit)
		}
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
