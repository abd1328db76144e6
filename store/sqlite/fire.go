package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/tracing"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
	"github.com/waybill-go/waybill/store/internal/turns"
)

func (d *database) Fire(ctx context.Context, tx waybill.Tx, event any) (int64, error) {
	callers, err := callersTx(tx)
	if err != nil {
		return 0, fmt.Errorf("fire %T: %w", event, err)
	}
	return store.FirstID(d.withTx(callers).FireAll(ctx, event))
}

// callersTx returns the transaction that waybill.FromSQL was given.
func callersTx(tx waybill.Tx) (*sql.Tx, error) {
	if tx == nil {
		return nil, store.ErrNoTx
	}
	from, ok := tx.(interface{ SQLConn() any })
	if !ok {
		return nil, fmt.Errorf("%T is not a transaction of SQLite: pass waybill.FromSQL(tx)", tx)
	}
	// sqlx, bun and GORM wrap the transaction.
	for conn := from.SQLConn(); conn != nil; conn = store.Embedded[interface{ Commit() error }](conn) {
		if callers, ok := conn.(*sql.Tx); ok && callers != nil {
			return callers, nil
		}
	}
	return nil, fmt.Errorf("%T is not a transaction: begin one with Store.DB, or call FireNow", from.SQLConn())
}

// FireAll writes events and their deliveries, all or none. In a caller's transaction it is
// a savepoint, because an event without its deliveries must not be committed.
func (d *database) FireAll(ctx context.Context, events ...any) (ids []int64, err error) {
	err = d.step(ctx, func(s *step) (err error) {
		ids, err = s.fire(events...)
		return err
	})
	if err != nil && !errors.Is(err, waybill.ErrDuplicate) {
		return nil, err
	}
	return ids, err
}

func (s *step) fire(events ...any) (ids []int64, err error) {
	if len(events) == 0 {
		return nil, nil
	}
	ctx, span := tracing.Fire(s.ctx, len(events))
	defer func() { span.End(err) }()
	plans := make([]*waybill.Plan, len(events))
	for i, event := range events {
		plan, err := span.Plan(waybill.WithTx(ctx, waybill.FromSQL(s.Tx)), s.db.registry, event)
		if err != nil {
			return nil, err
		}
		plans[i] = plan
	}
	if ids, err = s.insert(plans); err != nil {
		return ids, fmt.Errorf("fire %s: %w", store.EventNames(plans), err)
	}
	return ids, nil
}

func (s *step) insert(plans []*waybill.Plan) ([]int64, error) {
	// Other writes go on, because the deliveries in a deleted file can only run now.
	if err := s.db.files.check(); err != nil {
		return nil, err
	}
	if earlier, err := s.findDuplicate(plans); err != nil {
		return earlier, err
	}
	ids := make([]int64, 0, len(plans))
	for chunk := range slices.Chunk(plans, eventsPerInsert) {
		inserted, err := s.insertEvents(chunk)
		if err != nil {
			return nil, err
		}
		ids = append(ids, inserted...)
	}
	if _, err := s.insertDeliveries(plans, ids); err != nil {
		return nil, err
	}
	return ids, nil
}

// holderSQL finds the event that has a key, by store.Key.Place. It names the indexes, because
// with the statistics of a small table SQLite would read the whole table.
var holderSQL = [...]string{
	`SELECT id FROM waybill_event WHERE dedupe_key = ?`,
	`SELECT event_id FROM waybill_delivery INDEXED BY waybill_delivery_unique_key_1 WHERE unique_key_1 = ?`,
	`SELECT event_id FROM waybill_delivery INDEXED BY waybill_delivery_unique_key_2 WHERE unique_key_2 = ?`,
}

// findDuplicate looks for keys that are in use before anything is written. No other
// transaction can use one of them before this one ends.
func (s *step) findDuplicate(plans []*waybill.Plan) (earlier []int64, err error) {
	all := store.Keys{}
	for _, plan := range plans {
		keys, err := all.Add(plan)
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			earlier, err := collect(s.ctx, s, scan.One[int64], s.db.sql(holderSQL[key.Place]), key.Text)
			if err != nil {
				return nil, fmt.Errorf("look for key %q: %w", key.Text, err)
			}
			if len(earlier) > 0 {
				return earlier, key.InUse()
			}
		}
	}
	return nil, nil
}

// Payloads are parameters of their own, because they can be large. A statement has few events,
// because the driver's time to bind parameters grows with the square of their number.
const (
	insertEventsHead = `
INSERT INTO waybill_event (uid, name, version, payload, headers, recorded_at, dedupe_key, occurred_at,
       correlation_id, causation_id, suppressed, keep_seconds) VALUES `
	insertEventsRow = `(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`
	eventsPerInsert = 25
)

func (s *step) insertEvents(plans []*waybill.Plan) ([]int64, error) {
	var args []any
	for _, plan := range plans {
		event := plan.Event
		var headers any
		if len(event.Headers) > 0 {
			text, err := json.Marshal(event.Headers)
			if err != nil {
				return nil, fmt.Errorf("encode headers: %w", err)
			}
			headers = string(text)
		}
		uid := uuid.NewString()
		args = append(args, uid, event.Name, event.Version, string(event.Payload), headers, s.now, orNull(plan.DedupeKey), micros(event.OccurredAt),
			cmp.Or(event.CorrelationID, uid), orNull(event.CausationID), orNull(plan.Suppressed), orNull(int64((plan.Keep+time.Second-1)/time.Second)))
	}
	values := strings.Repeat(", "+insertEventsRow, len(plans))[len(", "):]
	ids, err := collect(s.ctx, s, scan.One[int64], s.db.sql(insertEventsHead)+values+" RETURNING id", args...)
	if err != nil {
		return nil, err
	}
	if len(ids) != len(plans) {
		return nil, fmt.Errorf("%d events got %d ids", len(plans), len(ids))
	}
	slices.Sort(ids) // ids grow with the rows; the order of RETURNING is not guaranteed
	return ids, nil
}

const insertDeliverySQL = `
INSERT INTO waybill_delivery (event_id, receiver, target, target_digest, max_attempts, available_at, due_at, unique_key_1, unique_key_2)
VALUES (?1, ?2, ?3, ?4, ?5, COALESCE(?9, ?6), ?6, ?7, ?8) ON CONFLICT DO NOTHING`

// insertDeliveries leaves out deliveries with a unique key that is in use, and returns how many
// it has written.
func (s *step) insertDeliveries(plans []*waybill.Plan, events []int64) (written int, err error) {
	due := map[string]bool{} // receivers
	var held turns.Fired
	for i, plan := range plans {
		for _, planned := range plan.Deliveries {
			dueAt := s.now + planned.Delay.Microseconds()
			if !planned.DueAt.IsZero() {
				dueAt = max(s.now, planned.DueAt.UnixMicro())
			}
			if dueAt == s.now {
				due[planned.Receiver] = true
			}
			keys := append(slices.Clip(planned.UniqueKeys), "", "")
			inserted, err := s.change(insertDeliverySQL, events[i], planned.Receiver, planned.Target, store.TargetDigest(planned.Target), planned.MaxAttempts, dueAt,
				orNull(keys[0]), orNull(keys[1]), orNull(int64(held.Hold(s.db.registry, planned))))
			if err != nil {
				return 0, fmt.Errorf("insert a delivery for receiver %s: %w", planned.Receiver, err)
			}
			written += int(inserted)
		}
	}
	s.db.notifyAtCommit(due, false)
	return written, s.noteFired(held, written)
}
