package find

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
	"github.com/waybill-go/waybill/store"
)

// lanesWith returns the lanes of relays for which reasonOf finds a reason, and the last reason.
func lanesWith(s *read.State, reasonOf func(relay store.Process) string) (lanes []string, reason string) {
	for _, process := range s.Processes {
		if process.Queue == nil {
			continue
		}
		if found := reasonOf(process); found != "" {
			lanes = append(lanes, process.Lanes...)
			reason = found
		}
	}
	return read.SortedSet(lanes), phrase.Brief(reason)
}

// queueDown finds lanes whose relays, or else whose workers, report that the queue does not work.
func queueDown(s *read.State, open []*read.Receiver) []problem.Finding {
	users := "relays"
	lanes, reason := lanesWith(s, func(relay store.Process) string { return relay.Queue.Down })
	waiting := read.Where(open, func(r *read.Receiver) bool { return slices.Contains(lanes, r.Lane) })
	if len(lanes) == 0 {
		users = "workers"
		lanes, reason = lanesOfFailingWorkers(s)
		waiting = read.Where(open, func(r *read.Receiver) bool { // other workers may be enough
			return slices.Contains(lanes, r.Lane) && s.WaitsFor(r, read.GraceTime)
		})
	}
	if len(lanes) == 0 {
		return nil
	}
	since, deliveries, wait := wait(s, waiting...)
	return []problem.Finding{{
		Kind: problem.QueueDown, Explains: read.KeysOf(waiting), Lane: single(lanes), Since: since, Deliveries: deliveries,
		What:    fmt.Sprintf("%s cannot use the queue of %s: %s", users, s.ListLanes(lanes...), wait),
		Details: []string{reason},
	}}
}

// lanesOfFailingWorkers is lanesWith for the workers that cannot consume. It leaves out those with a fallback in use.
func lanesOfFailingWorkers(s *read.State) (lanes []string, reason string) {
	for _, p := range s.Processes {
		if report := s.Reports[p.ID]; report.Down != "" && report.Fallback == "" {
			lanes = append(lanes, p.Lanes...)
			reason = report.Down
		}
	}
	return read.SortedSet(lanes), phrase.Brief(reason)
}

// fallback finds lanes with messages that go to the fallback queue, if that works.
func fallback(s *read.State) []problem.Finding {
	lanes, reason := lanesWith(s, func(relay store.Process) string {
		if relay.Queue.Down != "" {
			return ""
		}
		return relay.Queue.Fallback
	})
	if len(lanes) == 0 {
		return nil
	}
	return []problem.Finding{{
		Kind: problem.Fallback, Lane: single(lanes),
		What:    fmt.Sprintf("the first queue is down or slow, so messages of %s go to the fallback", s.ListLanes(lanes...)),
		Details: []string{reason},
	}}
}

// queueError returns why the queue does not answer, because a relay or worker then ends when
// it starts.
func queueError(s *read.State, lanes ...string) string {
	for _, lane := range lanes {
		if text := s.Queues[lane].Error; text != "" {
			return "the queue does not answer: " + phrase.Brief(text)
		}
	}
	return ""
}

// messageTime is how long a message may take from its claim to its take, if no other message is ahead of it.
const messageTime = 15 * time.Second

// lostMessages finds deliveries that wait for the end of their queue lease. The cause is
// one queue, so they are one problem.
func lostMessages(s *read.State, open []*read.Receiver) []problem.Finding {
	waiting := read.Where(open, func(r *read.Receiver) bool {
		return waitsInEmptyQueue(s, r, read.GraceTime) && hasMessageOlderThan(s, r, messageTime)
	})
	if len(waiting) == 0 {
		return nil
	}
	keys := read.KeysOf(waiting)
	since, deliveries, wait := wait(s, waiting...)
	return []problem.Finding{{
		Kind: problem.Late, Receivers: keys, Explains: keys, Since: since, Deliveries: deliveries,
		What: fmt.Sprintf("the queue has probably lost messages for %s: %s", phrase.Receivers(keys), wait),
		Remedy: problem.Remedy{
			Advice:  "no delivery is lost: each is sent again when its queue lease ends; watch them go out:",
			Command: command.WatchStatus,
		},
	}}
}

