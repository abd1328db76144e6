package ops

import (
	"fmt"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/stored"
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
	slices.Sort(lanes)
	return slices.Compact(lanes), reason
}

// findQueueDown finds lanes whose relays report that the queue does not work.
func (r *Report) findQueueDown() {
	lanes, reason := r.lanesWith(func(relay Process) string { return relay.Queue.Down })
	if len(lanes) == 0 {
		return
	}
	since, deliveries, wait := r.wait(r.affected("queue_down", func(receiver *Receiver) bool { return slices.Contains(lanes, receiver.Lane) }))
	r.add(Problem{Kind: "queue_down", Lane: single(lanes), Since: since, Deliveries: deliveries, Fix: "bridge status --watch"},
		fmt.Sprintf("relays cannot use the queue of %s: %s", laneNames(lanes), wait),
		Brief(reason),
		"nothing is lost: repair the queue, and watch them go out:")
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
		r.add(Problem{Kind: "fallback", Lane: single(lanes), Fix: "bridge status --watch"},
			fmt.Sprintf("the first queue is down or slow, so messages of %s go to the fallback", laneNames(lanes)),
			Brief(reason),
			"deliveries go on: repair the queue's server, and relays return to it by themselves:")
	}
}

// findUnserved finds deliveries that wait because a process is missing, or has no declaration
// of their receiver. All receivers with the same reason are one problem.
func (r *Report) findUnserved() {
	kinds := []string{"relay", "worker"}
	for _, outbox := range []bool{false, true} { // they have different remedies
		for _, kind := range kinds {
			r.addNoProcess(kind, r.affected("no_"+kind, func(receiver *Receiver) bool {
				return stored.OfOutbox(receiver.Key) == outbox && r.waitsFor(receiver, restart) && r.unserved(receiver, kind) == "no_"+kind &&
					(kind == "relay" || !receiver.isLimited() || receiver.queued+receiver.Running > 0)
			}))
		}
		for _, kind := range kinds {
			r.addUndeclared(kind, r.affected("undeclared", func(receiver *Receiver) bool {
				return stored.OfOutbox(receiver.Key) == outbox && r.owes(receiver, grace) &&
					r.unserved(receiver, kind) == "undeclared" // workers release these for a few seconds
			}))
		}
	}
}

// unserved returns the kind of problem if no running process of a kind serves the receiver.
func (r *Report) unserved(receiver *Receiver, kind string) string {
	running, serving, declaring := 0, 0, 0
	for _, process := range r.Processes {
		if process.Kind != kind {
			continue
		}
		running++
		if receiver.Lane != "" && !slices.Contains(process.Lanes, receiver.Lane) {
			continue
		}
		serving++
		if slices.Contains(process.Receivers, receiver.Key) {
			declaring++
		}
	}
	switch {
	case serving == 0 && running > 0 && !r.declares(receiver.Key):
		return "undeclared" // the lane can be missing with its only receiver
	case serving == 0, kind == "relay" && receiver.Lane == "" && receiver.Declared: // relays report the receivers of their lane
		return "no_" + kind
	case declaring == 0:
		return "undeclared"
	}
	return ""
}

// Only the program that calls Outbox.Run can deliver what an outbox has recorded.
const (
	noOutbox    = "no program runs the outbox of "
	startOutbox = "start the program that calls Outbox.Run; this lists what runs:"
)

func (r *Report) addNoProcess(kind string, waiting []*Receiver) {
	if len(waiting) == 0 {
		return
	}
	var lanes []string
	for _, receiver := range waiting {
		if receiver.Lane != "" {
			lanes = append(lanes, receiver.Lane)
		}
	}
	slices.Sort(lanes)
	lanes = slices.Compact(lanes)
	keys := keysOf(waiting)
	what, remedy, fix := "no "+kind+" runs", "start one:", "bridge worker"
	switch {
	case stored.OfOutbox(keys[0]):
		what, remedy, fix = noOutbox+names(keys), startOutbox, "bridge processes"
	case len(r.Processes) == 0:
		what, fix = "no relay and no worker runs", "bridge run"
	case len(lanes) > 0:
		what += " for " + laneNames(lanes)
		fix = "bridge " + kind + " --lane " + strings.Join(lanes, ",")
	case kind == "relay":
		what += " for " + names(keys)
		fix = "bridge relay --all-lanes"
	}
	since, deliveries, wait := r.wait(waiting)
	r.add(Problem{Kind: "no_" + kind, Lane: single(lanes), Receiver: single(keys), Since: since, Deliveries: deliveries, Fix: fix},
		what+": "+wait, r.lastOf(kind, lanes), r.queueError(lanes), remedy)
}

// lastOf names the process that served the lanes until it was killed, if there is one.
func (r *Report) lastOf(kind string, lanes []string) string {
	var last Process
	for _, process := range r.Lost {
		serves := len(lanes) == 0 || slices.ContainsFunc(process.Lanes, func(lane string) bool { return slices.Contains(lanes, lane) })
		if process.Kind == kind && serves && process.SeenAt.After(last.SeenAt) {
			last = process
		}
	}
	if last.ID == "" {
		return ""
	}
	return fmt.Sprintf("%s was killed or lost the database: its last heartbeat was at %s", ProcessName(last.ID), r.clock(last.SeenAt))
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

func (r *Report) addUndeclared(kind string, waiting []*Receiver) {
	if len(waiting) == 0 {
		return
	}
	keys := keysOf(waiting)
	if !slices.ContainsFunc(keys, r.declares) {
		kind = "process"
	}
	what := fmt.Sprintf("no running %s declares %s", kind, names(keys))
	remedy := "deploy the release or the receivers file that declares it; this lists them:"
	if stored.OfOutbox(keys[0]) {
		what, remedy = noOutbox+names(keys), startOutbox
	}
	since, deliveries, wait := r.waitSinceDue(waiting...)
	r.add(Problem{Kind: "undeclared", Receiver: single(keys), Since: since, Deliveries: deliveries, Fix: "bridge processes"},
		what+": "+wait, remedy)
}

// findCrashing finds workers that end again and again soon after their start. Each of them
// counts as running for half a minute, so there seem to be enough.
func (r *Report) findCrashing() {
	const few = 3
	var ended []Process
	var lanes []string
	for _, process := range r.Lost {
		if process.Kind == "worker" && process.SeenAt.Sub(process.StartedAt) < late && r.At.Sub(process.SeenAt) < late {
			ended = append(ended, process)
			lanes = append(lanes, process.Lanes...)
		}
	}
	if len(ended) < few {
		return
	}
	_, deliveries, _ := r.wait(r.affected("crashing", func(receiver *Receiver) bool {
		return slices.Contains(lanes, receiver.Lane) && r.waitsFor(receiver, grace)
	}))
	slices.SortFunc(ended, func(a, b Process) int { return a.SeenAt.Compare(b.SeenAt) })
	first, last := ended[0], ended[len(ended)-1]
	r.add(Problem{Kind: "crashing", Since: first.SeenAt, Deliveries: deliveries, Fix: "bridge processes"},
		fmt.Sprintf("workers crash: %d ended soon after their start since %s, the last one (%s) at %s",
			len(ended), r.clock(first.SeenAt), ProcessName(last.ID), r.clock(last.SeenAt)),
		"their logs say why; what they ran is sent again when its lease has expired",
		"go back to the release before, or give them more memory; this lists them:")
}
