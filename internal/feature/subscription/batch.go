package subscription

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/relayed"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/panics"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/unmatched"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/storage/replay"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// owedPlaceholder is a placeholder that can be planned now.
type owedPlaceholder struct {
	id, event int64
	attempts  int
	late      bool      // it was set aside or retried, so later placeholders can have passed it
	now       time.Time // of the database
	// delivery has a Target if the firing program has computed it. Otherwise its DueAt is the time of the event.
	delivery waybill.PlannedDelivery
}

// owedColumns are the first columns of scanOwed. The late flag and the time follow.
const owedColumns = `id, event_id, attempts, target, max_attempts, due_at,
       COALESCE(unique_key_1, ''), COALESCE(unique_key_2, '')`

// scanOwed reads a row of statements.next.
func scanOwed(r scan.Row, n *owedPlaceholder) error {
	var keys [2]string
	err := r.Scan(&n.id, &n.event, &n.attempts, &n.delivery.Target, &n.delivery.MaxAttempts,
		scan.Time(&n.delivery.DueAt), &keys[0], &keys[1], &n.late, scan.Time(&n.now))
	if keys != [2]string{} {
		n.delivery.UniqueKeys = keys[:]
	}
	return err
}

func (n owedPlaceholder) hasKey() bool { return n.delivery.Target != "" }

// Batch is one try of Table.Plan.
type Batch struct {
	replay        *replay.Replay
	db            sqldb.Tables  // outside of the batch's transaction
	timeout       time.Duration // of the store's calls
	poolFullSince func() time.Time
	rules         flow.Rules
	limit         int
	reg           *waybill.Registry
	known         *Subscribers
	// upToEvent is the newest event that may be planned while marked events are being put in line. Otherwise it is 0.
	upToEvent int64

	planned []owedPlaceholder
	rows    []Delivery // their deliveries
	failed  []failedPlaceholder
	more    bool // other placeholders can be due

	removed int
	skipped bool // some placeholders were locked
	refused bool // Insert has failed
}

// Read computes the deliveries of the next placeholders, and reports whether there is something to write. The
// program's functions get half of the store's timeout.
//
// For an ordered receiver, a batch writes nothing behind a placeholder that fails. So the failure is recorded before
// another one passes it. But the batch tries the later ones too, so that many failures share one wait.
func (b *Batch) Read(ctx context.Context, tables Reader, timeout time.Duration) (write bool, err error) {
	b.timeout = timeout
	placeholders, events, err := b.next(ctx, tables)
	if err != nil {
		return false, err
	}
	began := time.Now()
	done := map[int64]bool{} // a renamed receiver has a placeholder of an event for each name
	blocked := false
	for i, p := range placeholders {
		var rows []Delivery
		var failure failedPlaceholder
		switch event := events[p.event]; {
		case p.hasKey():
			rows = []Delivery{b.rowOf(p, p.delivery)}
		case event == nil && i > 0: // it is beyond BatchBytes
			b.more = true
			return len(b.planned) > 0, nil
		case event == nil:
			failure = b.fail(p, errors.New("the event does not exist: cancel its delivery"), noPatience)
		case !done[p.event]:
			rows, failure = b.plan(ctx, tables, p, event)
		}
		switch {
		case errors.Is(failure.err, context.DeadlineExceeded) && !b.poolFullSince().IsZero():
			return false, ErrBusy // the targets function may have waited for the pool, so the placeholder keeps its place
		case failure.err != nil:
			b.failed = append(b.failed, failure)
			blocked = blocked || (b.rules.Ordered && !p.late)
		case blocked:
			b.more = true
		default:
			b.planned = append(b.planned, p)
			b.rows = append(b.rows, rows...)
			done[p.event] = true
		}
		if time.Since(began) > planningFor || len(b.rows) >= replay.RowsAtOnce {
			b.more = true
			break
		}
	}
	return len(b.planned) > 0, nil
}

