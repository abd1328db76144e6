package sqlite

import (
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// A relay sends a message again if a later one was taken. The plain condition for that is sent_at < @passed. The
// statements below differ in this:
//
//   - There is no column sent_at. Each send restarts the lease, so the time of the last one is
//     max(enqueued_at, lease_expires_at - @lease).
//   - The row keeps its claim, so that the first message still matches. A claim that is older than the lease is replaced.
//   - They ignore times in the future, which exist after the clock was set back.

const overtakenSQL = `
SELECT id, claimed_by, claimed_at, receiver, starts - attempts, enqueued_at > @now - @lease AS keeps_claim
  FROM waybill_delivery INDEXED BY waybill_delivery_claimed
 WHERE status = 'claimed' AND taken_at IS NULL
   AND max(enqueued_at, lease_expires_at - @lease) < @passed AND @passed <= @now
   AND receiver IN (SELECT value FROM json_each(@receivers))
 ORDER BY available_at, id LIMIT +@limit`

// lastSentSQL is for a silent queue, in which no later message can show the loss. It selects the rows that were sent
// last, if no message was sent for @silent.
const lastSentSQL = `
WITH queued AS (
    SELECT *, max(enqueued_at, lease_expires_at - @lease) AS sent_at
      FROM waybill_delivery INDEXED BY waybill_delivery_claimed
     WHERE status = 'claimed' AND taken_at IS NULL AND sent_at <= @now
       AND receiver IN (SELECT value FROM json_each(@receivers))
)
SELECT id, claimed_by, claimed_at, receiver, starts - attempts, enqueued_at > @now - @lease AS keeps_claim
  FROM queued
 WHERE (SELECT max(sent_at) FROM queued) <= @now - @silent
 ORDER BY sent_at DESC, available_at DESC, id DESC LIMIT +@limit`

const renewLeaseSQL = `UPDATE waybill_delivery SET lease_expires_at = @now + @lease WHERE id = @id`

type lostRow struct {
	store.Claimed
	keepsClaim bool
}

func scanLost(r scan.Row, l *lostRow) error {
	return r.Scan(&l.DeliveryID, &l.ClaimedBy, scan.Time(&l.ClaimedAt), &l.Receiver, &l.LostRuns, &l.keepsClaim)
}

func (c claimer) Lost(request store.ClaimRequest) ([]store.Claimed, error) {
	return write(c.ctx, c.database, "find the rows of lost messages", func(s *step) (resent []store.Claimed, err error) {
		lost, err := s.findLost(request)
		if err != nil {
			return nil, err
		}
		for _, row := range lost {
			if row.keepsClaim {
				args := named.Args{"id": row.DeliveryID, "now": s.now, "lease": request.Lease.Microseconds()}
				_, err = s.changeRow(renewLeaseSQL, args)
			} else {
				err = s.claim(&row.Claimed, request)
			}
			if err != nil {
				return nil, fmt.Errorf("delivery %d: %w", row.DeliveryID, err)
			}
			row.ResentAt = time.UnixMicro(s.now).UTC()
			resent = append(resent, row.Claimed)
		}
		return resent, nil
	})
}

func (s *step) findLost(request store.ClaimRequest) (lost []lostRow, err error) {
	args := named.Args{"now": s.now, "lease": request.Lease.Microseconds(), "receivers": jsonArray(request.Receivers), "limit": request.Limit}
	if request.Silent > 0 {
		err = readRows(s, &lost, scanLost, lastSentSQL, args, named.Args{"silent": request.Silent.Microseconds()})
	} else {
		err = readRows(s, &lost, scanLost, overtakenSQL, args, named.Args{"passed": request.Passed.UnixMicro()})
	}
	return lost, err
}
