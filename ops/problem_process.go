package ops

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/stored"
)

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
		what = noOutbox + names(receiverNames(keys))
		remedy = startOutbox
	case len(r.Processes) == 0:
		what = "no relay and no worker runs"
		remedy.Command = command.Run
	case len(lanes) > 0:
		what += " for " + r.laneNames(lanes...)
		remedy.Command = command.Start(role.name, lanes...)
	case role == relayRole:
		what += " for " + names(receiverNames(keys))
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
		What: fmt.Sprintf("no running %s declares %s: %s", process, names(receiverNames(keys)), wait),
	}
	if stored.OfOutbox(keys[0]) {
		found.What = noOutbox + names(receiverNames(keys)) + ": " + wait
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

// findOldRelays finds lanes with rules or turns, and with a relay of an older release.
func (r *Report) findOldRelays() {
	for _, lane := range r.Lanes {
		old := r.oldRelays(lane.Name)
		receivers := slices.DeleteFunc(slices.Clone(r.Receivers), func(receiver *Receiver) bool {
			return receiver.Lane != lane.Name || receiver.flow == nil
		})
		if len(old) == 0 || len(receivers) == 0 {
			continue
		}
		keys := keysOf(receivers)
		effect := "it can exceed their limits, and never claims deliveries that wait for their turn"
		since, deliveries, wait := r.wait(receivers)
		if len(old) == lane.Relays {
			r.affected(problem.OldRelay, func(receiver *Receiver) bool { return slices.Contains(receivers, receiver) })
			effect = "no other relay runs, and " + effect + ": " + wait
		}
		r.add(problem.Finding{
			Kind: problem.OldRelay, Receivers: keys, Lane: lane.Name, Since: since, Deliveries: deliveries,
			What: fmt.Sprintf("a relay of an older release ignores the order and the limits of %s: %s",
				names(receiverNames(keys)), names(old)),
			Details: []string{effect},
		})
	}
}

// declaredWithin is the time in which a new relay writes its rules.
const declaredWithin = 2 * time.Second

// ignoredFlow says what this program declares for a receiver, and its relays do not. It returns "" if
// nothing is missing, or if no relay could write its rules yet. state can be nil.
func (r *Report) ignoredFlow(receiver string, state *flow.State) string {
	own := flow.Declared(r.registry.Receiver(receiver))
	var stored flow.Rules
	if state != nil {
		stored = state.Declared
	}
	var missing string
	switch {
	case own.Ordered && !stored.Ordered:
		missing = "order"
	case own.Latest && !stored.Latest:
		missing = "the option latest"
	case !own.Limit.None() && stored.Limit.None(), !own.PerKey.None() && stored.PerKey.None():
		missing = "limits"
	default:
		return ""
	}
	claims := slices.ContainsFunc(r.Processes, func(p Process) bool {
		return p.Queue != nil && p.Queue.Flow && p.Queue.Down == "" && slices.Contains(p.Queue.Receivers, receiver) &&
			r.At.Sub(p.StartedAt).Abs() >= declaredWithin
	})
	if !claims || r.pauseOf(receiver) != nil {
		return ""
	}
	return fmt.Sprintf("this program declares %s for %s, and no running relay applies that",
		missing, ReceiverName(receiver))
}

// findIgnoredFlows leaves the receiver to the other rules, because its deliveries go on.
func (r *Report) findIgnoredFlows() {
	for _, receiver := range r.Receivers {
		if text := r.ignoredFlow(receiver.Key, receiver.flow); text != "" {
			r.addFor(receiver, problem.Finding{Kind: problem.FlowIgnored, What: text})
		}
	}
}

// findDifferentReceivers finds processes that declare other receivers than most, for longer
// than a deployment takes.
func (r *Report) findDifferentReceivers() {
	began := map[string]time.Time{} // when the first process with a digest started
	var different []string
	for _, process := range r.Processes {
		began[process.Digest] = clock.EarliestSet(began[process.Digest], process.StartedAt)
		if process.Differs != "" {
			different = append(different, ProcessName(process.ID)+" "+process.Differs)
		}
	}
	sameCause := func(p Problem) bool {
		return problem.Kind(p.Kind) == problem.Undeclared || problem.Kind(p.Kind) == problem.DifferentReceivers
	}
	if len(different) == 0 || slices.ContainsFunc(r.Problems, sameCause) {
		return
	}
	since := clock.Latest(slices.Collect(maps.Values(began))...)
	if r.At.Sub(since) >= deploymentTime {
		r.add(problem.Finding{
			Kind: problem.DifferentReceivers, Since: since,
			What: fmt.Sprintf("processes declare different receivers since %s: %s", r.clock(since), names(different)),
		})
	}
}