// next returns the new placeholders by id and then the late ones, and their events by id.
func (b *Batch) next(ctx context.Context, tables Reader) ([]owedPlaceholder, map[int64]*waybill.Event, error) {
	all, err := b.readNext(ctx, tables.Tables())
	if err != nil || len(all) == 0 {
		return nil, nil, err
	}
	isOthers := func(name string) bool { return b.known.Records.IsOthers(name, b.reg.Service()) }
	if slices.ContainsFunc(b.replay.Keys, isOthers) { // it has just been handed over
		return nil, nil, nil
	}
	b.more = len(all) >= b.limit
	slices.SortFunc(all, func(x, y owedPlaceholder) int { return cmp.Compare(x.id, y.id) })
	if b.upToEvent != 0 {
		slices.SortStableFunc(all, func(x, y owedPlaceholder) int { return cmp.Compare(x.event, y.event) })
		b.more = b.more || all[len(all)-1].event > b.upToEvent
		all = slices.DeleteFunc(all, func(n owedPlaceholder) bool { return n.event > b.upToEvent })
	}
	fresh := slices.DeleteFunc(slices.Clone(all), func(n owedPlaceholder) bool { return n.late })
	late := slices.DeleteFunc(all, func(n owedPlaceholder) bool { return !n.late })
	placeholders := slices.Concat(fresh, late)
	placeholders = placeholders[:min(len(placeholders), b.limit)]

	var ids []int64
	for _, p := range placeholders {
		if !p.hasKey() {
			ids = append(ids, p.event)
		}
	}
	if len(ids) == 0 {
		return placeholders, nil, nil
	}
	found, err := tables.ReadEvents(ctx, ids)
	events := map[int64]*waybill.Event{}
	for _, event := range found {
		events[event.ID] = event
	}
	return placeholders, events, err
}

// readNext reads the subscriptions and the marks after the placeholders. It makes its transaction the only one that plans for
// the receiver.
func (b *Batch) readNext(ctx context.Context, db sqldb.Tables) (placeholders []owedPlaceholder, err error) {
	sql := feature.SQL(db)
	receivers, order := stored.PlaceholderReceivers(b.replay.Keys), byID
	if b.upToEvent != 0 {
		order = byEvent
	}
	next, args := sql.next(db, receivers, order)
	var known Reading
	var marks []unmatched.Group
	reads := append([]sqldb.Statement{
		sqldb.Query(&placeholders, scanOwed, next, args, named.Args{"receivers": receivers, "limit": b.limit}),
	}, known.Statements(db)...)
	if b.rules.Ordered && order == byID {
		reads = append(reads, unmatched.In(db).Statement(&marks))
	}
	locked, err := sql.lock(b.replay.Keys)(ctx, db, reads...)
	switch b.known = known.Result(); {
	case err != nil:
		return nil, err
	case !locked:
		return nil, ErrBusy
	case !slices.Equal(b.known.Records.KeysOf(b.reg, b.replay.Receiver.Key), b.replay.Keys):
		return nil, errOtherNames
	case len(placeholders) > 0 && b.known.concernsMarks(marks, b.replay.Keys):
		return nil, errMarks
	}
	return placeholders, nil
}

// errOtherNames ends a batch that hasn't locked and read all names of its receiver, because a rename has just been recorded.
var errOtherNames = errors.New("the receiver has other names now")

// order is how a planner reads new placeholders.
type order string

const (
	byID    order = `id`
	byEvent order = `event_id, id`
)

// plan returns the deliveries of an event, or a failure with an error.
//
// It tries the key of a newer version, although this release cannot run the event. The delivery then waits for the
// newer release, and only its key waits with it. Targets are not tried, because a wrong list would lose deliveries.
func (b *Batch) plan(
	ctx context.Context, tables Reader, p owedPlaceholder, event *waybill.Event,
) (rows []Delivery, failure failedPlaceholder) {
	tooNew := b.replay.Receiver.Accepts(event)
	switch {
	case !receives(b.replay.Receiver, event.Name):
		return nil, b.undeclared(p, event)
	case tooNew != nil && (!b.rules.Ordered || b.replay.HasTargets()):
		return nil, b.fail(p, tooNew, longPatience)
	}
	plan, err := b.call(ctx, tables, event)
	switch {
	case err != nil && tooNew != nil:
		return nil, b.fail(p, tooNew, longPatience)
	case err != nil && (b.replay.HasTargets() || errors.Is(err, relayed.ErrSlow)):
		return nil, b.fail(p, err, shortPatience)
	case err != nil: // a key depends only on its event, so another try would fail too
		return nil, b.fail(p, err, noPatience)
	}
	for _, planned := range plan.Deliveries {
		planned.DueAt = b.dueAt(p, *event, planned)
		rows = append(rows, b.rowOf(p, planned))
	}
	return rows, failedPlaceholder{}
}

