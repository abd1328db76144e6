package ops

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// lanesWith returns the lanes of relays for which reasonOf finds a reason, and the last reason.
func (r *Report) lanesWith(reasonOf func(relay Process) string) (lanes []string, reason string) {
	for _, process := range r.Processes {
		if process.Queue == nil {
			continue
		}
		if found := reasonOf(process); found != "" {
			lanes = append(lanes, process.Lanes...)
			reason = found
		}
	}
	return sortedSet(lanes), reason
}

// findQueueDown finds lanes whose relays report that the queue does not work.
func (r *Report) findQueueDown() {
	lanes, reason := r.lanesWith(func(relay Process) string { return relay.Queue.Down })
	if len(lanes) == 0 {
		return
	}
	usesQueue := func(receiver *Receiver) bool { return slices.Contains(lanes, receiver.Lane) }
	since, deliveries, wait := r.wait(r.affected(problem.QueueDown, usesQueue))
	r.add(problem.Finding{
		Kind: problem.QueueDown, Lane: single(lanes), Since: since, Deliveries: deliveries,
		What:    fmt.Sprintf("relays cannot use the queue of %s: %s", r.laneNames(lanes...), wait),
		Details: []string{Brief(reason)},
	})
}

// findFallback finds lanes with messages that go to the fallback queue, if that works.
func (r *Report) findFallback() {
	lanes, reason := r.lanesWith(func(relay Process) string {
		if relay.Queue.Down != "" {
			return ""
		}
		return relay.Queue.Fallback
	})
	if len(lanes) > 0 {
		r.add(problem.Finding{
			Kind: problem.Fallback, Lane: single(lanes),
			What:    fmt.Sprintf("the first queue is down or slow, so messages of %s go to the fallback", r.laneNames(lanes...)),
			Details: []string{Brief(reason)},
		})
	}
}

// queueError returns why the queue does not answer, because a relay or worker then ends when
// it starts.
func (r *Report) queueError(lanes []string) string {
	for _, name := range lanes {
		if lane := r.lane(name); lane != nil && lane.QueueError != "" {
			return "the queue does not answer: " + Brief(lane.QueueError)
		}
	}
	return ""
}

// findLostMessages finds deliveries that wait for the end of their queue lease. The cause is
// one queue, so they are one problem.
func (r *Report) findLostMessages() {
	waiting := r.affected(problem.Late, func(receiver *Receiver) bool { return r.lostFromQueue(receiver, graceTime) })
	if len(waiting) == 0 {
		return
	}
	keys := keysOf(waiting)
	since, deliveries, wait := r.wait(waiting)
	r.add(problem.Finding{
		Kind: problem.Late, Receivers: keys, Since: since, Deliveries: deliveries,
		What: fmt.Sprintf("the queue has probably lost messages for %s: %s", names(receiverNames(keys)), wait),
		Remedy: problem.Remedy{
			Advice:  "no delivery is lost: each is sent again when its queue lease ends; watch them go out:",
			Command: command.WatchStatus,
		},
	})
}

// lostFromQueue reports whether deliveries have waited in the queue for a time although it is
// empty, or all workers are idle. So their messages are probably lost.
func (r *Report) lostFromQueue(receiver *Receiver, length time.Duration) bool {
	_, busy := r.slots(receiver.Lane)
	empty := busy == 0
	if lane := r.lane(receiver.Lane); lane != nil && lane.Queue != nil && lane.Queue.Ready != nil {
		empty = *lane.Queue.Ready == 0
	}
	return empty && receiver.queued > 0 && receiver.queued == receiver.Waiting-receiver.Unplanned &&
		r.waitsFor(receiver, length)
}

// findShortLeases finds lanes whose messages wait longer in the queue than their lease.
func (r *Report) findShortLeases(ctx context.Context, st store.Store) error {
	begin := r.At.Add(-2 * rateSpan)
	for _, lane := range r.Lanes {
		if _, _, many := r.expiredIn(lane, begin, nil); !many {
			continue
		}
		changed, err := r.changedLimits(ctx, st, begin.Add(-lane.lease()))
		if err != nil {
			return err
		}
		if expired, taken, many := r.expiredIn(lane, begin, changed); many {
			r.add(problem.Finding{
				Kind: problem.LeaseTooShort, Lane: lane.Name, Deliveries: expired,
				What: fmt.Sprintf("%s of %s in %s came after their lease had expired",
					words.Grouped(expired), words.Count(taken, "message", "messages"), r.laneNames(lane.Name)),
			})
		}
	}
	return nil
}

// expiredIn counts the stale messages of a lane since a time, except those of some receivers.
func (r *Report) expiredIn(lane *Lane, begin time.Time, except map[string]bool) (expired, taken int64, many bool) {
	const few = 20
	for _, receiver := range r.Receivers {
		if receiver.Lane != lane.Name || except[receiver.Key] {
			continue
		}
		for _, tally := range since(receiver.tallies, begin) {
			expired += tally.Expired
			taken += tally.Expired + tally.Succeeded + tally.Failed + tally.Retried
		}
	}
	return expired, taken, expired >= few && expired*10 >= taken
}

// changedLimits returns the receivers whose rules may have changed since a time. A change releases
// the queued deliveries, so workers then get stale messages although the lease is long enough.
func (r *Report) changedLimits(ctx context.Context, st store.Store, since time.Time) (map[string]bool, error) {
	changed := map[string]bool{}
	for _, receiver := range r.Receivers {
		changed[receiver.Key] = receiver.Flow != nil && slices.ContainsFunc(r.Processes, func(p Process) bool {
			// A new relay writes the declared rules.
			return p.Kind == "relay" && slices.Contains(p.Lanes, receiver.Lane) && p.StartedAt.After(since)
		})
	}
	// The records also have the resets, which leave no setting.
	after, err := idBefore(ctx, st, since)
	if err != nil {
		return nil, err
	}
	events, err := st.Events(ctx, store.EventFilter{Name: actionEvent, After: after, Limit: -1})
	for _, event := range events {
		var record struct {
			Action string
			Filter struct{ Receiver string }
		}
		if json.Unmarshal(event.Payload, &record) == nil && record.Action == "limit" {
			for _, key := range r.renames.keys(record.Filter.Receiver) {
				changed[key] = true
			}
		}
	}
	return changed, err
}

// findForeignMessages finds lanes that share their queue. The other program's workers can take
// their messages.
func (r *Report) findForeignMessages() {
	for _, lane := range r.Lanes {
		if lane.Queue != nil && lane.Queue.Foreign || slices.Contains(r.foreign, lane.Name) {
			r.add(problem.Finding{
				Kind: problem.ForeignMessages, Lane: lane.Name,
				What: fmt.Sprintf("the queue of lane %s has messages of another program, which workers leave there",
					lane.Name),
			})
		}
	}
}

// findPolling finds relays that should get notifications and do not. Behind a pooler in
// transaction mode none arrive, which is the choice of an operator.
func (r *Report) findPolling() {
	lanes, reason := r.lanesWith(func(relay Process) string {
		if r.At.Sub(relay.StartedAt) < graceTime || strings.Contains(relay.Queue.Polling, store.ErrNoNotifications.Error()) {
			return ""
		}
		return relay.Queue.Polling
	})
	if len(lanes) > 0 {
		r.add(problem.Finding{
			Kind: problem.Polling, Lane: single(lanes),
			What: fmt.Sprintf("relays of %s get no notifications, so deliveries begin up to a second later",
				r.laneNames(lanes...)),
			Details: []string{Brief(reason)},
		})
	}
}
