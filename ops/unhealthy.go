package ops

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/stored"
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

// isDown reports whether nothing succeeds.
func (s streak) isDown() bool { return s.succeeded == 0 && s.failed >= fewAttempts }

// failsForOne reports whether only one delivery fails. The cause can be its payload, and not the
// destination. In the order of a key, others can wait behind it.
func (r *Receiver) failsForOne(s streak) bool {
	return s.gaveUp == 0 && (r.Waiting+r.Retrying == 1 || r.Retrying == 1 && r.isLimited() && r.Waits.Reason == string(flow.Order))
}

// streak reads the minutes after the last one in which most attempts succeeded.
func (r *Receiver) streak(now time.Time) (s streak) {
	minutes := slices.DeleteFunc(slices.Clone(r.tallies), func(tally store.Tally) bool { return tally.Succeeded+tally.Failed+tally.Retried == 0 })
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
	for _, receiver := range r.affected("failing", func(receiver *Receiver) bool {
		s := receiver.streak(r.At)
		return s.failed >= fewAttempts && r.At.Sub(s.since) >= grace && !r.pausedBy(receiver, "") &&
			(receiver.Retrying > 0 || s.gaveUp > 0 && r.At.Sub(s.last) < late)
	}) {
		s := receiver.streak(r.At)
		state, succeeded := "is down", "none"
		if s.succeeded > 0 {
			state, succeeded = "fails", grouped(s.succeeded)
		}
		waiting := receiver.Waiting + receiver.Retrying
		subject := receiver.Key + " " + state
		next, fix := counted(waiting, "delivery waits", "deliveries wait")+"; when it works again, send them at once:", retryNow(receiver)
		if receiver.failsForOne(s) {
			subject, next = "1 delivery to "+receiver.Key+" keeps failing", "when the cause is removed, send it at once:"
		}
		if s.gaveUp > 0 {
			next = counted(s.gaveUp, "delivery", "deliveries") + " failed for good"
			if stored.OfOutbox(receiver.Key) { // a pause would stop all kinds of tasks
				next, fix = next+"; this shows which ones:", "bridge list --status failed --receiver "+argument(receiver.Key)
			} else {
				next, fix = next+", and more will; pause it until it works again:", "bridge pause --reason 'it is down' --receiver "+argument(receiver.Key)
			}
		}
		r.add(Problem{Kind: "failing", Receiver: receiver.Key, Lane: receiver.Lane, Since: s.since, Deliveries: waiting + s.gaveUp, Fix: fix, RetryNow: s.gaveUp == 0},
			fmt.Sprintf("%s since %s: %s failed, %s succeeded",
				subject, strings.TrimSuffix(r.clock(s.since), ":00"), counted(s.failed, "attempt", "attempts"), succeeded),
			Brief(receiver.LastError), next)
	}
}

func retryNow(receiver *Receiver) string {
	return "bridge retry --now --receiver " + argument(receiver.Key)
}

// findRefusals finds receivers that refuse single deliveries again and again. Others arrive.
func (r *Report) findRefusals() {
	for _, receiver := range r.affected("failing", func(receiver *Receiver) bool {
		return r.retriesFor(receiver, persistent)
	}) {
		r.add(Problem{
			Kind: "failing", Receiver: receiver.Key, Lane: receiver.Lane, Since: receiver.retriesSince(), Deliveries: receiver.Retrying,
			Fix: retryNow(receiver), RetryNow: true,
		},
			fmt.Sprintf("%s to %s keep failing, the oldest since %s",
				counted(receiver.Retrying, "delivery", "deliveries"), receiver.Key, r.clock(receiver.retriesSince())),
			Brief(receiver.LastError),
			fmt.Sprintf("see `bridge list --status pending --receiver %s`; when the cause is removed, send them at once:", argument(receiver.Key)))
	}
}

