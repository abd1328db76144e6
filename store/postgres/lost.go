package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// claimLost is Claim with store.ClaimRequest.Lost.
func (o *operations) claimLost(ctx context.Context, request store.ClaimRequest) (rows []store.Claimed, err error) {
	read := func(r scan.Row, c *claimedRow) error {
		return r.Scan(&c.DeliveryID, &c.ClaimedBy, scan.Time(&c.ClaimedAt), &c.Receiver, &c.LostRuns, scan.Time(&c.ResentAt))
	}
	lease := request.Lease.Microseconds()
	if request.Silent > 0 {
		var last []claimedRow
		err = o.sendClaim(ctx, &last, query(&last, read, lastSentSQL,
			request.Relay, request.Limit, request.Receivers, lease, o.oldestClaimed(request.Receivers), request.Silent.Microseconds()))
		rows = claimedOf(last)
	} else {
		search := o.searchClaimed(ctx, request.Receivers, overtakenSQL("$5"), lease, request.Passed)
		rows, err = o.claimListed(ctx, request, listedClaim{search, resendOvertakenSQL, []any{request.Passed}, read})
	}
	if err != nil {
		return nil, fmt.Errorf("find the rows of lost messages: %w", err)
	}
	slices.SortFunc(rows, func(a, b store.Claimed) int {
		return cmp.Or(a.ClaimedAt.Compare(b.ClaimedAt), cmp.Compare(a.DeliveryID, b.DeliveryID))
	})
	return rows, nil
}

const (
	queueLeaseSQL = `$4::bigint * interval '1 microsecond'`
	// sentAtSQL is when a message was sent last, because its lease began again then.
	sentAtSQL     = `GREATEST(enqueued_at, lease_expires_at - ` + queueLeaseSQL + `)`
	keepsClaimSQL = `enqueued_at > now() - ` + queueLeaseSQL
)

const queuedRowsSQL = ` FROM waybill.delivery
        WHERE status = 'claimed' AND id >= $5::bigint AND array_position($3::text[], receiver) IS NOT NULL
          AND taken_at IS NULL AND ` + sentAtSQL + ` <= clock_timestamp()`

const resendSQL = `
UPDATE waybill.delivery
   SET claimed_by = CASE WHEN ` + keepsClaimSQL + ` THEN claimed_by ELSE $1::text END,
       claimed_at = CASE WHEN ` + keepsClaimSQL + ` THEN claimed_at ELSE GREATEST(now(), claimed_at + interval '1 microsecond') END,
       enqueued_at = CASE WHEN ` + keepsClaimSQL + ` THEN enqueued_at ELSE now() END,
       lease_expires_at = now() + ` + queueLeaseSQL

const resentSQL = `
RETURNING id, claimed_by, claimed_at, receiver, starts - attempts, now()`

// overtakenSQL ignores a time in the future, which exists after the clock was set back.
func overtakenSQL(passed string) string {
	return `taken_at IS NULL AND ` + sentAtSQL + ` < ` + passed + `::timestamptz AND ` + passed + `::timestamptz <= now()`
}

var resendOvertakenSQL = resendSQL + candidatesSQL("claimed", overtakenSQL("$6")) + resentSQL

const lastSentSQL = resendSQL + `
 WHERE id = ANY(ARRAY(
       SELECT id` + queuedRowsSQL + `
          AND ` + sentAtSQL + ` <= now() - $6::bigint * interval '1 microsecond'
          AND (SELECT max(` + sentAtSQL + `)` + queuedRowsSQL + `) <= now() - $6::bigint * interval '1 microsecond'
        ORDER BY ` + sentAtSQL + ` DESC, available_at DESC, id DESC
        LIMIT $2::integer` + lockSQL + `))` + resentSQL
