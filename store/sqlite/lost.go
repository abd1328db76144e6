package sqlite

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

const (
	// sentAtSQL is when a message was sent last, because its lease began again then.
	sentAtSQL   = `max(enqueued_at, lease_expires_at - ?4)`
	lostColumns = `id, claimed_by, claimed_at, receiver, starts - attempts, enqueued_at > ?1 - ?4`

	lastSentSQL = `
WITH queued AS (
       SELECT *, ` + sentAtSQL + ` AS sent_at FROM waybill_delivery INDEXED BY waybill_delivery_claimed
        WHERE status = 'claimed' AND taken_at IS NULL AND receiver IN (SELECT value FROM json_each(?2)) AND sent_at <= ?1)
SELECT ` + lostColumns + ` FROM queued
 WHERE (SELECT max(sent_at) FROM queued) <= ?1 - ?5 ORDER BY sent_at DESC, available_at DESC, id DESC LIMIT ?3`

	renewLeaseSQL = `UPDATE waybill_delivery SET lease_expires_at = ?1 WHERE id = ?2`
)

// A time in the future comes from before the clock was set back.
var overtakenRows = selection{"waybill_delivery_claimed", `status = 'claimed' AND taken_at IS NULL AND ` + sentAtSQL + ` < ?5 AND ?5 <= ?1`}

type lostRow struct {
	store.Claimed
	keepsClaim bool
}

func scanLost(r scan.Row, l *lostRow) error {
	return r.Scan(&l.DeliveryID, &l.ClaimedBy, scan.Time(&l.ClaimedAt), &l.Receiver, &l.LostRuns, &l.keepsClaim)
}

// claimLost is Claim with store.ClaimRequest.Lost.
func (d *database) claimLost(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	lease := request.Lease.Microseconds()
	return write(ctx, d, "find the rows of lost messages", func(s *step) (rows []store.Claimed, err error) {
		var lost []lostRow
		if request.Silent > 0 {
			lost, err = collect(s.ctx, s, scanLost, d.sql(lastSentSQL), s.now, jsonArray(request.Receivers), request.Limit, lease, request.Silent.Microseconds())
		} else {
			receiver := func(row lostRow) string { return row.Receiver }
			lost, err = readAhead(s, request, overtakenRows, lostColumns, scanLost, receiver, lease, request.Passed.UnixMicro())
		}
		if err != nil {
			return nil, err
		}
		for _, row := range lost {
			if row.keepsClaim {
				_, err = s.change(renewLeaseSQL, s.now+lease, row.DeliveryID)
			} else {
				row.ClaimedBy, row.ClaimedAt = request.Relay, nextClaim(s.now, row.ClaimedAt)
				_, err = s.change(claimSQL, row.ClaimedBy, row.ClaimedAt.UnixMicro(), s.now, s.now+lease, row.DeliveryID)
			}
			if err != nil {
				return nil, fmt.Errorf("delivery %d: %w", row.DeliveryID, err)
			}
			row.ResentAt = time.UnixMicro(s.now).UTC()
			rows = append(rows, row.Claimed)
		}
		return rows, nil
	})
}
