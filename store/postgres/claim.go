package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/ahead"
	"github.com/waybill-go/waybill/store/internal/scan"
)

func (o *operations) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	receivers := slices.Clone(request.Receivers)
	slices.Sort(receivers)
	receivers = slices.Compact(receivers)
	if len(receivers) == 0 || request.Limit <= 0 {
		return nil, nil
	}
	switch {
	case request.Lost:
		return o.claimLost(ctx, request)
	case request.Expired:
		held := []any{request.MaxWait.Microseconds(), request.Passed}
		search := o.searchClaimed(ctx, receivers, expiredSQL("$4", "$5"), held...)
		return o.claimListed(ctx, request, listedClaim{search, claimExpiredSQL, held, scanClaimed(request.Relay)})
	}
	if request.Receivers = receivers; o.hasFlow() {
		return o.claimInTurns(ctx, request)
	}
	return o.claimDue(ctx, request)
}

// claimDue claims the oldest due rows of sorted receivers.
func (o *operations) claimDue(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	receivers := request.Receivers
	if len(receivers) > ahead.FewReceivers {
		return o.claimListed(ctx, request, listedClaim{o.searchDue(ctx, receivers), claimDueSQL, nil, scanClaimed(request.Relay)})
	}
	args := []any{request.Relay, request.Limit, receivers, request.Lease.Microseconds()}
	from := o.claimFrom(receivers)
	if len(receivers) == 1 && receivers[0] == orderedReceiver {
		rows, err := o.claimOrdered(ctx, request.Relay, from, args)
		return claimedOf(rows), err
	}
	from = o.starts.nearer(receivers, from)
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
	claimed = slices.Grow(claimed, len(rows))
	for _, row := range rows {
		claimed = append(claimed, row.Claimed)
	}
	return claimed
}

// claim returns the rows of a claiming statement, oldest first.
func (o *operations) claim(ctx context.Context, relay, text string, args ...any) ([]claimedRow, error) {
	var rows []claimedRow
	if err := o.sendClaim(ctx, &rows, o.unflushed(query(&rows, scanClaimed(relay), text, args...))...); err != nil {
		return nil, err
	}
	return rows, nil
}

// unflushed lets a claim commit without waiting for the disk. The commit of a take also writes the
// claim. After a crash before that, the row is as it was, and refuses the message.
func (o *operations) unflushed(claim statement) []statement {
	if o.tx != nil {
		return []statement{claim}
	}
	return []statement{claim, exec(`SELECT set_config('synchronous_commit', 'off', true)`)}
}

func scanClaimed(relay string) func(scan.Row, *claimedRow) error {
	return func(r scan.Row, c *claimedRow) error {
		c.ClaimedBy = relay
		return r.Scan(&c.DeliveryID, scan.Time(&c.ClaimedAt), &c.Receiver, scan.Time(&c.availableAt), &c.LostRuns)
	}
}

// sendClaim sends statements that fill rows, and sorts the rows.
func (o *operations) sendClaim(ctx context.Context, rows *[]claimedRow, statements ...statement) error {
	if err := o.planned().send(ctx, append(o.endAbandoned(), statements...)...); err != nil {
		return fmt.Errorf("claim rows: %w", err)
	}
	o.starts.includeClaimed(*rows)
	slices.SortFunc(*rows, oldestFirst) // an UPDATE returns them in any order
	return nil
}

func oldestFirst(a, b claimedRow) int {
	return cmp.Or(a.availableAt.Compare(b.availableAt), cmp.Compare(a.DeliveryID, b.DeliveryID))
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

// An update by ctid saves a lookup. It leaves a row to the next claim if another session has changed
// it during the statement. So the ordered claim uses the id.
var claimOneSQL, claimOrderedSQL = claimBySQL("ctid"), claimBySQL("id")

// claimBySQL claims for one receiver, in the order of the index. A search in an array of
// receivers would sort all rows of the lane.
func claimBySQL(key string) string {
	return claimSetSQL + `
 WHERE d.` + key + ` = ANY(ARRAY(
       SELECT ` + key + ` FROM waybill.delivery
        WHERE status = 'pending' AND receiver = ($3::text[])[1]
          AND available_at >= ($5::timestamptz[])[1] AND available_at <= now()
        ORDER BY available_at, id
        LIMIT $2::integer
          FOR UPDATE SKIP LOCKED))` + claimReturningSQL
}

// claimMergedSQL claims for a few receivers. It merges one ordered branch for each.
//
// The limit of a branch keeps it in the order of the index. The limit around them is a
// fence: PostgreSQL does not run the branches again for a row that another relay changes.
// Rows are then locked one by one, by primary key; the empty string beside the status
// keeps the planner from another index.
//
// There are ten times as many candidates as rows wanted, read only as needed, so that
// relays of the same lane find rows beside each other's.
func claimMergedSQL(receivers, limit int) string {
	return claimSetSQL + `
 WHERE d.ctid = ANY(ARRAY(
       SELECT locked.ctid
         FROM (` + mergedSQL("$3", "$5", receivers, (10*limit+999)/1000*1000) + `) AS candidate
        CROSS JOIN LATERAL (
              SELECT x.ctid FROM waybill.delivery AS x
               WHERE x.id = candidate.id AND x.status || '' = 'pending' AND x.available_at <= now()
                 FOR UPDATE SKIP LOCKED) AS locked
        ORDER BY candidate.available_at, candidate.id
        LIMIT $2::integer))` + claimReturningSQL
}

// mergedSQL selects the oldest due rows. keys and starts name parameters with an element for each receiver.
func mergedSQL(keys, starts string, receivers, limit int) string {
	branches := make([]string, receivers)
	for i := range branches {
		branches[i] = fmt.Sprintf(`
            (SELECT id, available_at FROM waybill.delivery
              WHERE status = 'pending' AND receiver = (%s::text[])[%d]
                AND available_at >= (%s::timestamptz[])[%d] AND available_at <= now()
              ORDER BY available_at, id LIMIT %d)`, keys, i+1, starts, i+1, limit)
	}
	return fmt.Sprintf(`SELECT id, available_at FROM (%s) AS branch ORDER BY available_at, id LIMIT %d`, strings.Join(branches, " UNION ALL"), limit)
}

// These claim rows that a search has found: see ahead.go.
var (
	claimDueSQL     = claimSetSQL + candidatesSQL("pending", `available_at <= now()`) + claimReturningSQL
	claimExpiredSQL = claimSetSQL + candidatesSQL("claimed", expiredSQL("$6", "$7")) + claimReturningSQL
)

// expiredSQL takes the names of the parameters with MaxWait and Passed of store.ClaimRequest.
func expiredSQL(maxWait, passed string) string {
	return fmt.Sprintf(`lease_expires_at <= now()
          AND (%[1]s::bigint = 0 OR taken_at IS NOT NULL
               OR enqueued_at < GREATEST(%[2]s::timestamptz, now() - %[1]s::bigint * interval '1 microsecond'))`, maxWait, passed)
}
