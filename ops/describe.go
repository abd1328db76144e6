package ops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/heartbeat"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
)

// describe says in one sentence what happened to a delivery, or why it has not run yet. fix
// is the command that helps, or empty.
func (r *Report) describe(d *DeliveryDetails) (text, fix string) {
	to := d.Receiver
	if d.Target != "" {
		to += fmt.Sprintf(" (%s)", Brief(d.Target))
	}
	switch d.Status {
	case waybill.Succeeded:
		text = fmt.Sprintf("Delivered to %s at %s, ", to, r.utc(d.SettledAt))
		if !d.RecordedAt.IsZero() {
			text += Span(d.SettledAt.Sub(d.RecordedAt)) + " after the event, "
		}
		text += nth(d.Attempts)
		if wasSettled(d) {
			text += " after a manual retry"
		}
		if d.Answer != "" {
			text += ", " + Brief(d.Answer)
		}
		return text, ""
	case waybill.Failed, waybill.Cancelled:
		text = fmt.Sprintf("Not delivered to %s: %s at %s after %d of %d attempts",
			to, d.Status, r.utc(d.SettledAt), d.Attempts, d.MaxAttempts)
		fix = command.RetryAndWait(d.ID)
		if d.Status == waybill.Cancelled {
			fix = command.RetryCancelled(d.ID)
		}
		text += lastError(d)
		if d.BlockedBy != 0 {
			text += "; " + describeBlock(d)
		}
		return text, fix
	case waybill.Running:
		text, fix = r.describeRun(d)
	default:
		text, fix = r.describeOwed(d)
	}
	return fmt.Sprintf("Not delivered to %s yet: %s", to, text), fix
}

// wasSettled reports whether the delivery had ended before and was owed again.
func wasSettled(d *DeliveryDetails) bool {
	ends := 0
	for _, attempt := range d.History {
		if waybill.Status(attempt.Outcome).Settled() {
			ends++
		}
	}
	return ends > 1 || ends == 1 && !d.Status.Settled()
}

func lastError(d *DeliveryDetails) string {
	if d.LastError == "" {
		return ""
	}
	return ": " + Brief(d.LastError)
}

func (r *Report) utc(at time.Time) string { return r.clock(at) + " UTC" }

func (r *Report) describeRun(d *DeliveryDetails) (text, fix string) {
	worker := ProcessName(d.ClaimedBy)
	if !r.alive(d.ClaimedBy) {
		text = fmt.Sprintf("%s took it at %s and then stopped its heartbeats; it runs again after %s",
			worker, r.utc(d.TakenAt), r.utc(d.LeaseEndsAt))
		return text, command.Status
	}
	return fmt.Sprintf("running on %s for %s, %s", worker, Span(r.At.Sub(d.TakenAt)), nth(d.Attempts+1)), ""
}

func (r *Report) alive(process string) bool {
	return slices.ContainsFunc(r.Processes, func(p Process) bool { return p.ID == process })
}

// describeOwed says why a pending or queued delivery does not run.
func (r *Report) describeOwed(d *DeliveryDetails) (why, fix string) {
	if d.BlockedBy != 0 {
		return describeBlock(d), command.RetryAndWait(d.BlockedBy)
	}
	if why, fix := r.missing(d.Receiver); why != "" {
		return why, fix
	}
	if pause := r.pauseOf(d.Receiver); pause != nil && (pause.Until.IsZero() || pause.Until.After(d.AvailableAt)) {
		return r.describePause(pause)
	}
	retry := command.RetryAndWait(d.ID)
	switch {
	case strings.HasPrefix(d.LastError, store.NotRun):
		reason := Brief(strings.TrimPrefix(d.LastError, store.NotRun))
		return "workers cannot run it, and try again: " + reason, command.Processes
	case d.Status == waybill.Queued && r.isLost(d):
		const lost = "it is in the queue while workers are free, so its message is probably lost"
		return lost + ": it is sent again at " + r.utc(d.LeaseEndsAt), command.Status
	case d.Status == waybill.Queued:
		return "it is in the queue and waits for a free worker", command.Running
	case !d.AvailableAt.After(r.At):
		return r.describeWait(d)
	case len(d.History) > 0 && d.History[len(d.History)-1].Outcome == "deferred":
		why = fmt.Sprintf("the destination asked to wait, so it runs again at %s%s", r.utc(d.AvailableAt), lastError(d))
		return why, retry
	case d.LastError != "":
		return fmt.Sprintf("it waits for its %s at %s%s", nth(d.Attempts+1), r.utc(d.AvailableAt), lastError(d)), retry
	}
	return "it is due at " + r.utc(d.AvailableAt), ""
}

// isLost reports whether a queued delivery waits although a worker has had free slots for two
// heartbeats. Its queue lease says since when.
func (r *Report) isLost(d *DeliveryDetails) bool {
	lane := r.laneOf(d.Receiver)
	lanes := r.registry.Lanes()
	lease := cmp.Or(lanes[lane], lanes[waybill.DefaultLane]).QueueLease
	slots, busy := r.slots(lane)
	return busy < slots && r.At.Sub(d.LeaseEndsAt.Add(-lease)) >= heartbeat.Alive
}

// missing says which kind of process is missing for a receiver, or nothing.
func (r *Report) missing(receiver string) (why, fix string) {
	lane := r.laneOf(receiver)
	wanted := &Receiver{Key: receiver, Lane: lane, Declared: r.declares(receiver)}
	for _, role := range roles {
		switch kind := r.unserved(wanted, role); {
		case kind == "": // it is served
		case stored.OfOutbox(receiver):
			return noOutbox + receiver, command.Processes
		case kind == problem.Undeclared:
			return fmt.Sprintf("no running %s declares %s", role.name, receiver), command.Processes
		case lane == "":
			return fmt.Sprintf("no %s runs for it", role.name), command.Processes
		default:
			return fmt.Sprintf("no %s runs for the lane %s", role.name, lane), command.Start(role.name, lane)
		}
	}
	return "", ""
}

// pauseOf returns the pause of a receiver or of its lane that ends last, or nil.
func (r *Report) pauseOf(receiver string) (last *store.Pause) {
	for i, pause := range r.Pauses {
		if pause.Receiver != receiver && (pause.Receiver != "" || pause.Lane != r.laneOf(receiver)) {
			continue
		}
		if last == nil || !last.Until.IsZero() && (pause.Until.IsZero() || pause.Until.After(last.Until)) {
			last = &r.Pauses[i]
		}
	}
	return last
}

func (r *Report) describePause(pause *store.Pause) (why, fix string) {
	until := ""
	if !pause.Until.IsZero() {
		until = " until " + r.utc(pause.Until)
	}
	target := "the lane " + pause.Lane
	if pause.Receiver != "" {
		target = "the receiver"
	}
	fix = command.Resume(pause.Lane, pause.Receiver)
	switch pause.Cause {
	case store.Throttled:
		return fmt.Sprintf("the destination asked to wait%s: %s", until, Brief(pause.Reason)), fix
	case store.SlotsHeld:
		why = fmt.Sprintf("%s is paused%s, because it held the slots of others: %s", target, until, Brief(pause.Reason))
		return why, command.Running
	}
	return fmt.Sprintf("%s is paused by %s%s: %s", target, pause.By, until, Brief(pause.Reason)), fix
}
