package mysql

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/flow/turns"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

func (d *database) Retry(ctx context.Context, filter store.Filter) (int, error) {
	filter.Status = cmp.Or(filter.Status, waybill.Failed)
	return inAction(ctx, d.searching(), fmt.Sprintf("retry %s deliveries", filter.Status), func(s *step) (int, error) {
		s.addsRows = true
		if filter.Status.Settled() {
			return s.retrySettled(filter)
		}
		return s.retryPending(filter)
	})
}

// retryPending ends backoffs. A delivery that was never due keeps its time, unless the filter says otherwise.
func (s *step) retryPending(filter store.Filter) (int, error) {
	waits := `status = 'pending' AND ` + nextAttemptSQL + ` > @now AND ` + notNewPlaceholderSQL
	if !filter.Early {
		waits += ` AND due_at <= @now`
	}
	var args rows.Where
	text := `SELECT id FROM ` + s.db.owedRows(filter, &args) + ` AND ` + waits + ` ORDER BY id` + limitSQL(filter.Limit)
	ids, err := searchIDs(s, text, args.Args...)
	if err != nil {
		return 0, err
	}
	locked, err := s.lockOwed(cut(ids, filter.Limit), waits, nil)
	if err != nil {
		return 0, err
	}
	s.makeDue(s.db.fromNow(0), column(locked, idOfRow)...)
	return len(locked), s.requestTurnsOfChanged(locked, turns.Resume)
}

// notNewPlaceholderSQL keeps a retry from new placeholders that are due, because they would lose their order.
const notNewPlaceholderSQL = `(available_at <> ` + ownKeySQL + ` OR available_at = due_at OR target <> '')`

// makeDue gives pending rows a time that has come. A held row keeps its place among those of its key.
func (s *step) makeDue(at any, ids ...int64) {
	const assignments = `available_at = IF(` + isHeldSQL + `, available_at, @at), due_at = LEAST(due_at, @now)`
	s.update(deliveries, assignments, named.Args{"at": at}, ids...)
}

func (s *step) retrySettled(filter store.Filter) (int, error) {
	locked, err := s.lockSettled(filter, `payload IS NOT NULL`)
	if err != nil {
		return 0, err
	}
	for i, r := range locked {
		wasDue := !r.dueAt.After(r.availableAt) // even if the clock was set back
		locked[i] = r.fresh(r.dueAt)
		if filter.Early || wasDue {
			locked[i] = r.fresh(r.now)
		}
	}
	reopened, err := s.oweAgain(locked, nil)
	if err != nil {
		return 0, err
	}
	return len(reopened), flowrows.HoldDelayed(s.ctx, s.db, s, s.db.registry, column(reopened, func(r row) int64 { return r.event }))
}

// settledAttempt is the row of the history that settles a delivery.
type settledAttempt struct {
	id, delivery, event int64
	keys                [2]string
}

// lockKeysOfSettled finds the oldest settled deliveries of a filter whose events meet a condition, and locks their keys.
func (s *step) lockKeysOfSettled(filter store.Filter, ofEvent string) ([]settledAttempt, error) {
	read := func(r scan.Row, a *settledAttempt) error {
		return r.Scan(&a.id, &a.delivery, &a.event, &a.keys[0], &a.keys[1])
	}
	var args rows.Where
	text := `SELECT id, delivery_id, event_id, COALESCE(unique_key_1, ''), COALESCE(unique_key_2, '') FROM ` +
		s.db.settledRows(filter, &args) + ` AND ` + eventValue(ofEvent) + ` ORDER BY delivery_id` + limitSQL(filter.Limit)
	found, err := search(s, func(a settledAttempt) int64 { return a.delivery }, read, text, args.Args...)
	if err != nil {
		return nil, err
	}
	found = cut(found, filter.Limit)
	var keys []port.Key
	for _, a := range found {
		keys = append(keys, uniqueKeys(a.keys)...)
	}
	return found, s.lockKeyRows(keys)
}

// lockSettled locks keys first, as lockToSettle does. Then it locks the events, so that no prune deletes one meanwhile.
func (s *step) lockSettled(filter store.Filter, ofEvent string) ([]row, error) {
	found, err := s.lockKeysOfSettled(filter, ofEvent)
	if err != nil {
		return nil, err
	}
	lockedEvents, err := s.lockEvents(column(found, func(a settledAttempt) int64 { return a.event }), ofEvent)
	if err != nil {
		return nil, err
	}
	found = slices.DeleteFunc(found, func(a settledAttempt) bool {
		_, isLocked := slices.BinarySearch(lockedEvents, a.event)
		return !isLocked
	})
	return s.lockAttempts(column(found, func(a settledAttempt) int64 { return a.id }))
}

// lockEvents returns the ids in order.
func (s *step) lockEvents(ids []int64, condition string) ([]int64, error) {
	return lockExisting(s, scan.One[int64], selection{events, `id`, condition, nil, awaitLocked}, ids)
}

// lockAttempts locks rows of the history that still settle their deliveries, and sorts them by delivery.
func (s *step) lockAttempts(ids []int64) ([]row, error) {
	locked, err := lockExisting(s, scanRow, selection{history, settledColumns, isSettled, nil, awaitLocked}, ids)
	slices.SortFunc(locked, func(a, b row) int { return cmp.Compare(a.DeliveryID, b.DeliveryID) })
	return locked, err
}

// fresh returns a settled row as it is after a retry: without attempts, and due at a time or now.
func (r row) fresh(dueAt time.Time) row {
	r.attempts, r.starts, r.lastError = 0, 0, ""
	r.dueAt = clock.Latest(r.now, dueAt)
	r.availableAt = r.dueAt
	return r
}

const oweAgainSQL = `
INSERT INTO waybill_delivery (id, event_id, receiver, target, attempts, starts, max_attempts, available_at, due_at,
       claimed_by, claimed_at, last_error, unique_key_1, unique_key_2, session_id)
VALUES @rows`

// oweAgain moves rows back from the history, and returns those whose unique keys are free. A row brings its last claim
// back, so that no old message matches it. For the argument optional, see withFreeKeys.
func (s *step) oweAgain(settled []row, optional func(row) row) ([]row, error) {
	free, err := withFreeKeys(s, settled, func(r row) [2]string { return r.keys }, optional)
	s.insertAll(oweAgainSQL, column(free, func(r row) []any {
		return []any{
			r.DeliveryID, r.event, r.receiver, r.target, r.attempts, r.starts, r.maxAttempts, r.availableAt, r.dueAt,
			r.ClaimedBy, sqldb.OrNull(r.ClaimedAt), r.lastError, sqldb.OrNull(r.keys[0]), sqldb.OrNull(r.keys[1]),
			writtenBy,
		}
	}))
	s.replace(free)
	return free, err
}