// hasMessageOlderThan uses the time of the claim. After a pause, or with order or limits, an old delivery can be new
// in the queue.
func hasMessageOlderThan(s *read.State, r *read.Receiver, length time.Duration) bool {
	return slices.ContainsFunc(r.QueuedRows, func(row store.Delivery) bool { return s.QueuedFor(row) >= length })
}

// waitsInEmptyQueue reports whether deliveries have been due for a time and are all queued, although the queue is
// empty or all workers are idle. Their messages are either lost or new.
func waitsInEmptyQueue(s *read.State, r *read.Receiver, length time.Duration) bool {
	_, busy := s.Slots(r.Lane)
	empty := busy == 0
	if depth := s.Queues[r.Lane].Depth; depth != nil && depth.Ready != nil {
		empty = *depth.Ready == 0
	}
	return empty && r.IsAllQueued() && s.WaitsFor(r, length)
}

// shortLeases finds lanes whose messages wait longer in the queue than their lease.
func shortLeases(s *read.State) (found []problem.Finding) {
	const atLeast = 20
	for _, lane := range s.Lanes {
		var expired, taken int64
		for _, r := range s.ReceiversOf(lane.Name) {
			if sum := s.Outcomes(r, read.StaleSpan); !r.RulesChanged {
				expired += sum.Expired
				taken += sum.Expired + read.Attempts(sum)
			}
		}
		if expired >= atLeast && expired*10 >= taken {
			found = append(found, problem.Finding{
				Kind: problem.LeaseTooShort, Lane: lane.Name, Deliveries: expired,
				What: fmt.Sprintf("%s of %s in %s came after their lease had expired",
					words.Grouped(expired), words.Count(taken, "message", "messages"), s.ListLanes(lane.Name)),
			})
		}
	}
	return found
}

// foreignMessages finds lanes that share their queue. The other program's workers can take
// their messages.
func foreignMessages(s *read.State) (found []problem.Finding) {
	for _, lane := range s.Lanes {
		if depth := s.Queues[lane.Name].Depth; lane.Foreign || (depth != nil && depth.Foreign) {
			found = append(found, problem.Finding{
				Kind: problem.ForeignMessages, Lane: lane.Name,
				What: fmt.Sprintf("the queue of lane %s has messages of another program, which workers leave there",
					lane.Name),
			})
		}
	}
	return found
}

// foreignRelays finds other stores that use the same queues. The workers of each drop the messages of the other.
func foreignRelays(s *read.State) []problem.Finding {
	var relays []string
	own := "its own --namespace or its own queue server"
	for _, p := range s.Processes {
		found := s.Reports[p.ID].ForeignRelays
		relays = append(relays, found...)
		if len(found) > 0 && slices.ContainsFunc(p.Lanes, func(lane string) bool { return s.AsynqQueueOf(lane) != "" }) {
			own = "its own Asynq queues or its own Redis database" // a namespace does not name the queues of an Outbox
		}
	}
	if len(relays) == 0 {
		return nil
	}
	return []problem.Finding{{
		Kind:    problem.ForeignMessages,
		What:    "another store uses the same queue, so the deliveries of both are late",
		Details: []string{"its messages come from the relay " + phrase.Brief(strings.Join(read.SortedSet(relays), ", "))},
		Remedy: problem.Remedy{
			Advice:  "nothing is lost: give each store " + own + ", and then check:",
			Command: command.WatchStatus,
		},
	}}
}

// polling finds relays that should get notifications and do not. Behind a pooler in
// transaction mode none arrive, which is the choice of an operator.
func polling(s *read.State) []problem.Finding {
	lanes, reason := lanesWith(s, func(relay store.Process) string {
		behindPooler := strings.Contains(relay.Queue.Polling, store.ErrNoNotifications.Error())
		if s.Age(relay.StartedAt) < read.GraceTime || behindPooler {
			return ""
		}
		return relay.Queue.Polling
	})
	if len(lanes) == 0 {
		return nil
	}
	return []problem.Finding{{
		Kind: problem.Polling, Lane: single(lanes),
		What: fmt.Sprintf("relays of %s get no notifications, so deliveries begin up to a second later",
			s.ListLanes(lanes...)),
		Details: []string{reason},
	}}
}
