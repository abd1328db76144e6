package postgres

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// Notify makes the relays of a lane look for due deliveries now, for example after your own SQL has
// changed rows. An empty lane means all. With WithTx it takes effect at the commit.
// Options.PollOnly and Options.NotifyInterval apply.
func (s *Store) Notify(ctx context.Context, lane string) error {
	o := s.operations
	if o.pollOnly || !o.notices.allow(lane, time.Now()) {
		return nil
	}
	if err := o.send(ctx, o.notifyLane(lane)...); err != nil {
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

// lanesToNotify returns the lanes of deliveries that are due now, within the limit.
// Relays find what is due later by polling.
func (o *operations) lanesToNotify(plans []*waybill.Plan) (lanes []string) {
	if o.pollOnly {
		return nil
	}
	seen := map[string]bool{}
	now := time.Now()
	for _, plan := range plans {
		for _, d := range plan.Deliveries {
			if d.DueAt.After(now) || d.DueAt.IsZero() && d.Delay > 0 {
				continue
			}
			lane := o.laneOf(d.Receiver)
			if !seen[lane] && o.notices.allow(lane, now) {
				lanes = append(lanes, lane)
			}
			seen[lane] = true
		}
	}
	return lanes
}

// notices limits the notifications that Fire sends for each lane. A transaction that
// notifies takes a lock of the whole server when it commits. What is left out costs no
// time, because a notified relay keeps looking for store.NotifiedFor.
type notices struct {
	burst    int           // at once; 0 is no limit
	interval time.Duration // between the following ones

	mu   sync.Mutex
	full map[string]time.Time // when each lane may send a whole burst again
}

func newNotices(interval time.Duration) *notices {
	n := &notices{interval: interval, full: map[string]time.Time{}}
	switch {
	case interval == 0:
		n.burst = 10
		n.interval = 50 * time.Millisecond
	case interval > 0:
		n.burst = 1
	}
	return n
}

func (n *notices) allow(lane string, now time.Time) bool {
	if n.burst == 0 {
		return true
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	full := clock.Latest(n.full[lane], now).Add(n.interval)
	if full.Sub(now) > time.Duration(n.burst)*n.interval {
		return false
	}
	n.full[lane] = full
	return true
}
