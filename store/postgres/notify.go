package postgres

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// Notify wakes up a lane's relays, or those of all lanes if lane is empty. You only need it if your own SQL has made
// deliveries due. On a store from [Store.WithTx], it takes effect when you commit. It respects [Options.PollOnly] and
// [Options.NotifyInterval].
func (s *Store) Notify(ctx context.Context, lane string) error {
	o := s.operations
	if o.pollOnly || !o.notices.allow(lane, time.Now()) {
		return nil
	}
	if err := o.WriteAndNotify(ctx, lane); err != nil {
		return fmt.Errorf("notify the relays: %w", err)
	}
	return nil
}

// dueChannel carries the names of lanes with new rows that are due.
func (o *operations) dueChannel() string { return o.namespace + "_due" }

// notify sends a notification for each payload when the transaction commits.
func (o *operations) notify(channel string, payloads ...string) statement {
	return exec(`SELECT pg_notify($1::text, payload) FROM unnest($2::text[]) AS payload`, channel, payloads)
}

// notifyLane is for what operators do: it has no limit. An empty lane means all.
func (o *operations) notifyLane(lane string) []statement {
	if o.pollOnly {
		return nil
	}
	return []statement{o.notify(o.dueChannel(), lane)}
}

func (o *operations) laneOf(receiver string) string { return rows.ReceiverLane(o.registry, receiver) }

// notifyFired returns the statements that notify the lanes of placeholders and of deliveries that are due now or very soon,
// within the limit. Relays find what is due later by polling.
func (o *operations) notifyFired(batch *firedEvents) (statements []statement, notified []string) {
	if o.pollOnly {
		return nil, nil
	}
	now := time.Now()
	lanes, dueSoon := slices.Clone(batch.placeholderLanes), false
	for _, plan := range batch.plans {
		for _, d := range plan.Deliveries {
			wait := d.Delay
			if !d.DueAt.IsZero() {
				wait = d.DueAt.Sub(now)
			}
			dueSoon = dueSoon || (wait > 0 && wait < store.NotifiedFor)
			lane := o.laneOf(d.Receiver)
			if recorded := batch.assumed.known.Records.Receiver(d.Receiver); lane == "" && recorded != nil {
				lane = recorded.Lane
			}
			if wait < store.NotifiedFor && !slices.Contains(lanes, lane) {
				lanes = append(lanes, lane)
			}
		}
	}
	var allowed, spare []string
	for _, lane := range lanes {
		afterPause := o.notices.fired(lane, now)
		switch o.notices.take(lane, now) {
		case lone:
			if !dueSoon {
				lane += stored.LoneNote
			}
			fallthrough
		case ordinary:
			allowed = append(allowed, lane)
		case firstLeftOut:
			go o.revokeLone(lane)
			fallthrough
		case leftOut:
			if afterPause && !o.registry.Lanes()[lane].External { // the relay of an Outbox gathers batches
				spare = append(spare, lane)
			}
		}
	}
	if len(allowed) > 0 {
		statements = append(statements, o.adapt(o.notify(o.dueChannel(), allowed...)))
	}
	if len(spare) > 0 {
		read := func(r scan.Row, sent *int64) error {
			err := r.Scan(sent)
			if *sent == 0 {
				o.notices.overlapped(now)
			}
			return err
		}
		statements = append(statements, o.adapt(query(new([]int64), read, notifyAloneSQL, o.dueChannel(), spare)))
	}
	return statements, slices.Concat(allowed, spare)
}

// revokeLone tells the relays to keep looking after all, because the limit has begun to leave out notifications. The ones
// before that can all be in a single transaction that is still open, such as an import, so this uses its own.
func (o *operations) revokeLone(lane string) {
	if o.pool != nil {
		outside := o.outsideTx().withTimeout(store.NotifiedFor)
		_ = outside.unflushed().send(context.Background(), outside.notify(o.dueChannel(), lane)) // they poll anyway
	}
}

// notifySoon follows a change that makes rows pending again within store.NotifiedFor. The relay that has answered their lone
// notification is no longer looking.
func (o *operations) notifySoon(ctx context.Context, receivers []string) {
	lanes := slices.Compact(slices.Sorted(slices.Values(column(receivers, o.laneOf))))
	lanes = slices.DeleteFunc(lanes, func(lane string) bool { return o.pollOnly || !o.notices.allow(lane, time.Now()) })
	if len(lanes) > 0 {
		_ = o.unflushed().send(ctx, o.notify(o.dueChannel(), lanes...)) // they poll anyway
	}
}

// notifyAloneSQL sends notifications beyond the limit, unless another open transaction has done so. It never waits.
// Even one such transaction at a time would keep the server's lock busy if commits are slow or many processes fire.
// So after an overlap, a process keeps to the limit for overlapRest.
const notifyAloneSQL = `
SELECT count(pg_notify($1::text, payload)) FROM unnest($2::text[]) AS payload
 WHERE pg_try_advisory_xact_lock(/*name*/'waybill.event'::regclass::oid::integer, 0)`

const overlapRest = time.Second

// notices limits the notifications that Fire sends for each lane. A transaction that
// notifies takes a lock of the whole server when it commits. A row without a notification waits
// some milliseconds, because a notified relay keeps looking for store.NotifiedFor.
type notices struct {
	burst    int           // at once; 0 is no limit
	interval time.Duration // between the following ones
	pause    time.Duration // without events, after which one may exceed the limit; 0 is never

	mu      sync.Mutex
	full    map[string]time.Time // when each lane may send a whole burst again
	last    map[string]time.Time // the last event of each lane
	wasLone map[string]bool      // no notification has been left out since the lane's last lone one
	rest    time.Time            // until then, the limit has no exception
}

func newNotices(interval time.Duration) *notices {
	n := &notices{interval: interval, full: map[string]time.Time{}, last: map[string]time.Time{}, wasLone: map[string]bool{}}
	switch {
	case interval == 0:
		n.burst = 10
		n.interval = 50 * time.Millisecond
		n.pause = 5 * time.Millisecond // at higher rates, the relay's polls find batches, which cost less
	case interval > 0:
		n.burst = 1
	}
	return n
}

// fired records an event for a lane, and reports whether it follows a pause.
func (n *notices) fired(lane string, now time.Time) (afterPause bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	afterPause = n.pause > 0 && now.Sub(n.last[lane]) >= n.pause && now.After(n.rest)
	n.last[lane] = now
	return afterPause
}

func (n *notices) overlapped(now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rest = now.Add(overlapRest)
}

// notice is what the limit makes of a notification.
type notice int

const (
	lone         notice = iota // half of the burst is left
	ordinary                   // it is sent, but the next ones may not be
	firstLeftOut               // since a lone one, which the relays are relying on
	leftOut
)

func (n *notices) allow(lane string, now time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.spend(lane, now) <= ordinary
}

// take is allow for Fire.
func (n *notices) take(lane string, now time.Time) notice {
	n.mu.Lock()
	defer n.mu.Unlock()
	found := n.spend(lane, now)
	if found == lone {
		n.wasLone[lane] = true
	} else if found == leftOut && n.wasLone[lane] {
		n.wasLone[lane], found = false, firstLeftOut
	}
	return found
}

func (n *notices) spend(lane string, now time.Time) notice {
	if n.burst == 0 {
		return lone
	}
	full := clock.Latest(n.full[lane], now).Add(n.interval)
	if full.Sub(now) > time.Duration(n.burst)*n.interval {
		return leftOut
	}
	if n.full[lane] = full; full.Sub(now) > time.Duration(n.burst/2)*n.interval {
		return ordinary
	}
	return lone
}
