package mysql

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/relayed"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/feature/unmatched"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// In the transaction, a read of the subscriptions would lock them or use an old snapshot. So a connection of the store reads
// their revision, and later calls use that answer for owners.KnownInMySQLFor.

// revisionSQL also says whether one of the receivers in @line has a placeholder.
const revisionSQL = `
SELECT COALESCE(sum(revision), 0), (SELECT id FROM waybill_delivery FORCE INDEX (by_due)
        WHERE status = 'pending' AND receiver IN (@line)` + stopsAtItsEnd + ` LIMIT 1) IS NOT NULL
  FROM waybill_subscription`

const inLineSQL = `
SELECT id FROM waybill_delivery FORCE INDEX (by_due)
 WHERE status = 'pending' AND receiver IN (@line) AND target IN (@keys) AND @visible` + stopsAtItsEnd + ` LIMIT 1`

// knownSubscribers has the subscriptions that were committed before a time of this machine.
type knownSubscribers struct {
	*subscription.Subscribers
	at      time.Time
	hasLine bool // an ordered receiver of this program had a placeholder
}

// subscribers returns the subscriptions that were committed before a time. Calls that wait together share one read. It gives
// up after a second, because the caller can also read them in its transaction.
func (d *database) subscribers(ctx context.Context, since time.Time) (knownSubscribers, error) {
	remembered := sqldb.Remembered[atomic.Pointer[knownSubscribers]](d)
	load := func() knownSubscribers {
		return *cmp.Or(remembered.Load(), &knownSubscribers{Subscribers: subscription.None})
	}
	if known := load(); known.at.After(since) {
		return known, nil
	}
	ctx, cancel := firstTry(ctx)
	defer cancel()
	select {
	case d.reading <- struct{}{}:
		defer func() { <-d.reading }()
	case <-ctx.Done():
		return knownSubscribers{}, ctx.Err()
	}
	known := load()
	if known.at.After(since) {
		return known, nil
	}
	known.at = time.Now()
	err := d.lookup(committed).ownStep(ctx, func(s *step) error { return s.readSubscribers(&known) })
	if err == nil {
		remembered.Store(&known)
	}
	return known, err
}

// readSubscribers reads the rows only if they have changed.
func (s *step) readSubscribers(known *knownSubscribers) error {
	line := []string{}
	for _, receiver := range s.db.registry.Receivers("") {
		if flow.Declared(receiver).Ordered {
			line = append(line, stored.PlaceholderReceiver(receiver.Key))
		}
	}
	read := func(r scan.Row, revision *int64) error { return r.Scan(revision, &known.hasLine) }
	revision, err := query(s, read, revisionSQL, named.Args{"line": line})
	if err != nil || revision[0] == known.Revision {
		return err
	}
	var reading subscription.Reading
	if err := s.run(reading.Statements(s.db)...); err != nil {
		return err
	}
	known.Subscribers = reading.ResultForFire(s.db, s.db.registry, s.db.logger)
	return s.readSubscribers(known) // a hand-over can have committed between the two statements
}

// lockSubscribers reads them in the transaction. Only a read with a lock sees the rows that are newer than its snapshot.
func (s *step) lockSubscribers() (*subscription.Subscribers, error) {
	var reading subscription.Reading
	reads := reading.Statements(s.db)
	for i := range reads {
		reads[i].Text += limitSQL(math.MaxInt32) + s.db.lockSQL(sqldb.ShareLock) // the program can have set sql_select_limit
	}
	err := s.run(reads...)
	return reading.ResultForFire(s.db, s.db.registry, s.db.logger), err
}

// wrotePlaceholders is set once the store has written one, because only then can a transaction have its own in a line.
type wrotePlaceholders struct{ atomic.Bool }

// deliveriesOf returns the deliveries and placeholders of plans, with the index of its plan as the event of each, and
// the marks of events that nobody receives. It replaces the plans by the results of subscription.Subscribers.Follow.
// With ordered keys it reads the subscriptions again, after their locks. Otherwise a delivery could pass the placeholder
// of the key's previous holder.
func (s *step) deliveriesOf(plans []*waybill.Plan, hasOrderedKeys bool) (all []newDelivery, marks []newMark, err error) {
	since := time.Now()
	if !hasOrderedKeys {
		since = since.Add(-owners.KnownInMySQLFor)
	}
	known, err := s.db.subscribers(s.ctx, since)
	isUnconfirmed := err != nil
	if isUnconfirmed { // the other connection is silent, or the server has refused one
		known.hasLine = true
		known.Subscribers, err = s.lockSubscribers()
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read the subscriptions: %w", err)
	}
	place := subscription.Placement{Registry: s.db.registry, Firing: relayed.From(s.ctx), Now: time.Now()}
	for i, plan := range plans {
		plans[i] = known.Follow(s.db.registry, plan, place.Firing)
	}
	s.dedupe = newDedupeKeys(known.Records, plans)
	wrote := sqldb.Remembered[wrotePlaceholders](s.db)
	if line := known.LineOf(s.db.registry, plans); line.Keys != nil && (known.hasLine || wrote.Load()) {
		var waiting []int64
		if !isUnconfirmed {
			waiting, err = s.findInLine(line)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("look for earlier events of the ordered keys: %w", err)
		}
		place.InLine = waiting != nil || isUnconfirmed
	}
	for i, plan := range plans {
		placeholders, rest := known.Placeholders(plan, place)
		if mark := known.Mark(rest, placeholders, place); mark != nil {
			marks = append(marks, newMark{mark, i})
		}
		for _, planned := range rest.Deliveries {
			all = append(all, newDelivery{PlannedDelivery: planned, event: int64(i)})
		}
		for _, placeholder := range placeholders {
			all = append(all, newDelivery{PlannedDelivery: placeholder.PlannedDelivery, event: int64(i), key: placeholder.Key})
			if flow.Declared(s.db.registry.Receiver(strings.TrimPrefix(placeholder.Receiver, stored.PlaceholderPrefix))).Ordered {
				wrote.Store(true)
			}
		}
	}
	return all, marks, nil
}

// newMark has the index of its plan.
type newMark struct {
	*unmatched.Mark
	plan int
}

// findInLine returns a placeholder of the line that is committed, or that this transaction has written.
func (s *step) findInLine(line subscription.Line) ([]int64, error) {
	args := named.Args{"line": line.Receivers, "keys": line.Keys}
	if !s.db.hasSnapshot() {
		return query(s, scan.One[int64], inLineSQL, args)
	}
	found, err := queryIn(s, s.db.lookup(committed), scan.One[int64], inLineSQL, args)
	if own := s.db.ownChanges(s.db.lookup); own != nil && found == nil && err == nil {
		return queryIn(s, own, scan.One[int64], inLineSQL, args)
	}
	return found, err
}
