package mysql

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/heartbeat"
	"github.com/waybill-go/waybill/internal/engine/relayed"
	"github.com/waybill-go/waybill/internal/engine/tracing"
	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/turns"
)

// Without keys, Fire is two INSERTs in the transaction: see also keys.go and fire_subscribers.go. It needs no savepoint,
// which would triple its round trips, because it checks the keys before it writes.
func (d *database) Fire(ctx context.Context, tx waybill.Tx, event any) (int64, error) {
	in := d.withTx(tx)
	if err := cmp.Or(in.bound.err, d.awaitCheck(ctx)); err != nil {
		return 0, fmt.Errorf("fire %T: %w", event, err)
	}
	return store.FirstID(in.fire(ctx, callerOfFire, event))
}

func (d *database) FireAll(ctx context.Context, events ...any) (ids []int64, err error) {
	if len(events) == 0 {
		return nil, nil
	}
	wait, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	if d.bound != nil {
		if err := cmp.Or(d.bound.err, d.awaitCheck(wait)); err != nil {
			return nil, fmt.Errorf("fire: %w", err)
		}
		return d.fire(ctx, storeInTx, events...)
	}

	select {
	case d.pools.firing <- struct{}{}:
		defer func() { <-d.pools.firing }()
	case <-wait.Done():
		return nil, fmt.Errorf("fire: wait for a connection: %w", wait.Err())
	}
	err = d.inNewTx(ctx, true, func(in *database) (err error) {
		ids, err = in.fire(ctx, ownTx, events...)
		return err
	})
	if err != nil && !errors.Is(err, waybill.ErrDuplicate) {
		return nil, err
	}
	return ids, err
}

// firer is the way in which a call has reached fire.
type firer int

const (
	// callerOfFire has only the time limit of its context. It gets a savepoint if the deliveries need several statements.
	callerOfFire firer = iota
	// storeInTx has the store's timeout, and always gets a savepoint.
	storeInTx
	// ownTx has the store's timeout. It needs no savepoint, because an error rolls its transaction back.
	ownTx
)

// fire runs inside a transaction. With waybill.ErrDuplicate it returns the event that has the key.
func (d *database) fire(ctx context.Context, by firer, events ...any) (ids []int64, err error) {
	ctx, span := tracing.Fire(ctx, len(events))
	defer func() { span.End(err) }()
	plans := make([]*waybill.Plan, len(events))
	for i, event := range events {
		if plans[i], err = span.Plan(waybill.WithTx(ctx, waybill.FromSQL(d.bound.tx)), d.registry, event); err != nil {
			return nil, err
		}
		heartbeat.Fired(ctx, d.registry, plans[i])
	}

	if by != callerOfFire {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d.timeout)
		defer cancel()
	}
	err = d.savepoint(ctx, func(s *step) (err error) {
		withSavepoint := s.bounds
		if by != storeInTx {
			s.bounds = bounds{}
		}
		orderedKeys := slices.Concat(column(plans, d.orderedKeysOf)...)
		if err := s.lockOrderedKeys(orderedKeys); err != nil {
			return err
		}
		planned, err := s.deliveriesOf(plans, len(orderedKeys) > 0)
		if err != nil {
			return err
		}
		if planned, ids, err = s.takeKeysOf(plans, planned); err != nil {
			return err
		}
		if by == callerOfFire && !s.fitOneStatement(planned) {
			s.bounds, s.begun, s.sentBegin = withSavepoint, false, false // it has only taken locks so far
		}
		ids, err = s.insertPlans(plans, planned)
		return err
	})
	switch {
	case err == nil:
		return ids, nil
	case !errors.Is(err, waybill.ErrDuplicate):
		ids = nil
	}
	return ids, fmt.Errorf("fire %s: %w", store.EventNames(plans), err)
}

// takeKeysOf is takeKeys that also returns the deliveries to write. If a relay fires for a producer that has left, a
// unique key in use only drops its delivery.
func (s *step) takeKeysOf(plans []*waybill.Plan, planned []newDelivery) (_ []newDelivery, holder []int64, err error) {
	if !relayed.From(s.ctx).OnBehalf() {
		holder, err = s.takeKeys(plans)
		return planned, holder, err
	}
	onlyDedupeKey := func(plan *waybill.Plan) *waybill.Plan {
		return &waybill.Plan{Event: plan.Event, DedupeKey: plan.DedupeKey}
	}
	if holder, err = s.takeKeys(column(plans, onlyDedupeKey)); err != nil {
		return nil, holder, err
	}
	planned, err = withFreeKeys(s, planned, func(p newDelivery) [2]string { return uniqueKeysOf(p.PlannedDelivery) }, nil)
	return planned, nil, err
}

func (s *step) fitOneStatement(planned []newDelivery) bool {
	return len(planned) <= 1 || len(chunksOf(column(planned, s.deliveryRow))) == 1
}

