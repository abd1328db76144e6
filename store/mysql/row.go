package mysql

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// row is a locked delivery. It is owed, or it is the attempt in the history that has settled it.
type row struct {
	waybill.Message                     // the last claim
	place                         int64 // its id in its table
	event                         int64
	receiver, target              string
	attempts, starts, maxAttempts int
	availableAt, dueAt            time.Time // in a settled row, availableAt is the time at which it ended
	enqueuedAt, takenAt           time.Time
	lastError                     string
	keys                          [2]string
	running, interrupted          bool
	now                           time.Time // of the store, when the row was locked
}

const (
	commonColumns = `id, event_id, receiver, target, attempts, starts, max_attempts, due_at, claimed_by, claimed_at,
       enqueued_at, taken_at, COALESCE(unique_key_1, ''), COALESCE(unique_key_2, ''), @now`
	owedColumns = commonColumns + `, id, available_at, last_error,
       status = 'claimed' AND taken_at IS NOT NULL, cancelled_at IS NOT NULL`
	settledColumns = commonColumns + `, delivery_id, ended_at, error, false, false`
)

func scanRow(r scan.Row, into *row) error {
	return r.Scan(&into.place, &into.event, &into.receiver, &into.target, &into.attempts, &into.starts, &into.maxAttempts,
		scan.Time(&into.dueAt), &into.ClaimedBy, scan.Time(&into.ClaimedAt), scan.Time(&into.enqueuedAt),
		scan.Time(&into.takenAt), &into.keys[0], &into.keys[1], scan.Time(&into.now),
		&into.DeliveryID, scan.Time(&into.availableAt), &into.lastError, &into.running, &into.interrupted)
}

func placeOf(r row) int64 { return r.place }

func idOfRow(r row) int64 { return r.DeliveryID }

// lockOwed locks those of the deliveries that meet a condition. It waits for other locks.
func (s *step) lockOwed(ids []int64, condition string, args named.Args) ([]row, error) {
	return lockExisting(s, scanRow, selection{deliveries, owedColumns, condition, args, awaitLocked}, ids)
}

// lockToSettle is lockOwed for deliveries that an operator ends. It locks their unique keys first, as Fire does.
// Otherwise two transactions that replace the same task could each hold one of the two locks.
func (s *step) lockToSettle(filter store.Filter, condition string) ([]row, error) {
	found, err := s.searchOwed(filter, condition)
	if err == nil {
		err = s.lockKeyRows(slices.Concat(column(found, func(k keyedRow) []port.Key { return uniqueKeys(k.keys) })...))
	}
	if err != nil {
		return nil, err
	}
	return s.lockOwed(column(found, func(k keyedRow) int64 { return k.id }), condition, nil)
}

// lockClaimed returns the rows that the claims hold, by id. Its condition has the times of the claims, so that it
// keeps no lock on a row with another claim.
func (s *step) lockClaimed(claims []waybill.Message, how string) (map[int64]row, error) {
	times := slices.Compact(column(claims, func(m waybill.Message) int64 { return m.ClaimedAt.UnixMicro() }))
	held := selection{deliveries, owedColumns, `status = 'claimed' AND claimed_at IN (@times)`, named.Args{"times": times}, how}
	found, err := lock(s, scanRow, held, column(claims, idOfMessage))
	return byID(found, idOfRow), err
}

func idOfMessage(m waybill.Message) int64 { return m.DeliveryID }

// nextClaimSQL is nextClaim for the same @now.
const nextClaimSQL = `claimed_at = GREATEST(@now, COALESCE(claimed_at + 1, @now))`

// nextClaim returns a time after the last claim of a row, even if the clock was set back. So an old message never
// matches again.
func nextClaim(now, last time.Time) time.Time { return clock.Latest(now, last.Add(time.Microsecond)) }

const (
	recordSQL          = intoHistory + ` VALUES @rows`
	recordFailuresSQL  = `INSERT INTO waybill_history (` + attemptColumns + `, failure_event, failure_unreceived) VALUES @rows`
	recordExpiriesSQL  = `INSERT INTO waybill_history (` + attemptColumns + `, has_expired) VALUES @rows`
	recordDeferralsSQL = `INSERT INTO waybill_history (` + attemptColumns + `, deferred_as) VALUES @rows`
	intoHistory        = `INSERT INTO waybill_history (` + attemptColumns + `)`
	attemptColumns     = `delivery_id, event_id, receiver, target, outcome, attempts, starts, max_attempts, due_at,
       claimed_by, claimed_at, enqueued_at, taken_at, ended_at, answer, error, unique_key_1, unique_key_2, session_id`
)

// attempt returns the values of recordSQL.
func (r row) attempt(outcome, answer string, endedAt time.Time) []any {
	return []any{
		r.DeliveryID, r.event, name(r.receiver), r.target, name(outcome), r.attempts, r.starts, r.maxAttempts, r.dueAt,
		name(r.ClaimedBy), sqldb.OrNull(r.ClaimedAt), sqldb.OrNull(r.enqueuedAt), sqldb.OrNull(r.takenAt), endedAt,
		answer, r.lastError, sqldb.OrNull(r.keys[0]), sqldb.OrNull(r.keys[1]), writtenBy,
	}
}

// recordWithoutRun adds the outcome that an operator has given to rows.
func (s *step) recordWithoutRun(locked []row, outcome, answer string) {
	s.insertAll(recordSQL, column(locked, func(r row) []any {
		r.enqueuedAt, r.takenAt = time.Time{}, time.Time{}
		return r.attempt(outcome, answer, r.now)
	}))
}

// replace marks attempts in the history that no longer settle their deliveries.
func (s *step) replace(settled []row) {
	if len(settled) > 0 {
		s.update(history, `retried_at = @now`, named.Args{"now": settled[0].now}, column(settled, placeOf)...)
	}
}
