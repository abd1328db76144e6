package ops

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/engine/share"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
)

// findSlotsHeld finds receivers with long runs that hold the slots of others. Workers pause them
// for a few seconds again and again, so the status can also come between two pauses.
func (r *Report) findSlotsHeld() {
	holdsSlots := func(receiver *Receiver) bool {
		paused := r.pausedBy(receiver, store.SlotsHeld) && r.owes(receiver, graceTime)
		return paused || r.isSlow(receiver) || r.keysHang(receiver)
	}
	for _, receiver := range r.affected(problem.SlotsHeld, holdsSlots) {
		reason := receiver.LastError
		if reason == "" && receiver.Pause != nil {
			reason = receiver.Pause.Reason
		}
		slots, _ := r.slots(receiver.Lane)
		since, deliveries, wait := r.waitSinceDue(receiver)
		found := problem.Finding{
			Kind: problem.SlotsHeld, Since: since, Deliveries: deliveries,
			What:    fmt.Sprintf("%s is slow and holds %d of %d slots: %s", receiver.Name, receiver.Running, slots, wait),
			Details: []string{Brief(reason)},
		}
		if len(receiver.slowKeys) > 0 {
			receiver.nameSlowKeys(&found, slots)
		}
		r.addFor(receiver, found)
	}
}

// keysHang reports whether other keys wait, because the long runs of a few fill the receiver's concurrency.
func (r *Report) keysHang(receiver *Receiver) bool {
	if !receiver.isLimited() || len(receiver.slowKeys) == 0 || receiver.slowKeys[0].runs == 1 {
		return false
	}
	full := receiver.flow.Wait.Reason == flow.Concurrency && receiver.flow.Keys[flow.Turn] > 0
	return full && !r.endedAttempts(receiver) && r.At.Sub(receiver.runningSince) >= graceTime
}

// nameSlowKeys adds the keys with long runs to a finding. It advises a concurrency per key if one of them has
// more than a tenth of the slots.
func (r *Receiver) nameSlowKeys(found *problem.Finding, slots int) {
	var shown []string
	for _, key := range r.slowKeys {
		shown = append(shown, fmt.Sprintf("%s (%d)", Brief(key.target), key.runs))
	}
	found.Details = append(found.Details, "keys with long runs: "+names(shown))
	if whole := r.flow.Rules.Limit.Concurrency; whole > 0 {
		slots = min(slots, whole)
	}
	if perKey := max(slots/10, 1); r.slowKeys[0].runs > perKey {
		found.Remedy = problem.Remedy{
			Advice:  "a concurrency per key leaves slots to the other keys, once these runs have ended:",
			Command: command.LimitEachKey(r.Key, perKey),
		}
	}
}

// isSlow reports whether long runs hold half of the slots while deliveries wait, and will for
// long.
func (r *Report) isSlow(receiver *Receiver) bool {
	slots, busy := r.slots(receiver.Lane)
	held := min(receiver.Running, int64(busy)) // runs of a killed worker hold no slot
	if !r.waitsFor(receiver, 0) || r.willBeDone(receiver) || receiver.isLimited() || held*2 < int64(slots) {
		return false
	}
	// After timeouts the oldest deliveries wait for their retries. So their age counts here too.
	return r.waitsFor(receiver, graceTime) && r.hasLongRun(receiver) ||
		r.owes(receiver, graceTime) && r.timesOut(receiver, held)
}

// timesOut reports whether the runs in the held slots have been long and have failed. Such runs
// can start together, so that none of them is long yet.
func (r *Report) timesOut(receiver *Receiver, held int64) bool {
	begin := r.At.Add(-time.Minute).Truncate(time.Minute)
	var failed, succeeded int64
	for _, tally := range since(receiver.tallies, begin) {
		failed += tally.Failed + tally.Retried
		succeeded += tally.Succeeded
	}
	return failed > succeeded && time.Duration(failed+succeeded)*share.LongRun <= time.Duration(held)*r.At.Sub(begin)
}

// willBeDone reports whether nothing will wait soon.
func (r *Report) willBeDone(receiver *Receiver) bool {
	return receiver.DoneIn > 0 && time.Duration(receiver.DoneIn*float64(time.Second)) <= doneSoon
}

// findLate finds deliveries that wait too long although everything runs. The receivers of a
// lane share its slots, so they are one problem.
func (r *Report) findLate() {
	byLane := map[string][]*Receiver{}
	isLate := func(receiver *Receiver) bool {
		return r.waitsFor(receiver, lateAfter) && !r.willBeDone(receiver) && !receiver.isLimited() &&
			r.hasWorked(receiver.Lane, graceTime)
	}
	for _, receiver := range r.affected(problem.Late, isLate) {
		byLane[receiver.Lane] = append(byLane[receiver.Lane], receiver)
	}
	for _, lane := range r.Lanes {
		if receivers := byLane[lane.Name]; len(receivers) > 0 {
			r.addLate(lane.Name, receivers)
		}
	}
}

