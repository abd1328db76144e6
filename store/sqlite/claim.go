package sqlite

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// The plain claim is one UPDATE … WHERE id IN (SELECT … LIMIT @limit) RETURNING *. Here it is a read, and then an update
// for each row: step has the reason. The write lock keeps the rows as they were read. The read depends on the case:
//
//	due rows                   dueSQL
//	expired rows               expiredSQL
//	order, limits or targets   claim_turns.go
//	lost messages              lost.go

// dueSQL reads at most @limit entries for each receiver, however many rows are due. It names its index, because the
// statistics of a small table would make SQLite read the whole table (TestStatementsReadNoWholeTable).
const dueSQL = `
SELECT id, claimed_at, receiver, starts - attempts, due_at FROM waybill_delivery INDEXED BY waybill_delivery_due
 WHERE status = 'pending' AND available_at <= @now AND receiver IN (SELECT value FROM json_each(@receivers))
 ORDER BY available_at, id LIMIT +@limit`

// expiredSQL has @max_wait and @passed of store.ClaimRequest.
const expiredSQL = `
SELECT id, claimed_at, receiver, starts - attempts, due_at FROM waybill_delivery INDEXED BY waybill_delivery_claimed
 WHERE status = 'claimed' AND lease_expires_at <= @now
   AND (@max_wait = 0 OR taken_at IS NOT NULL OR enqueued_at < @passed OR enqueued_at < @now - @max_wait)
   AND receiver IN (SELECT value FROM json_each(@receivers))
 ORDER BY available_at, id LIMIT +@limit`

const claimSQL = `
UPDATE waybill_delivery
   SET status = 'claimed', claimed_by = @relay, claimed_at = @next_claim,
       enqueued_at = @now, taken_at = NULL, lease_expires_at = @now + @lease
 WHERE id = @id`

func (d *database) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	return rows.Claims{Turns: d.turns, InTx: d.bound != nil, Log: d.logger}.Claim(claimer{d, ctx}, request)
}

// claimer implements rows.Claimer for one call.
type claimer struct {
	*database
	ctx context.Context
}

// Plain claims the oldest due rows.
func (c claimer) Plain(request store.ClaimRequest) ([]store.Claimed, error) {
	return c.claimFound(request, dueSQL, nil)
}

func (c claimer) Expired(request store.ClaimRequest) ([]store.Claimed, error) {
	return c.claimFound(request, expiredSQL, named.Args{"max_wait": request.MaxWait.Microseconds(), "passed": micros(request.Passed)})
}

// claimFound claims the rows that a query returns. It supplies @now, @receivers and @limit.
func (c claimer) claimFound(request store.ClaimRequest, text string, more named.Args) ([]store.Claimed, error) {
	what := "claim up to " + words.Count(request.Limit, "row", "rows")
	return write(c.ctx, c.database, what, func(s *step) (found []store.Claimed, err error) {
		args := named.Args{"now": s.now, "receivers": jsonArray(request.Receivers), "limit": request.Limit}
		if err := readRows(s, &found, scanClaimed, text, args, more); err != nil {
			return nil, err
		}
		for i := range found {
			if err := s.claim(&found[i], request); err != nil {
				return nil, fmt.Errorf("delivery %d: %w", found[i].DeliveryID, err)
			}
		}
		return found, nil
	})
}

// claim replaces the last claim of a row by the relay's.
func (s *step) claim(row *store.Claimed, request store.ClaimRequest) error {
	row.ClaimedBy = request.Relay
	row.ClaimedAt = nextClaim(s.now, row.ClaimedAt)
	_, err := s.changeRow(claimSQL, named.Args{
		"id": row.DeliveryID, "relay": request.Relay, "next_claim": row.ClaimedAt.UnixMicro(),
		"now": s.now, "lease": request.Lease.Microseconds(),
	})
	return err
}

// nextClaim returns a time after the last claim of a row, even if the clock was set back.
// So an old message never matches again.
func nextClaim(now int64, last time.Time) time.Time {
	if !last.IsZero() {
		now = max(now, last.UnixMicro()+1)
	}
	return time.UnixMicro(now).UTC()
}

// scanClaimed reads a row with the time of its last claim.
func scanClaimed(r scan.Row, into *store.Claimed) error {
	return r.Scan(&into.DeliveryID, scan.Time(&into.ClaimedAt), &into.Receiver, &into.LostRuns, scan.Shown(&into.DueAt))
}