// dueAt counts the delay of work that can expire from the placeholder's time, which is earlier than the event's if that
// was fired late. With Latest, a delay that isn't over stays whole, as it does in Fire.
func (b *Batch) dueAt(p owedPlaceholder, event waybill.Event, planned waybill.PlannedDelivery) time.Time {
	stillGathers := b.rules.Latest && p.now.Sub(p.delivery.DueAt) < planned.Delay
	if b.replay.Receiver.ExpiresAfter > 0 && !stillGathers {
		event.RecordedAt = clock.Earliest(event.RecordedAt, p.delivery.DueAt)
	}
	return b.replay.DueAt(&event, planned)
}

// call calls the receiver's key or targets function.
func (b *Batch) call(ctx context.Context, tables Reader, event *waybill.Event) (_ *waybill.Plan, err error) {
	defer panics.Catch(&err)
	if b.replay.HasTargets() {
		ctx = withFailedDelivery(ctx, event)
	}
	deadline := time.Now().Add(b.timeout / 2)
	// A targets function could continue to use its transaction after such a rollback.
	if b.db.Dialect().CancelRollsBack || !b.replay.HasTargets() {
		return tables.Plan(relayed.With(ctx, relayed.Firing{Deadline: deadline}), event)
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	return tables.Plan(ctx, event)
}

// rowOf has Latest compare the row with its key's newest event if the placeholder has ever failed. It does not for
// other placeholders, because an older event can commit late, and a receiver that reads the state needs its run.
func (b *Batch) rowOf(p owedPlaceholder, planned waybill.PlannedDelivery) Delivery {
	planned.Receiver = b.replay.Receiver.Key
	if b.replay.Receiver.ExpiresAfter > 0 {
		planned.WaitingSince = p.delivery.DueAt
	}
	ordinary := !b.rules.Holds(false, p.late || p.attempts > 0) // the store knows whether the row is delayed
	return Delivery{PlannedDelivery: planned, Event: p.event, Ordinary: ordinary, placeholder: p}
}

// Write replaces the placeholders by their deliveries.
func (b *Batch) Write(ctx context.Context, tables Writer) error {
	var ids, events []int64
	for _, p := range b.planned {
		ids = append(ids, p.id)
	}
	removed, err := tables.Remove(ctx, ids)
	if err != nil {
		return err
	}
	b.removed, b.skipped = len(removed), len(removed) < len(ids)
	if b.skipped && b.rules.Ordered { // the transaction that is cancelling a placeholder can still roll back
		return ErrBusy
	}
	for _, p := range b.planned {
		if slices.Contains(removed, p.id) {
			events = append(events, p.event)
		}
	}
	isSkipped := func(r Delivery) bool { return !slices.Contains(removed, r.placeholder.id) }
	rows := slices.DeleteFunc(slices.Clone(b.rows), isSkipped)
	if rows, err = withoutExisting(ctx, tables, events, rows); err != nil || len(rows) == 0 {
		return err
	}
	if err := b.chooseNames(ctx, tables, rows); err != nil {
		return err
	}
	err = tables.Insert(ctx, rows)
	b.refused = err != nil
	return err
}

// withoutExisting leaves out the rows that the receiver has already, from a replay or under another name. It also
// removes the events' placeholders of other names, because a release that knows only such a name would plan them again.
func withoutExisting(ctx context.Context, tables Writer, events []int64, rows []Delivery) ([]Delivery, error) {
	existing, err := tables.Existing(ctx, events)
	if err != nil {
		return nil, err
	}
	var twins []int64
	hasAny, has := map[int64]bool{}, map[replay.DeliveryKey]bool{}
	for _, d := range existing {
		if d.StandsForAll() && d.SettledAt.IsZero() {
			twins = append(twins, d.ID)
			continue
		}
		hasAny[d.Event], has[d.DeliveryKey] = true, true
	}
	if len(twins) > 0 {
		removed, err := tables.Remove(ctx, twins)
		if err != nil || len(removed) < len(twins) {
			return nil, cmp.Or(err, ErrBusy)
		}
	}
	return slices.DeleteFunc(rows, func(row Delivery) bool {
		if row.placeholder.hasKey() {
			return has[replay.DeliveryKey{Event: row.Event, Target: row.Target}] || has[replay.DeliveryKey{Event: row.Event}]
		}
		return hasAny[row.Event]
	}), nil
}
