package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/store"
)

const (
	// restart is how long deliveries may wait without a process. Its heartbeats count for
	// another half a minute after its end.
	restart = 30 * time.Second
	// grace is how long attempts may fail, or receivers be undeclared, before it is a problem. A
	// deployment and a restarted destination are faster.
	grace = 2 * time.Minute
	// late is how long due deliveries may wait, unless they will be done within soon.
	late = 5 * time.Minute
	soon = 30 * time.Minute
	// persistent is how long single deliveries may fail while others arrive. By default that
	// is nine attempts.
	persistent = 10 * time.Minute
	// deployment is the longest time in which releases may differ.
	deployment = 10 * time.Minute
	// recently is how long failed deliveries and an operator's pause are no old news.
	recently = 24 * time.Hour
)

// Problem is something that an operator should look at. Kind is one of these, the most urgent
// first:
//
//	no_standby           commits wait for a synchronous standby of PostgreSQL that does not answer
//	row_security         row-level security can hide rows from a role that delivers or reads
//	queue_down           relays cannot use the queue
//	no_relay, no_worker  deliveries wait for 30 seconds, and no process serves their lane
//	crashing             workers ended soon after their start, at least three in 5 minutes
//	undeclared           deliveries wait for 2 minutes, and no process declares their receiver
//	old_relay            a relay of an older release serves a lane with order, limits or turns
//	flow_ignored         this program declares order or limits, and the running relays do not
//	failing              most attempts have failed for 2 minutes, or those of a delivery for 10
//	slots_held           a receiver holds the slots of others for 2 minutes
//	throttled            a destination asks to wait, and deliveries wait for 5 minutes
//	late                 deliveries wait for 5 minutes, and will for half an hour more, or
//	                     wait for 2 minutes in a queue that has lost them, or make no progress
//	                     for 10 minutes for any other reason
//	clock                deliveries or schedules wait, because the database's clock was set back
//	blocked              deliveries of an ordered key wait behind a failed one
//	limited              deliveries wait for 5 minutes for a limit, and their backlog grows
//	fallback             the first queue does not work, so relays use the other one
//	failed               deliveries failed for good in the last day
//	schedule_failing     relays fail to fire a schedule for 30 seconds or to start it, none fires
//	                     it for 2 minutes, or its event has no receiver
//	missed               recent events have no delivery for a declared receiver
//	quiet                no delivery came for an hour, unlike in the last 3 days and a week ago
//	lease_too_short      a tenth of the messages come after their lease has expired
//	paused               deliveries wait because of a pause that began more than a day ago
//	different_receivers  processes declare different receivers for 10 minutes
//	foreign_messages     messages of another program wait in a lane's queue
//	polling              a relay gets no notifications, and a pooler is not the reason
//	old_transaction      a transaction that is open for 5 minutes slows down claims
//
// A receiver is in one problem only, because one cause must not look like several. Only
// flow_ignored, clock, blocked and failed can come beside another one.
type Problem struct {
	Kind       string    `json:"kind"`
	Receiver   string    `json:"receiver,omitempty"` // empty if it concerns several
	Lane       string    `json:"lane,omitempty"`     // empty if it concerns several
	Since      time.Time `json:"since,omitzero"`
	Text       string    `json:"text"`                  // what is wrong, in up to three lines
	Fix        string    `json:"fix"`                   // the command that helps
	Deliveries int64     `json:"deliveries"`            // how many wait or failed because of it
	RetryNow   bool      `json:"-"`                     // Fix ends the wait of pending deliveries
	Delivery   int64     `json:"delivery_id,omitempty"` // the failed one, if only one key is blocked
}

// kinds are in the order of their urgency.
var kinds = []string{
	"no_standby", "row_security", "queue_down", "no_relay", "no_worker", "crashing", "undeclared", "old_relay",
	"flow_ignored", "failing", "slots_held", "throttled", "late", "clock", "blocked", "limited", "fallback", "failed",
	"schedule_failing", "missed", "quiet", "lease_too_short", "paused", "different_receivers", "foreign_messages",
	"polling", "old_transaction",
}

// findProblems looks for problems that the state shows. A receiver belongs to the first one
// that explains its state.
func (r *Report) findProblems(ctx context.Context, st store.Store) error {
	if err := r.readRetries(ctx, st); err != nil {
		return err
	}
	r.findNoStandby()
	r.findRowSecurity()
	r.findQueueDown()
	r.findUnserved()
	r.findCrashing()
	r.findOldRelays()
	r.findIgnoredFlows()
	r.findSlotsHeld()
	r.findFailing()
	r.findThrottled()
	if err := r.findStuck(ctx, st); err != nil {
		return err
	}
	r.findLostMessages()
	r.findLate()
	r.findFallback()
	r.findRefusals()
	r.findLimited()
	if err := r.findBlocked(ctx, st); err != nil {
		return err
	}
	r.findFailed()
	if err := r.findShortLeases(ctx, st); err != nil {
		return err
	}
	r.findOldPauses()
	r.findDifferentReceivers()
	r.findForeignMessages()
	r.findPolling()
	r.findOldTransaction()
	return r.findStoppedSchedules(ctx, st)
}

