package mysql

import (
	"cmp"

	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// A relay sends a message again if a later one was taken. The file with this name in package sqlite explains the
// conditions.

const (
	sentAtSQL = `GREATEST(enqueued_at, lease_expires_at - @lease)`
	isQueued  = `status = 'claimed' AND taken_at IS NULL`

	isOvertaken = isQueued + ` AND ` + sentAtSQL + ` < @passed AND @passed <= @now`
	isSilent    = isQueued + ` AND ` + sentAtSQL + ` <= @now - @silent`
)

const lastSentSQL = `
SELECT id, ` + sentAtSQL + ` <= @now - @silent FROM waybill_delivery FORCE INDEX (by_due)
 WHERE ` + isQueued + ` AND receiver IN (@receivers) AND ` + sentAtSQL + ` <= @now
 ORDER BY ` + sentAtSQL + ` DESC, available_at DESC, id DESC LIMIT @limit`

// lockLastSent is for a silent queue. It locks the rows that were sent last, if no message has been sent since.
func lockLastSent(s *step, request store.ClaimRequest) ([]row, error) {
	allSilent := true
	read := func(r scan.Row, id *int64) error {
		var silent bool
		err := r.Scan(id, &silent)
		allSilent = allSilent && silent
		return err
	}
	ids, err := query(s, read, lastSentSQL, argsOf(request), named.Args{"limit": request.Limit})
	if err != nil || !allSilent {
		return nil, err
	}
	return lockFirst(s, request, claimKind{condition: isSilent}, ids, len(ids))
}

func (c claimer) Lost(request store.ClaimRequest) ([]store.Claimed, error) {
	return inStep(c.ctx, c.database, "find the rows of lost messages", func(s *step) (_ []store.Claimed, err error) {
		var lost []row
		if request.Silent > 0 {
			lost, err = lockLastSent(s, request)
		} else {
			lost, err = lockOldest(s, request, amongClaimed(isOvertaken))
		}
		if err != nil || len(lost) == 0 {
			return nil, err
		}
		return s.resend(lost, request), nil
	})
}

// resend restarts the leases. A row keeps its claim for one lease, so that its first message still matches.
func (s *step) resend(lost []row, request store.ClaimRequest) []store.Claimed {
	now := lost[len(lost)-1].now
	var kept []int64
	var old []row
	for _, r := range lost {
		if r.enqueuedAt.After(now.Add(-request.Lease)) {
			kept = append(kept, r.DeliveryID)
		} else {
			r.now = now
			old = append(old, r)
		}
	}
	s.update(deliveries, `lease_expires_at = @now + @lease`, named.Args{"now": now, "lease": request.Lease}, kept...)
	var replaced map[int64]store.Claimed
	if len(old) > 0 {
		replaced = byID(s.claim(old, request), func(c store.Claimed) int64 { return c.DeliveryID })
	}
	return column(lost, func(r row) store.Claimed {
		resent := cmp.Or(replaced[r.DeliveryID], r.claimed())
		resent.ResentAt = now
		return resent
	})
}
