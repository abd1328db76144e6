package mysql

import (
	"context"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// The plain claim is SELECT … ORDER BY available_at LIMIT @limit FOR UPDATE SKIP LOCKED, and an update. That would read
// and lock all due rows to sort them. So a search without locks finds candidates, and the claim locks them by id.

func (d *database) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	if err := d.limitIdleTime(ctx); err != nil {
		return nil, err
	}
	claimed, err := rows.Claims{Turns: d.turns, InTx: d.bound != nil, Log: d.logger}.Claim(claimer{d, ctx}, request)
	if len(claimed) > 0 {
		d.pools.quiet.Work()
	}
	return claimed, err
}

// claimer implements rows.Claimer for one call.
type claimer struct {
	*database
	ctx context.Context
}

// claimKind is what a claim looks for.
type claimKind struct {
	condition string // has the parameters of argsOf
	// search returns the ids of the first n rows, oldest first.
	search func(s *step, request store.ClaimRequest, n int) ([]int64, error)
}

const (
	isDue     = `status = 'pending' AND available_at <= @now`
	isExpired = `status = 'claimed' AND lease_expires_at <= @now
   AND (@max_wait = 0 OR taken_at IS NOT NULL OR enqueued_at < @passed OR enqueued_at < @now - @max_wait)`
)

func argsOf(request store.ClaimRequest) named.Args {
	return named.Args{
		"receivers": request.Receivers, "lease": request.Lease,
		"max_wait": request.MaxWait, "passed": request.Passed, "silent": request.Silent,
	}
}

// searchDue has a branch for each receiver, which reads at most n entries of the index. IN would read all due rows.
func searchDue(s *step, request store.ClaimRequest, n int) ([]int64, error) {
	var where rows.Where
	limit := ` ORDER BY available_at, id LIMIT ` + where.Param(n)
	branches := column(request.Receivers, func(receiver string) string {
		return `(SELECT id, available_at FROM waybill_delivery FORCE INDEX (by_due)
 WHERE ` + isDue + ` AND receiver = ` + where.Param(name(receiver)) + stopsAtItsEnd + limit + `)`
	})
	text := branches[0]
	if len(branches) > 1 {
		text = strings.Join(branches, ` UNION ALL `) + limit
	}
	read := func(r scan.Row, id *int64) error { return r.Scan(id, new(int64)) }
	return query(s, read, text, where.Args...)
}

// amongClaimed returns the kind for a condition on claimed rows. No index has their leases, so that a take and an
// extension change no index.
func amongClaimed(condition string) claimKind {
	text := `
SELECT id FROM waybill_delivery FORCE INDEX (by_due) WHERE ` + condition + ` AND receiver IN (@receivers)
 ORDER BY available_at, id LIMIT @limit`
	return claimKind{condition, func(s *step, request store.ClaimRequest, n int) ([]int64, error) {
		return query(s, scan.One[int64], text, argsOf(request), named.Args{"limit": n})
	}}
}

func (c claimer) Plain(request store.ClaimRequest) ([]store.Claimed, error) {
	return c.claim(request, claimKind{isDue, searchDue})
}

func (c claimer) Expired(request store.ClaimRequest) ([]store.Claimed, error) {
	return c.claim(request, amongClaimed(isExpired))
}

func (c claimer) claim(request store.ClaimRequest, kind claimKind) ([]store.Claimed, error) {
	what := "claim up to " + words.Count(request.Limit, "row", "rows")
	return inStep(c.ctx, c.database, what, func(s *step) ([]store.Claimed, error) {
		locked, err := lockOldest(s, request, kind)
		if err != nil || len(locked) == 0 {
			return nil, err
		}
		return s.claim(locked, request), nil
	})
}

// claim replaces the last claims of locked rows by the relay's.
func (s *step) claim(locked []row, request store.ClaimRequest) []store.Claimed {
	const assignments = `status = 'claimed', claimed_by = @relay, ` + nextClaimSQL + `,
       enqueued_at = @now, taken_at = NULL, lease_expires_at = @now + @lease,
       available_at = IF(available_at > ` + ownKeySQL + `, @now, available_at)` // a held row gets an ordinary time again
	now := locked[len(locked)-1].now
	args := named.Args{"relay": name(request.Relay), "now": now, "lease": request.Lease}
	s.update(deliveries, assignments, args, column(locked, idOfRow)...)
	return column(locked, func(r row) store.Claimed {
		r.ClaimedBy, r.ClaimedAt = request.Relay, nextClaim(now, r.ClaimedAt)
		return r.claimed()
	})
}

func (r row) claimed() store.Claimed {
	return store.Claimed{Message: r.Message, Receiver: r.receiver, LostRuns: r.starts - r.attempts, DueAt: r.dueAt}
}

// lockOldest searches further if other sessions hold some of the oldest rows.
func lockOldest(s *step, request store.ClaimRequest, kind claimKind) (locked []row, err error) {
	tried := map[int64]bool{}
	for n := request.Limit; ; n *= 4 {
		ids, err := kind.search(s, request, n)
		if err != nil {
			return nil, err
		}
		isLast := len(ids) < n
		ids = slices.DeleteFunc(ids, func(id int64) bool { return tried[id] })
		more, err := lockFirst(s, request, kind, ids, request.Limit-len(locked))
		if locked = append(locked, more...); err != nil || isLast || len(locked) == request.Limit {
			return locked, err
		}
		for _, id := range ids {
			tried[id] = true
		}
	}
}

// lockFirst locks the first n candidates that still match and are free, and returns them in their order.
func lockFirst(s *step, request store.ClaimRequest, kind claimKind, ids []int64, n int) (locked []row, err error) {
	matching := selection{deliveries, owedColumns, kind.condition + ` AND receiver IN (@receivers)`, argsOf(request), skipLocked}
	for size := n; len(ids) > 0 && len(locked) < n; {
		some := ids[:min(size, len(ids))]
		ids = ids[len(some):]
		found, err := lock(s, scanRow, matching, some)
		if err != nil {
			return nil, err
		}
		free := byID(found, idOfRow)
		for _, id := range some {
			if r, isFree := free[id]; isFree && len(locked) < n {
				locked = append(locked, r)
			}
		}
		// Many candidates in a row can be gone. The surplus rows of a larger try stay locked only until the commit.
		if len(found) == 0 {
			size *= 2
		} else {
			size = n - len(locked)
		}
	}
	return locked, nil
}
