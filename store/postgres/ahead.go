package postgres

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/ahead"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// listedClaim is a claim in two steps: see package ahead.
type listedClaim struct {
	search func(n int) ([]int64, error)
	text   string // has candidatesSQL
	args   []any  // from $6 on
	read   func(scan.Row, *claimedRow) error
}

func (o *operations) claimListed(ctx context.Context, request store.ClaimRequest, c listedClaim) ([]store.Claimed, error) {
	var all []claimedRow
	receivers := []string{}
	if request.Expired || request.Lost { // their lists can outlast a failover, after which ids are used again
		receivers = request.Receivers
	}
	keep, err := o.starts.lists.Claim(request, ahead.Rows{Search: c.search, Claim: func(ids []int64, n int) ([]int64, error) {
		var rows []claimedRow
		args := append([]any{request.Relay, n, receivers, request.Lease.Microseconds(), ids}, c.args...)
		if err := o.sendClaim(ctx, &rows, o.unflushed(query(&rows, c.read, c.text, args...))...); err != nil {
			return nil, err
		}
		all = append(all, rows...)
		return column(rows, func(row claimedRow) int64 { return row.DeliveryID }), nil
	}})
	switch {
	case err == nil:
		o.afterCommit(keep)
	case len(all) == 0 || o.tx != nil:
		return nil, err
	default: // the first rows are committed, and would wait for their leases
		o.logger.Warn("a claim ended before its batch was full", "error", err)
	}
	slices.SortFunc(all, oldestFirst)
	return claimedOf(all), nil
}

// candidatesSQL locks the first rows of $5 that meet a condition, one by one. The empty string beside
// the status keeps the planner from another index than the primary key.
func candidatesSQL(status, condition string) string {
	return `
 WHERE ctid = ANY(ARRAY(
       SELECT locked.ctid FROM unnest($5::bigint[]) AS listed (id)
        CROSS JOIN LATERAL (
              SELECT x.ctid FROM waybill.delivery AS x
               WHERE x.id = listed.id AND status || '' = '` + status + `'
                 AND (cardinality($3::text[]) = 0 OR array_position($3::text[], receiver) IS NOT NULL)
                 AND ` + condition + lockSQL + `) AS locked
        LIMIT $2::integer))`
}

// searchClaimed returns a search among the claimed rows. The parameters of the condition begin with $4.
func (o *operations) searchClaimed(ctx context.Context, receivers []string, condition string, args ...any) func(int) ([]int64, error) {
	return func(n int) ([]int64, error) {
		return find(ctx, o, "search the claimed rows", scan.One[int64], `
SELECT id FROM waybill.delivery
 WHERE status = 'claimed' AND id >= $1::bigint AND `+condition+` AND array_position($3::text[], receiver) IS NOT NULL
 ORDER BY available_at, id LIMIT $2::integer`, append([]any{o.oldestClaimed(receivers), n, receivers}, args...)...)
	}
}

// searchDue returns a search for the due rows of many receivers. One scan finds all of them, unless
// there is a backlog. Only then it needs a branch for each receiver.
func (o *operations) searchDue(ctx context.Context, receivers []string) func(int) ([]int64, error) {
	read := func(r scan.Row, c *claimedRow) error { return r.Scan(&c.DeliveryID, scan.Time(&c.availableAt)) }
	return func(n int) ([]int64, error) {
		var rows []claimedRow
		from := o.starts.nearer(receivers, o.claimFrom(receivers))
		err := o.planned().send(ctx, query(&rows, read, allDueSQL, receivers, slices.MinFunc(from, time.Time.Compare), n/4))
		if err == nil && len(rows) == n/4 {
			err = o.planned().send(ctx, query(&rows, read, mergedSQL("$1", "$2", len(receivers), n), receivers, from))
		}
		if err != nil {
			return nil, fmt.Errorf("search the due rows: %w", err)
		}
		if slices.SortFunc(rows, oldestFirst); len(rows) > 0 {
			o.claimed(receivers, from, rows[0].availableAt)
		}
		return column(rows, func(row claimedRow) int64 { return row.DeliveryID }), nil
	}
}

const allDueSQL = `
SELECT id, available_at FROM waybill.delivery
 WHERE status = 'pending' AND receiver = ANY($1::text[]) AND available_at >= $2::timestamptz AND available_at <= now()
 ORDER BY receiver, available_at, id LIMIT $3::integer`