// insertPlans takes the result of deliveriesOf.
func (s *step) insertPlans(plans []*waybill.Plan, planned []newDelivery) ([]int64, error) {
	ids, err := s.insertEvents(plans)
	if err != nil {
		return nil, err
	}
	for i, p := range planned {
		planned[i].event = ids[p.event]
	}
	s.insertDeliveries(planned)
	if err := s.flush(); err != nil {
		if s.bounds.undo == nil { // the caller could ignore the error, and commit
			s.deleteFired(ids)
		}
		return nil, err
	}
	return ids, nil
}

// deleteFired removes events that have not got their deliveries, even if the context has ended. If that fails too, the
// connection or the transaction has ended.
func (s *step) deleteFired(ids []int64) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), s.db.timeout)
	defer cancel()
	cleanUp := &step{ctx: ctx, db: s.db, session: s.session}
	cleanUp.delete(events, ids...)
	_ = cleanUp.flush()
}

const insertEventsSQL = `
INSERT INTO waybill_event (uid, name, version, payload, headers, recorded_at, occurred_at, not_before, dedupe_key,
       correlation_id, causation_id, suppressed, keep_seconds, session_id)
VALUES @rows`

// insertEvents relies on InnoDB, which gives the rows of one INSERT … VALUES ids at equal distances.
func (s *step) insertEvents(plans []*waybill.Plan) (ids []int64, err error) {
	s.begin()
	distance := []int64{1}
	if len(plans) > 1 {
		if distance, err = query(s, scan.One[int64], `SELECT @@auto_increment_increment`); err != nil {
			return nil, err
		}
	}
	for _, some := range chunksOf(column(plans, s.eventRow)) {
		first, err := s.insert(insertEventsSQL, named.Args{"rows": some})
		if numberOf(err) == errNullValue {
			return nil, errTxEnded
		}
		if err != nil {
			return nil, err
		}
		for n := range int64(len(some)) {
			ids = append(ids, first+n*distance[0])
		}
	}
	return ids, nil
}

func (s *step) eventRow(plan *waybill.Plan) []any {
	event, uid := plan.Event, uuid.NewString()
	var headers []byte
	if len(event.Headers) > 0 {
		headers, _ = json.Marshal(event.Headers) // cannot fail on text
	}
	var guarded any = uid
	if s.db.server.Load().isMariaDB { // MySQL has no such variable
		guarded = expression{`IF(@@in_transaction, %s, NULL)`, []any{uid}}
	}
	return []any{
		guarded, event.Name, event.Version, string(event.Payload), sqldb.OrNull(string(headers)), s.db.fromNow(0),
		sqldb.OrNull(event.OccurredAt), sqldb.OrNull(plan.DueAt), sqldb.OrNull(plan.DedupeKey),
		cmp.Or(event.CorrelationID, uid), sqldb.OrNull(event.CausationID), sqldb.OrNull(plan.Suppressed),
		sqldb.OrNull(int64((plan.Keep + time.Second - 1) / time.Second)), thisSession,
	}
}

const insertDeliveriesSQL = `
INSERT INTO waybill_delivery (event_id, receiver, target, max_attempts, available_at, due_at, unique_key_1, unique_key_2,
       session_id)
VALUES @rows`

// newDelivery is a row of insertDeliveriesSQL.
type newDelivery struct {
	waybill.PlannedDelivery
	event    int64
	key      stored.Key // its available_at, if it is held or a new placeholder
	ordinary bool       // keeps it from being held
}

// insertDeliveries holds the rows that must wait for the turn of their key.
func (s *step) insertDeliveries(planned []newDelivery) {
	var held turns.Fired
	values := column(planned, func(p newDelivery) []any {
		if p.key == 0 && !p.ordinary {
			p.key = held.Hold(s.db.registry, p.PlannedDelivery)
		}
		return s.deliveryRow(p)
	})
	s.requestTurnsOfFired(held)
	s.insertAll(insertDeliveriesSQL, values)
	s.addsRows = len(values) > 0
}

func (s *step) deliveryRow(p newDelivery) []any {
	due := s.db.fromNow(p.Delay)
	if !p.DueAt.IsZero() {
		due = expression{`GREATEST(%s, %s)`, []any{s.db.fromNow(0), p.DueAt}}
	}
	var availableAt any = due
	if p.key != 0 {
		availableAt = p.key
	}
	keys := uniqueKeysOf(p.PlannedDelivery)
	return []any{
		p.event, p.Receiver, p.Target, p.MaxAttempts, availableAt, due, sqldb.OrNull(keys[0]), sqldb.OrNull(keys[1]),
		thisSession,
	}
}

// requestTurnsOfFired makes a claim look at the keys of new held rows. It precedes them, because a held row without its
// request would never run. So it does not know their first id.
func (s *step) requestTurnsOfFired(held turns.Fired) {
	s.insertAll(insertRequestsSQL, column(held.Sorted(), func(key turns.ReceiverKey) []any {
		return []any{key.Receiver, key.Key, s.db.fromNow(0), 0, nil}
	}))
}

func uniqueKeysOf(planned waybill.PlannedDelivery) (keys [2]string) {
	copy(keys[:], planned.UniqueKeys)
	return keys
}