// findSlotsHeld finds receivers with long runs that hold the slots of others. Workers pause them
// for a few seconds again and again, so the status can also come between two pauses.
func (r *Report) findSlotsHeld() {
	for _, receiver := range r.affected("slots_held", func(receiver *Receiver) bool {
		return r.pausedBy(receiver, store.SlotsHeld) && r.owes(receiver, grace) || r.isSlow(receiver) || r.keysHang(receiver)
	}) {
		reason := receiver.LastError
		if reason == "" && receiver.Pause != nil {
			reason = receiver.Pause.Reason
		}
		slots, _ := r.slots(receiver.Lane)
		since, deliveries, wait := r.waitSinceDue(receiver)
		keys, next, fix := receiver.slowKeysAdvice(slots)
		r.add(Problem{Kind: "slots_held", Receiver: receiver.Key, Lane: receiver.Lane, Since: since, Deliveries: deliveries, Fix: fix},
			fmt.Sprintf("%s is slow and holds %d of %d slots: %s", receiver.Key, receiver.Running, slots, wait),
			Brief(reason), keys, next)
	}
}

// keysHang reports whether other keys wait, because the long runs of a few fill the receiver's concurrency.
func (r *Report) keysHang(receiver *Receiver) bool {
	if !receiver.isLimited() || len(receiver.slowKeys) == 0 || receiver.slowKeys[0].runs == 1 {
		return false
	}
	full := receiver.flow.Wait.Reason == flow.Concurrency && receiver.flow.Keys[flow.Turn] > 0
	return full && !r.endedAttempts(receiver) && r.At.Sub(receiver.runs) >= grace
}

// slowKeysAdvice names the keys with long runs. It advises a concurrency per key if one of them has more
// than a tenth of the slots.
func (r *Receiver) slowKeysAdvice(slots int) (keys, next, fix string) {
	next, fix = "workers keep a slot free for other receivers; this shows its runs:", "bridge running"
	if len(r.slowKeys) == 0 {
		return "", next, fix
	}
	var shown []string
	for _, key := range r.slowKeys {
		shown = append(shown, fmt.Sprintf("%s (%d)", Brief(key.target), key.runs))
	}
	if whole := r.flow.Rules.Limit.Concurrency; whole > 0 {
		slots = min(slots, whole)
	}
	if perKey := max(slots/10, 1); r.slowKeys[0].runs > perKey {
		next = "a concurrency per key leaves slots to the other keys, once these runs have ended:"
		fix = strings.Replace(limitCommand(r.Key), "bridge limit", fmt.Sprint("bridge limit --per-key --concurrency ", perKey), 1)
	}
	return "keys with long runs: " + names(shown), next, fix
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
	return r.waitsFor(receiver, grace) && r.hasLongRun(receiver) || r.owes(receiver, grace) && r.timesOut(receiver, held)
}

// timesOut reports whether the runs in the held slots have been long and have failed. Such runs
// can start together, so that none of them is long yet.
func (r *Report) timesOut(receiver *Receiver, held int64) bool {
	begin := r.At.Add(-time.Minute).Truncate(time.Minute)
	var failed, succeeded int64
	for _, tally := range since(receiver.tallies, begin) {
		failed, succeeded = failed+tally.Failed+tally.Retried, succeeded+tally.Succeeded
	}
	return failed > succeeded && time.Duration(failed+succeeded)*longRun <= time.Duration(held)*r.At.Sub(begin)
}

// willBeDone reports whether nothing will wait soon.
func (r *Report) willBeDone(receiver *Receiver) bool {
	return receiver.DoneIn > 0 && time.Duration(receiver.DoneIn*float64(time.Second)) <= soon
}