func (r *Report) addLate(lane string, receivers []*Receiver) {
	keys := keysOf(receivers)
	verb := "is"
	if len(keys) > 1 {
		verb = "are"
	}
	in, done := 0.0, 0.0
	for _, receiver := range receivers {
		done += receiver.DonePerMinute
		if receiver.InPerMinute != nil {
			in += *receiver.InPerMinute
		}
	}
	slots, busy := r.slots(lane)
	remedy := problem.Remedy{Advice: "this shows who holds them:", Command: command.Running}
	// A key that has its share of the slots waits although some are free.
	hasShare := func(receiver *Receiver) bool { return receiver.flow != nil && receiver.flow.Keys[flow.Share] > 0 }
	if (busy >= slots || slices.ContainsFunc(receivers, hasShare)) && !slices.ContainsFunc(receivers, r.hasLongRun) {
		remedy = r.moreWorkers(lane, receivers[0])
	}
	since, deliveries, wait := r.wait(receivers)
	rates := fmt.Sprintf("%.0f come in and %.0f are done each minute", in, done)
	r.add(problem.Finding{
		Kind: problem.Late, Receivers: keys, Lane: lane, Since: since, Deliveries: deliveries,
		What:    fmt.Sprintf("%s %s late: %s", names(receiverNames(keys)), verb, wait),
		Details: []string{fmt.Sprintf("%s; %d of %d slots of the lane are busy", rates, busy, slots)},
		Remedy:  remedy,
	})
}

// moreWorkers advises "bridge worker" only if the lane has such a process. That command cannot serve an outbox,
// a queue inside one process, or a lane that runs in its relay.
func (r *Report) moreWorkers(lane string, receiver *Receiver) problem.Remedy {
	const advice = "all runs are short, so %s helps, unless the destination is at its limit"
	if stored.OfOutbox(receiver.Key) {
		more := "another process of your program"
		if receiver.AsynqQueue != "" {
			more = "another Asynq server or a higher Concurrency"
		}
		return problem.Remedy{Advice: fmt.Sprintf(advice, more) + "; this shows the slots:", Command: command.Processes}
	}
	relays := map[string]bool{}
	for _, process := range r.Processes {
		if process.Kind == "relay" && slices.Contains(process.Lanes, lane) {
			relays[ProcessName(process.ID)] = true
		}
	}
	isAlone := func(p Process) bool {
		return p.Kind == "worker" && slices.Contains(p.Lanes, lane) && !relays[ProcessName(p.ID)]
	}
	if slices.ContainsFunc(r.Processes, isAlone) {
		return problem.Remedy{Advice: fmt.Sprintf(advice, "another worker") + ":", Command: command.Start("worker", lane)}
	}
	return problem.Remedy{Advice: fmt.Sprintf(advice, "another process") + ":", Command: command.Run}
}

func (r *Report) hasLongRun(receiver *Receiver) bool {
	return !receiver.runningSince.IsZero() && r.At.Sub(receiver.runningSince) >= share.LongRun
}

// findLimited finds backlogs that grow because of a limit. One that shrinks is the purpose of the limit.
func (r *Report) findLimited() {
	grows := func(receiver *Receiver) bool {
		if r.onlyEndpointsFail(receiver) && receiver.isLimited() && receiver.Waits.Reason == string(flow.Deferred) {
			return false
		}
		hasOtherCause := receiver.isBlocked() || receiver.blocked > 0
		return receiver.isLimited() && r.waitsFor(receiver, lateAfter) && receiver.State == "grows" && !hasOtherCause
	}
	for _, receiver := range r.affected(problem.Limited, grows) {
		found := problem.Finding{
			Kind: problem.Limited, Since: receiver.waits, Deliveries: receiver.Waits.Limited,
			What: fmt.Sprintf("the backlog of %s grows: %s", receiver.Name, receiver.Waits.Text),
		}
		if in := receiver.InPerMinute; in != nil {
			found.Details = []string{fmt.Sprintf("%.0f come in and %.0f are done each minute", *in, receiver.DonePerMinute)}
		}
		if reason := flow.Reason(receiver.Waits.Reason); reason == flow.Order || reason == flow.Deferred {
			found.Remedy = problem.Remedy{
				Advice:  "more workers do not help, but shorter runs or more keys do; this shows the runs:",
				Command: command.Running,
			}
		}
		r.addFor(receiver, found)
	}
}

// findOldPauses finds pauses that an operator has probably forgotten. Other pauses of
// operators are no problem.
func (r *Report) findOldPauses() {
	for _, pause := range r.Pauses {
		if pause.Cause != "" || !r.isForgotten(pause.Since) {
			continue
		}
		_, deliveries, wait := r.wait(slices.DeleteFunc(slices.Clone(r.Receivers), func(receiver *Receiver) bool {
			return pause.Receiver != receiver.Key && (pause.Receiver != "" || pause.Lane != receiver.Lane)
		}))
		if deliveries == 0 {
			continue
		}
		what := cmp.Or(ReceiverName(pause.Receiver), r.laneNames(pause.Lane))
		r.add(problem.Finding{
			Kind: problem.Paused, Receivers: []string{pause.Receiver}, Lane: pause.Lane,
			Since: pause.Since, Deliveries: deliveries,
			What: fmt.Sprintf("%s is paused since %s by %s: %s",
				what, r.clock(pause.Since), Brief(pause.By), Brief(pause.Reason)),
			Remedy: problem.Remedy{
				Advice:  wait + "; if the reason is gone:",
				Command: r.ResumeCommand(pause),
			},
		})
	}
}
