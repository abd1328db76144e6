package sqlite

import (
	"slices"

	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/ahead"
)

// These claims have two reads. A search lists the ids for many claims, and each claim checks its rows from that list:
// see package ahead. A plain claim would do the search each time, so its cost would grow with the number of receivers
// or of expired rows (TestCostsDoNotGrow).

const searchDueSQL = `
SELECT id FROM waybill_delivery INDEXED BY waybill_delivery_due
 WHERE status = 'pending' AND available_at <= @now AND receiver IN (SELECT value FROM json_each(@receivers))
 ORDER BY available_at, id LIMIT +@limit`

const listedDueSQL = `
SELECT id, claimed_at, receiver, starts - attempts, due_at FROM waybill_delivery
 WHERE id = @id AND status = 'pending' AND available_at <= @now`

func (s *step) dueOfManyReceivers(request store.ClaimRequest) ([]store.Claimed, error) {
	return readAhead(s, request, listedRead[store.Claimed]{
		searchSQL: searchDueSQL,
		listedSQL: listedDueSQL,
		args:      named.Args{"now": s.now},
		read:      scanClaimed,
		receiver:  func(row store.Claimed) string { return row.Receiver },
	})
}

// searchExpiredSQL has @max_wait and @passed of store.ClaimRequest.
const searchExpiredSQL = `
SELECT id FROM waybill_delivery INDEXED BY waybill_delivery_claimed
 WHERE status = 'claimed' AND lease_expires_at <= @now
   AND (@max_wait = 0 OR taken_at IS NOT NULL OR enqueued_at < @passed OR enqueued_at < @now - @max_wait)
   AND receiver IN (SELECT value FROM json_each(@receivers))
 ORDER BY available_at, id LIMIT +@limit`

const listedExpiredSQL = `
SELECT id, claimed_at, receiver, starts - attempts, due_at FROM waybill_delivery
 WHERE id = @id AND status = 'claimed' AND lease_expires_at <= @now
   AND (@max_wait = 0 OR taken_at IS NOT NULL OR enqueued_at < @passed OR enqueued_at < @now - @max_wait)`

func (c claimer) Expired(request store.ClaimRequest) ([]store.Claimed, error) {
	return c.claimFound(request, func(s *step) ([]store.Claimed, error) {
		args := named.Args{"now": s.now, "max_wait": request.MaxWait.Microseconds(), "passed": micros(request.Passed)}
		return readAhead(s, request, listedRead[store.Claimed]{
			searchSQL: searchExpiredSQL,
			listedSQL: listedExpiredSQL,
			args:      args,
			read:      scanClaimed,
			receiver:  func(row store.Claimed) string { return row.Receiver },
		})
	})
}

// listedRead is a search, and the statement that checks and reads one of its rows.
type listedRead[T any] struct {
	searchSQL string // also has @receivers and @limit
	listedSQL string // also has @id
	args      named.Args
	read      func(scan.Row, *T) error
	receiver  func(T) string
}

// readAhead returns the rows for a claim.
func readAhead[T any](s *step, request store.ClaimRequest, listed listedRead[T]) (all []T, err error) {
	search := func(n int) ([]int64, error) {
		bounds := named.Args{"receivers": jsonArray(request.Receivers), "limit": n}
		return collect(s.ctx, s, scan.One[int64], s.db.sql(listed.searchSQL), listed.args, bounds)
	}
	check := func(candidates []int64, n int) (ids []int64, err error) {
		for _, id := range candidates {
			if len(ids) == n {
				break
			}
			row, found, err := readRow(s, listed.read, listed.listedSQL, listed.args, named.Args{"id": id})
			if err != nil {
				return nil, err
			}
			if found && slices.Contains(request.Receivers, listed.receiver(row)) {
				all = append(all, row)
				ids = append(ids, id)
			}
		}
		return ids, nil
	}
	keepList, err := s.db.lists.Claim(request, ahead.Rows{Search: search, Claim: check})
	if err == nil && s.db.bound == nil { // if the commit fails, these rows wait for the next search
		keepList()
	}
	return all, err
}
