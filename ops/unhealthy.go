package ops

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// streak is the last minutes in which more attempts failed than succeeded.
type streak struct {
	since     time.Time
	last      time.Time
	succeeded int64
	failed    int64 // attempts
	gaveUp    int64 // deliveries without an attempt left
}

// fewAttempts can fail because of a single delivery.
const fewAttempts = 5

// isDown reports whether nothing succeeds, and one delivery alone is not the cause.
func (r *Receiver) isDown(now time.Time) bool {
	s := r.streak(now)
	return s.succeeded == 0 && s.failed >= fewAttempts && !r.failsForOne(s)
}

// failsForOne reports whether only one delivery fails. The cause can be its payload, and not the
// destination. In the order of a key, others can wait behind it.
func (r *Receiver) failsForOne(s streak) bool {
	holdsUpKey := r.Retrying == 1 && r.isLimited() && r.Waits.Reason == string(flow.Order)
	return s.gaveUp == 0 && (r.Waiting+r.Retrying == 1 || holdsUpKey)
}

// streak reads the minutes after the last one in which most attempts succeeded.
func (r *Receiver) streak(now time.Time) (s streak) {
	minutes := slices.DeleteFunc(slices.Clone(r.tallies), func(tally store.Tally) bool {
		return tally.Succeeded+tally.Failed+tally.Retried == 0
	})
	first := len(minutes)
	for first > 0 && minutes[first-1].Succeeded < minutes[first-1].Failed+minutes[first-1].Retried {
		first--
	}
	if first == len(minutes) {
		return s
	}
	for i, tally := range minutes[first:] {
		s.failed += tally.Failed + tally.Retried
		s.gaveUp += tally.Failed
		s.last = tally.Minute
		if i > 0 || first == len(minutes)-1 { // successes in the first minute can be from before the outage
			s.succeeded += tally.Succeeded
		}
	}
	s.since = minutes[first].Minute
	if first > 0 && now.Sub(minutes[first-1].Minute) > tallySpan { // the minute of the last success
		s.since = minutes[first-1].Minute
	}
	return s
}

// findFailing finds receivers whose attempts fail. It leaves out those that an operator has
// paused, because that stops the attempts.
func (r *Report) findFailing() {
	fails := func(receiver *Receiver) bool {
		s := receiver.streak(r.At)
		goesOn := receiver.Retrying > 0 || s.gaveUp > 0 && r.At.Sub(s.last) < lateAfter
		return s.failed >= fewAttempts && r.At.Sub(s.since) >= graceTime && goesOn && !r.pausedBy(receiver, "")
	}
	for _, receiver := range r.affected(problem.Failing, fails) {
		s := receiver.streak(r.At)
		subject, succeeded := receiver.Key+" is down", "none"
		if s.succeeded > 0 {
			subject, succeeded = receiver.Key+" fails", words.Grouped(s.succeeded)
		}
		if receiver.failsForOne(s) {
			subject = "1 delivery to " + receiver.Key + " keeps failing"
		}
		r.addFor(receiver, problem.Finding{
			Kind: problem.Failing, Since: s.since, Deliveries: receiver.Waiting + receiver.Retrying + s.gaveUp,
			What: fmt.Sprintf("%s since %s: %s failed, %s succeeded",
				subject, strings.TrimSuffix(r.clock(s.since), ":00"),
				words.Count(s.failed, "attempt", "attempts"), succeeded),
			Details:  []string{Brief(receiver.LastError)},
			Remedy:   receiver.remedyForStreak(s),
			RetryNow: s.gaveUp == 0,
		})
	}
}

func (r *Receiver) remedyForStreak(s streak) problem.Remedy {
	gaveUp := words.Count(s.gaveUp, "delivery", "deliveries") + " failed for good"
	switch {
	case s.gaveUp > 0 && stored.OfOutbox(r.Key): // a pause would stop all kinds of tasks
		return problem.Remedy{Advice: gaveUp + "; this shows which ones:", Command: command.List(waybill.Failed, r.Key)}
	case s.gaveUp > 0:
		return problem.Remedy{
			Advice:  gaveUp + ", and more will; pause it until it works again:",
			Command: command.PauseWhileDown(r.Key),
		}
	case r.failsForOne(s):
		return problem.Remedy{Advice: "when the cause is removed, send it at once:", Command: command.RetryNow(r.Key)}
	}
	waiting := words.Count(r.Waiting+r.Retrying, "delivery waits", "deliveries wait")
	return problem.Remedy{Advice: waiting + "; when it works again, send them at once:", Command: command.RetryNow(r.Key)}
}

// findRefusals finds receivers that refuse single deliveries again and again. Others arrive.
func (r *Report) findRefusals() {
	refuses := func(receiver *Receiver) bool { return r.retriesFor(receiver, persistentAfter) }
	for _, receiver := range r.affected(problem.Failing, refuses) {
		list := command.List(waybill.Pending, receiver.Key)
		r.addFor(receiver, problem.Finding{
			Kind: problem.Failing, Since: receiver.retriesSince(), Deliveries: receiver.Retrying,
			What: fmt.Sprintf("%s to %s keep failing, the oldest since %s",
				words.Count(receiver.Retrying, "delivery", "deliveries"), receiver.Key, r.clock(receiver.retriesSince())),
			Details: []string{Brief(receiver.LastError)},
			Remedy: problem.Remedy{
				Advice:  "see `" + list + "`; when the cause is removed, send them at once:",
				Command: command.RetryNow(receiver.Key),
			},
			RetryNow: true,
		})
	}
}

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
			What:    fmt.Sprintf("%s is slow and holds %d of %d slots: %s", receiver.Key, receiver.Running, slots, wait),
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

