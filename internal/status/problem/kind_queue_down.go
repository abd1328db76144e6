package problem

import (
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const QueueDown Kind = "queue_down"

var queueDownKind = definition{
	Kind:    QueueDown,
	Meaning: "Relays or workers can't use the queue.",
	Effect:  StopsClaims,
	Remedy:  always("Nothing is lost. Fix the queue, then watch the backlog drain:", command.WatchStatus),
	Links:   showDeliveries,
}

// queueDown finds lanes whose relays, or else whose workers, report that the queue does not work.
func queueDown(s *read.State, open []*read.Receiver) []Finding {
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
	queues := s.ListLanes(lanes...) // which names an Asynq Outbox's lanes as queues
	if slices.ContainsFunc(lanes, func(lane string) bool { return s.AsynqQueueOf(lane) == "" }) {
		queues = "the queue of " + queues
	}
	since, deliveries, wait := wait(s, waiting...)
	return []Finding{{
		Kind: QueueDown, Explains: read.KeysOf(waiting), Lane: single(lanes), Since: since, Deliveries: deliveries,
		What:    fmt.Sprintf("%s cannot use %s: %s", users, queues, wait),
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
