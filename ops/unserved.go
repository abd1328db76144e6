package ops

import (
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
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
		What:    fmt.Sprintf("relays cannot use the queue of %s: %s", laneNames(lanes), wait),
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
			What:    fmt.Sprintf("the first queue is down or slow, so messages of %s go to the fallback", laneNames(lanes)),
			Details: []string{Brief(reason)},
		})
	}
}

// role is a kind of process that each receiver needs.
type role struct {
	name    string       // as in Process.Kind
	missing problem.Kind // if none runs
}

var (
	relayRole  = role{"relay", problem.NoRelay}
	workerRole = role{"worker", problem.NoWorker}
	roles      = []role{relayRole, workerRole}
)

// findUnserved finds deliveries that wait because a process is missing, or has no declaration
// of their receiver. All receivers with the same reason are one problem.
func (r *Report) findUnserved() {
	for _, ofOutbox := range []bool{false, true} { // they have different remedies
		for _, role := range roles {
			r.addNoProcess(role, r.affected(role.missing, func(receiver *Receiver) bool {
				needed := role == relayRole || !receiver.isLimited() || receiver.queued+receiver.Running > 0
				return stored.OfOutbox(receiver.Key) == ofOutbox && r.waitsFor(receiver, restartTime) && needed &&
					r.unserved(receiver, role) == role.missing
			}))
		}
		for _, role := range roles {
			r.addUndeclared(role, r.affected(problem.Undeclared, func(receiver *Receiver) bool {
				return stored.OfOutbox(receiver.Key) == ofOutbox && r.owes(receiver, graceTime) &&
					r.unserved(receiver, role) == problem.Undeclared // workers release these for a few seconds
			}))
		}
	}
}

// unserved returns the kind of problem if no running process with a role serves the receiver.
func (r *Report) unserved(receiver *Receiver, role role) problem.Kind {
	running, serving, declaring := 0, 0, 0
	for _, process := range r.Processes {
		if process.Kind != role.name {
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
		return problem.Undeclared // the lane can be missing with its only receiver
	case serving == 0:
		return role.missing
	case role == relayRole && receiver.Lane == "" && receiver.Declared: // relays report the receivers of their lane
		return role.missing
	case declaring == 0:
		return problem.Undeclared
	}
	return ""
}

const noOutbox = "no program runs the outbox of "

// startOutbox names no relay, because only the program that calls Outbox.Run can deliver what it has recorded.
var startOutbox = problem.Remedy{
	Advice:  "start the program that calls Outbox.Run; this lists what runs:",
	Command: command.Processes,
}

func (r *Report) addNoProcess(role role, waiting []*Receiver) {
	if len(waiting) == 0 {
		return
	}
	var lanes []string
	for _, receiver := range waiting {
		if receiver.Lane != "" {
			lanes = append(lanes, receiver.Lane)
		}
	}
	lanes = sortedSet(lanes)
	keys := keysOf(waiting)
	what := "no " + role.name + " runs"
	remedy := problem.Remedy{Advice: "start one:", Command: command.Worker}
	switch {
	case stored.OfOutbox(keys[0]):
		what = noOutbox + names(keys)
		remedy = startOutbox
	case len(r.Processes) == 0:
		what = "no relay and no worker runs"
		remedy.Command = command.Run
	case len(lanes) > 0:
		what += " for " + laneNames(lanes)
		remedy.Command = command.Start(role.name, lanes...)
	case role == relayRole:
		what += " for " + names(keys)
		remedy.Command = command.RelayAll
	}
	since, deliveries, wait := r.wait(waiting)
	r.add(problem.Finding{
		Kind: role.missing, Receivers: keys, Lane: single(lanes), Since: since, Deliveries: deliveries,
		What:    what + ": " + wait,
		Details: []string{r.lastOf(role, lanes), r.queueError(lanes)},
		Remedy:  remedy,
	})
}

// lastOf names the process that served the lanes until it was killed, if there is one.
func (r *Report) lastOf(role role, lanes []string) string {
	isWanted := func(lane string) bool { return slices.Contains(lanes, lane) }
	var last Process
	for _, process := range r.Lost {
		serves := len(lanes) == 0 || slices.ContainsFunc(process.Lanes, isWanted)
		if process.Kind == role.name && serves && process.SeenAt.After(last.SeenAt) {
			last = process
		}
	}
	if last.ID == "" {
		return ""
	}
	return fmt.Sprintf("%s was killed or lost the database: its last heartbeat was at %s",
		ProcessName(last.ID), r.clock(last.SeenAt))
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

func (r *Report) addUndeclared(role role, waiting []*Receiver) {
	if len(waiting) == 0 {
		return
	}
	keys := keysOf(waiting)
	process := role.name
	if !slices.ContainsFunc(keys, r.declares) {
		process = "process"
	}
	since, deliveries, wait := r.waitSinceDue(waiting...)
	found := problem.Finding{
		Kind: problem.Undeclared, Receivers: keys, Since: since, Deliveries: deliveries,
		What: fmt.Sprintf("no running %s declares %s: %s", process, names(keys), wait),
	}
	if stored.OfOutbox(keys[0]) {
		found.What = noOutbox + names(keys) + ": " + wait
		found.Remedy = startOutbox
	}
	r.add(found)
}

// findCrashing finds workers that end again and again soon after their start. Each of them
// counts as running for half a minute, so there seem to be enough.
func (r *Report) findCrashing() {
	const few = 3
	var ended []Process
	var lanes []string
	for _, process := range r.Lost {
		endedSoon := process.SeenAt.Sub(process.StartedAt) < lateAfter
		if process.Kind == "worker" && endedSoon && r.At.Sub(process.SeenAt) < lateAfter {
			ended = append(ended, process)
			lanes = append(lanes, process.Lanes...)
		}
	}
	if len(ended) < few {
		return
	}
	_, deliveries, _ := r.wait(r.affected(problem.Crashing, func(receiver *Receiver) bool {
		return slices.Contains(lanes, receiver.Lane) && r.waitsFor(receiver, graceTime)
	}))
	slices.SortFunc(ended, func(a, b Process) int { return a.SeenAt.Compare(b.SeenAt) })
	first, last := ended[0], ended[len(ended)-1]
	r.add(problem.Finding{
		Kind: problem.Crashing, Since: first.SeenAt, Deliveries: deliveries,
		What: fmt.Sprintf("workers crash: %d ended soon after their start since %s, the last one (%s) at %s",
			len(ended), r.clock(first.SeenAt), ProcessName(last.ID), r.clock(last.SeenAt)),
		Details: []string{"their logs say why; what they ran is sent again when its lease has expired"},
	})
}