// longRun is how long a run of a slow receiver takes at least.
const longRun = 5 * time.Second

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
	return failed > succeeded && time.Duration(failed+succeeded)*longRun <= time.Duration(held)*r.At.Sub(begin)
}

// willBeDone reports whether nothing will wait soon.
func (r *Report) willBeDone(receiver *Receiver) bool {
	return receiver.DoneIn > 0 && time.Duration(receiver.DoneIn*float64(time.Second)) <= doneSoon
}

// findThrottled finds receivers whose destination asks to wait. Workers pause them for that
// time, but the deferred deliveries can wait longer than the pause.
func (r *Report) findThrottled() {
	throttled := func(receiver *Receiver) bool {
		asked := strings.Contains(receiver.LastError, "deferred for ") // by waybill.Defer
		deferred := asked && r.retriesFor(receiver, lateAfter)
		postponed := receiver.isLimited() && receiver.Waits.Reason == string(flow.Deferred) && r.waitsFor(receiver, lateAfter)
		return deferred || postponed || r.pausedBy(receiver, store.Throttled) && r.owes(receiver, lateAfter)
	}
	for _, receiver := range r.affected(problem.Throttled, throttled) {
		what := receiver.Key + " is throttled by its destination"
		reason := receiver.LastError
		fix := command.RetryNow(receiver.Key)
		if pause := receiver.Pause; pause != nil {
			what += ", so it is paused until " + r.clock(pause.Until)
			reason = pause.Reason
			fix = command.All(command.Resume(receiver.Lane, receiver.Key), fix)
		} else if receiver.flow != nil && receiver.flow.Keys[flow.Deferred] > 0 {
			what += ", for " + words.Count(receiver.flow.Keys[flow.Deferred], "key", "keys")
		}
		since, deliveries, wait := r.waitSinceDue(receiver)
		r.addFor(receiver, problem.Finding{
			Kind: problem.Throttled, Since: since, Deliveries: deliveries,
			What:     what + ": " + wait,
			Details:  []string{Brief(reason)},
			Remedy:   problem.Remedy{Advice: "nothing is lost; to try again now:", Command: fix},
			RetryNow: true,
		})
	}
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

// hasWorked reports whether a worker of the lane has run for a time. A new one has no rate yet.
func (r *Report) hasWorked(lane string, length time.Duration) bool {
	return slices.ContainsFunc(r.Processes, func(process Process) bool {
		return process.Kind == "worker" && slices.Contains(process.Lanes, lane) && r.At.Sub(process.StartedAt) >= length
	})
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
		remedy.Advice = "all runs are short, so another worker helps, unless the destination is at its limit:"
		remedy.Command = command.Start("worker", lane)
	}
	since, deliveries, wait := r.wait(receivers)
	rates := fmt.Sprintf("%.0f come in and %.0f are done each minute", in, done)
	r.add(problem.Finding{
		Kind: problem.Late, Receivers: keys, Lane: lane, Since: since, Deliveries: deliveries,
		What:    fmt.Sprintf("%s %s late: %s", names(keys), verb, wait),
		Details: []string{fmt.Sprintf("%s; %d of %d slots of the lane are busy", rates, busy, slots)},
		Remedy:  remedy,
	})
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
		What: fmt.Sprintf("the queue has probably lost messages for %s: %s", names(keys), wait),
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
	return empty && receiver.queued > 0 && receiver.queued == receiver.Waiting && r.waitsFor(receiver, length)
}

func (r *Report) hasLongRun(receiver *Receiver) bool {
	return !receiver.runningSince.IsZero() && r.At.Sub(receiver.runningSince) >= longRun
}

// slots returns the slots of all workers of a lane, or of all workers if lane is empty.
func (r *Report) slots(lane string) (slots, busy int) {
	for _, process := range r.Processes {
		if process.Kind == "worker" && (lane == "" || slices.Contains(process.Lanes, lane)) {
			slots += process.Slots
			busy += process.Running
		}
	}
	return slots, busy
}

// findFailed finds deliveries that an operator has to retry or cancel.
func (r *Report) findFailed() {
	for _, receiver := range r.Receivers {
		explained := receiver.problem == problem.Failing || receiver.onlyBlocks()
		if receiver.Failed == 0 || r.At.Sub(receiver.failedAt) > recentTime || explained {
			continue
		}
		r.addFor(receiver, problem.Finding{
			Kind: problem.Failed, Since: receiver.failedAt, Deliveries: receiver.Failed,
			What: fmt.Sprintf("%s to %s failed for good, the last one at %s",
				words.Count(receiver.Failed, "delivery", "deliveries"), receiver.Key, r.clock(receiver.failedAt)),
			Details: []string{Brief(receiver.failedWith)},
		})
	}
}