// add adds a problem with the lines of its text. It leaves out empty ones.
func (r *Report) add(problem Problem, text ...string) {
	problem.Text = strings.Join(slices.DeleteFunc(text, func(line string) bool { return line == "" }), "\n")
	r.Problems = append(r.Problems, problem)
}

func byUrgency(a, b Problem) int {
	return cmp.Or(slices.Index(kinds, a.Kind)-slices.Index(kinds, b.Kind), cmp.Compare(b.Deliveries, a.Deliveries))
}

// affected returns the receivers that match and are in no problem yet. They are then in one
// of this kind.
func (r *Report) affected(kind string, match func(*Receiver) bool) (found []*Receiver) {
	for _, receiver := range r.Receivers {
		if receiver.problem == "" && match(receiver) {
			receiver.problem = kind
			found = append(found, receiver)
		}
	}
	return found
}

// waitsFor reports whether due deliveries have waited for a time. Those of a paused receiver
// do not count.
func (r *Report) waitsFor(receiver *Receiver, length time.Duration) bool {
	return !receiver.waits.IsZero() && r.At.Sub(receiver.waits) >= length && !r.paused(receiver)
}

// owes reports whether a delivery has been due for a time, with its backoffs. Those of a
// receiver that an operator has paused do not count.
func (r *Report) owes(receiver *Receiver, length time.Duration) bool {
	return !receiver.Oldest.IsZero() && r.At.Sub(receiver.Oldest) >= length && !r.pausedBy(receiver, "")
}

func (r *Report) paused(receiver *Receiver) bool {
	lane := r.lane(receiver.Lane)
	return receiver.Pause != nil || lane != nil && lane.Pause != nil
}

// pausedBy reports whether the receiver or its lane is paused for a cause. An empty cause is
// an operator.
func (r *Report) pausedBy(receiver *Receiver, cause string) bool {
	lane := r.lane(receiver.Lane)
	return receiver.Pause != nil && receiver.Pause.Cause == cause || lane != nil && lane.Pause != nil && lane.Pause.Cause == cause
}

// stateOf returns the state for the forecast of a receiver.
func (r *Report) stateOf(receiver *Receiver) string {
	states := []string{"no_standby", "queue_down", "no_relay", "no_worker", "undeclared", "old_relay", "slots_held", "throttled"}
	switch {
	case slices.Contains(states, receiver.problem):
		return receiver.problem
	case r.pausedBy(receiver, ""):
		return "paused"
	case receiver.problem == "failing" && receiver.streak(r.At).isDown() && !receiver.failsForOne(receiver.streak(r.At)):
		return "down"
	case receiver.Pause != nil:
		return receiver.Pause.Cause
	case receiver.isBlocked():
		return "blocked"
	}
	return receiver.State
}

func (r *Report) clock(at time.Time) string { return Clock(at, r.At) }

// wait returns how many deliveries of receivers wait, since when, and both as a text.
func (r *Report) wait(receivers []*Receiver) (since time.Time, deliveries int64, text string) {
	for _, receiver := range receivers {
		since = earliest(since, receiver.waits)
		deliveries += receiver.Waiting + receiver.Retrying
	}
	return since, deliveries, r.waitText(since, deliveries)
}

// waitSinceDue also counts deliveries that workers have released for a time, and says since
// when the oldest is due.
func (r *Report) waitSinceDue(receivers ...*Receiver) (since time.Time, deliveries int64, text string) {
	for _, receiver := range receivers {
		since = earliest(since, receiver.Oldest)
		deliveries += receiver.Owed() - receiver.Running
	}
	return since, deliveries, r.waitText(since, deliveries)
}

func (r *Report) waitText(since time.Time, deliveries int64) string {
	if deliveries == 0 {
		return "no delivery waits yet"
	}
	text := counted(deliveries, "delivery waits", "deliveries wait")
	if !since.IsZero() {
		text += ", the oldest since " + r.clock(since)
	}
	return text
}

func counted(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return grouped(n) + " " + many
}

// grouped formats a number like 3,452.
func grouped(n int64) string {
	digits := fmt.Sprint(n)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

func keysOf(receivers []*Receiver) (keys []string) {
	for _, receiver := range receivers {
		keys = append(keys, receiver.Key)
	}
	return keys
}

// single returns the only name, or "".
func single(names []string) string {
	if len(names) == 1 {
		return names[0]
	}
	return ""
}

func laneNames(lanes []string) string {
	if len(lanes) == 1 {
		return "the lane " + lanes[0]
	}
	return "the lanes " + names(lanes)
}

// argument is for every name in a recommended command.
func argument(name string) string { return escape.Shell(name) }
