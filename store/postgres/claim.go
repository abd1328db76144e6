package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

func (o *operations) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	receivers := slices.Compact(slices.Sorted(slices.Values(request.Receivers)))
	if len(receivers) == 0 || request.Limit <= 0 {
		return nil, nil
	}
	if request.Lost {
		return o.claimLost(ctx, request)
	}
	args := []any{request.Relay, request.Limit, receivers, request.Lease.Microseconds()}
	if request.Expired {
		args = append(args, request.MaxWait.Microseconds(), request.Passed, o.oldestClaimed(receivers))
		rows, err := o.claim(ctx, request.Relay, claimExpiredSQL, args...)
		return claimedOf(rows), err
	}
	from := o.claimFrom(receivers)
	if len(receivers) == 1 && receivers[0] == orderedReceiver {
		rows, err := o.claimOrdered(ctx, request.Relay, from, args)
		return claimedOf(rows), err
	}
	text := claimOneSQL
	if len(receivers) > 1 {
		text = claimMergedSQL(len(receivers), request.Limit)
	}
	rows, err := o.claim(ctx, request.Relay, text, append(args, from)...)
	if len(rows) > 0 {
		o.claimed(receivers, from, rows[len(rows)-1].availableAt)
	}
	return claimedOf(rows), err
}

// claimedRow is a row with its place in the order.
type claimedRow struct {
	store.Claimed
	availableAt time.Time
}

func claimedOf(rows []claimedRow) (claimed []store.Claimed) {
	for _, row := range rows {
		claimed = append(claimed, row.Claimed)
	}
	return claimed
}

// claim returns the rows of a claiming statement, oldest first.
func (o *operations) claim(ctx context.Context, relay, text string, args ...any) ([]claimedRow, error) {
	var rows []claimedRow
	if err := o.sendClaim(ctx, &rows, query(&rows, scanClaimed(relay), text, args...)); err != nil {
		return nil, err
	}
	return rows, nil
}

func scanClaimed(relay string) func(scan.Row, *claimedRow) error {
	return func(r scan.Row, c *claimedRow) error {
		c.ClaimedBy = relay
		return r.Scan(&c.DeliveryID, scan.Time(&c.ClaimedAt), &c.Receiver, scan.Time(&c.availableAt), &c.LostRuns)
	}
}

// sendClaim sends statements that fill rows, and sorts the rows.
func (o *operations) sendClaim(ctx context.Context, rows *[]claimedRow, statements ...statement) error {
	if err := o.send(ctx, append(o.endAbandoned(), statements...)...); err != nil {
		return fmt.Errorf("claim rows: %w", err)
	}
	o.starts.includeClaimed(*rows)
	slices.SortFunc(*rows, func(a, b claimedRow) int { // an UPDATE returns them in any order
		return cmp.Or(a.availableAt.Compare(b.availableAt), cmp.Compare(a.DeliveryID, b.DeliveryID))
	})
	return nil
}

// claimSetSQL makes claimed_at later than any before on the row, so that no old message
// matches again after the clock was set back.
const claimSetSQL = `
UPDATE waybill.delivery AS d
   SET status = 'claimed', claimed_by = $1::text,
       claimed_at = GREATEST(now(), d.claimed_at + interval '1 microsecond'),
       enqueued_at = now(), taken_at = NULL,
       lease_expires_at = now() + $4::bigint * interval '1 microsecond'`

const claimReturningSQL = `
RETURNING d.id, d.claimed_at, d.receiver, d.available_at, d.starts - d.attempts`

// claimOneSQL claims for one receiver, in the order of the index. A search in an array of
// receivers would sort all rows of the lane.
const claimOneSQL = claimSetSQL + `
 WHERE d.id = ANY(ARRAY(
       SELECT id FROM waybill.delivery
        WHERE status = 'pending' AND receiver = ($3::text[])[1]
          AND available_at >= ($5::timestamptz[])[1] AND available_at <= now()
        ORDER BY available_at, id
        LIMIT $2::integer
          FOR UPDATE SKIP LOCKED))` + claimReturningSQL

// claimMergedSQL claims for several receivers. It merges one ordered branch for each.
//
// The limit of a branch keeps it in the order of the index. The limit around them is a
// fence: PostgreSQL does not run the branches again for a row that another relay changes.
// Rows are then locked one by one, by primary key; the empty string beside the status
// keeps the planner from another index.
//
// There are ten times as many candidates as rows wanted, read only as needed, so that
// relays of the same lane find rows beside each other's.
func claimMergedSQL(receivers, limit int) string {
	candidates := (10*limit + 999) / 1000 * 1000
	var branches strings.Builder
	for i := 1; i <= receivers; i++ {
		if i > 1 {
			branches.WriteString("\n            UNION ALL ")
		}
		fmt.Fprintf(&branches, `(SELECT id, available_at FROM waybill.delivery
              WHERE status = 'pending' AND receiver = ($3::text[])[%d]
                AND available_at >= ($5::timestamptz[])[%d] AND available_at <= now()
              ORDER BY available_at, id LIMIT %d)`, i, i, candidates)
	}
	return fmt.Sprintf(claimSetSQL+`
 WHERE d.id = ANY(ARRAY(
       SELECT locked.id
         FROM (SELECT id, available_at FROM (
            %s) AS branch
                ORDER BY available_at, id LIMIT %d) AS candidate
        CROSS JOIN LATERAL (
              SELECT x.id FROM waybill.delivery AS x
               WHERE x.id = candidate.id AND x.status || '' = 'pending' AND x.available_at <= now()
                 FOR UPDATE SKIP LOCKED) AS locked
        ORDER BY candidate.available_at, candidate.id
        LIMIT $2::integer))`+claimReturningSQL, branches.String(), candidates)
}

// claimExpiredSQL is a statement of its own, because each claim would otherwise read all
// rows in flight. $5 and $6 are MaxWait and Passed of store.ClaimRequest.
const claimExpiredSQL = claimSetSQL + `
 WHERE d.id = ANY(ARRAY(
       SELECT id FROM waybill.delivery
        WHERE status = 'claimed' AND id >= $7::bigint
          AND lease_expires_at <= now() AND array_position($3::text[], receiver) IS NOT NULL
          AND ($5::bigint = 0 OR taken_at IS NOT NULL
               OR enqueued_at < GREATEST($6::timestamptz, now() - $5::bigint * interval '1 microsecond'))
        ORDER BY available_at, id
        LIMIT $2::integer
          FOR UPDATE SKIP LOCKED))` + claimReturningSQL