// findThrottled finds receivers whose destination asks to wait. Workers pause them for that
// time, but the deferred deliveries can wait longer than the pause.
func (r *Report) findThrottled() {
	for _, receiver := range r.affected("throttled", func(receiver *Receiver) bool {
		deferred := r.retriesFor(receiver, late) && strings.Contains(receiver.LastError, "deferred for ") // by waybill.Defer
		postponed := receiver.isLimited() && receiver.Waits.Reason == string(flow.Deferred) && r.waitsFor(receiver, late)
		return deferred || postponed || r.pausedBy(receiver, store.Throttled) && r.owes(receiver, late)
	}) {
		what, reason, fix := receiver.Key+" is throttled by its destination", receiver.LastError, retryNow(receiver)
		if pause := receiver.Pause; pause != nil {
			what += ", so it is paused until " + r.clock(pause.Until)
			reason = pause.Reason
			fix = "bridge resume --receiver " + argument(receiver.Key) + " && " + fix
		} else if receiver.flow != nil && receiver.flow.Keys[flow.Deferred] > 0 {
			what += ", for " + counted(receiver.flow.Keys[flow.Deferred], "key", "keys")
		}
		since, deliveries, wait := r.waitSinceDue(receiver)
		r.add(Problem{Kind: "throttled", Receiver: receiver.Key, Lane: receiver.Lane, Since: since, Deliveries: deliveries, Fix: fix, RetryNow: true},
			what+": "+wait, Brief(reason), "nothing is lost; to try again now:")
	}
}

// findLate finds deliveries that wait too long although everything runs. The receivers of a
// lane share its slots, so they are one problem.
func (r *Report) findLate() {
	byLane := map[string][]*Receiver{}
	for _, receiver := range r.affected("late", func(receiver *Receiver) bool {
		return r.waitsFor(receiver, late) && !r.willBeDone(receiver) && !receiver.isLimited() && r.hasWorked(receiver.Lane, grace)
	}) {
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
	next, fix := "this shows who holds them:", "bridge running"
	hasShare := func(receiver *Receiver) bool { return receiver.flow != nil && receiver.flow.Keys[flow.Share] > 0 } // it leaves slots free
	if (busy >= slots || slices.ContainsFunc(receivers, hasShare)) && !slices.ContainsFunc(receivers, r.hasLongRun) {
		next, fix = "all runs are short, so another worker helps, unless the destination is at its limit:", "bridge worker --lane "+lane
	}
	since, deliveries, wait := r.wait(receivers)
	r.add(Problem{Kind: "late", Receiver: single(keys), Lane: lane, Since: since, Deliveries: deliveries, Fix: fix},
		fmt.Sprintf("%s %s late: %s", names(keys), verb, wait),
		fmt.Sprintf("%.0f come in and %.0f are done each minute; %d of %d slots of the lane are busy", in, done, busy, slots), next)
}

// findLostMessages finds deliveries that wait for the end of their queue lease. The cause is
// one queue, so they are one problem.
func (r *Report) findLostMessages() {
	waiting := r.affected("late", func(receiver *Receiver) bool { return r.lostFromQueue(receiver, grace) })
	if len(waiting) == 0 {
		return
	}
	keys := keysOf(waiting)
	since, deliveries, wait := r.wait(waiting)
	r.add(Problem{Kind: "late", Receiver: single(keys), Since: since, Deliveries: deliveries, Fix: "bridge status --watch"},
		fmt.Sprintf("the queue has probably lost messages for %s: %s", names(keys), wait),
		"no delivery is lost: each is sent again when its queue lease ends; watch them go out:")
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
	return !receiver.runs.IsZero() && r.At.Sub(receiver.runs) >= longRun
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
		if receiver.Failed == 0 || r.At.Sub(receiver.failedAt) > recently || receiver.problem == "failing" || receiver.onlyBlocks() {
			continue
		}
		r.add(Problem{
			Kind: "failed", Receiver: receiver.Key, Lane: receiver.Lane, Since: receiver.failedAt, Deliveries: receiver.Failed,
			Fix: "bridge retry --receiver " + argument(receiver.Key),
		},
			fmt.Sprintf("%s to %s failed for good, the last one at %s",
				counted(receiver.Failed, "delivery", "deliveries"), receiver.Key, r.clock(receiver.failedAt)),
			Brief(receiver.failedWith), "when the cause is removed, run them again:")
	}
}
