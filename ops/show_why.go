package ops

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/engine/heartbeat"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// describe says in one sentence what happened to a delivery, or why it has not run yet. fix
// is the command that helps, or empty.
func (r *Report) describe(d *DeliveryDetails) (text, fix string) {
	to := ReceiverName(d.Receiver)
	if d.Target != "" {
		to += fmt.Sprintf(" (%s)", Brief(d.Target))
	}
	if d.ReplacedBy != 0 {
		text = fmt.Sprintf("Not delivered to %s: replaced at %s by delivery %d, which has a newer event of its key",
			to, r.utc(d.SettledAt), d.ReplacedBy)
		return text, command.ShowDelivery(d.ReplacedBy)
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
		if isDeletedTask(d.Delivery) {
			return fmt.Sprintf("Not delivered to %s: the task was deleted in Asynq at %s", to, r.utc(d.SettledAt)), ""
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

func (r *Report) describeRun(d *DeliveryDetails) (text, fix string) {
	worker := ProcessName(d.ClaimedBy)
	if !r.alive(d.ClaimedBy) {
		text = fmt.Sprintf("%s took it at %s and then stopped its heartbeats; it runs again after %s",
			worker, r.utc(d.TakenAt), r.utc(d.LeaseEndsAt))
		return text, command.Status
	}
	return fmt.Sprintf("running on %s for %s, %s", worker, Span(r.At.Sub(d.TakenAt)), nth(d.Attempts+1)), ""
}

// describeOwed says why a pending or queued delivery does not run.
func (r *Report) describeOwed(d *DeliveryDetails) (why, fix string) {
	if d.Unplanned {
		return r.describeUnplanned(d)
	}
	if d.BlockedBy != 0 {
		return describeBlock(d), command.RetryAndWait(d.BlockedBy)
	}
	if why, fix := r.missing(d.Receiver); why != "" {
		return why, fix
	}
	if pause := r.pauseOf(d.Receiver); pause != nil && (pause.Until.IsZero() || pause.Until.After(d.AvailableAt)) {
		return r.describePause(pause)
	}
	if d.KeyPause != nil {
		return d.KeyPause.Text, d.KeyPause.Fix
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

// describeUnplanned says why a subscriber has no deliveries of an event yet.
func (r *Report) describeUnplanned(d *DeliveryDetails) (why, fix string) {
	switch {
	case r.plannedSince(d.Receiver).IsZero():
		return noRelayFor(d.Receiver), command.Subscriptions
	case d.LastError != "":
		return "its relay cannot plan the event, and tries again" + lastError(d), command.Subscriptions
	}
	return "its relay has not planned the event", command.Status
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
			return noOutbox + ReceiverName(receiver), command.Processes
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

func (r *Report) describePause(pause *store.Pause) (why, fix string) {
	until := ""
	if !pause.Until.IsZero() {
		until = " until " + r.utc(pause.Until)
	}
	target := r.laneNames(pause.Lane)
	if pause.Receiver != "" {
		target = "the receiver"
	}
	fix = r.ResumeCommand(*pause)
	switch pause.Cause {
	case store.Throttled:
		return fmt.Sprintf("the destination asked to wait%s: %s", until, Brief(pause.Reason)), fix
	case store.SlotsHeld:
		why = fmt.Sprintf("%s is paused%s, because it held the slots of others: %s", target, until, Brief(pause.Reason))
		return why, command.Running
	}
	return fmt.Sprintf("%s is paused by %s%s: %s", target, pause.By, until, Brief(pause.Reason)), fix
}

// explainedWaits is for how many deliveries of an event the wait of their key is read.
const explainedWaits = 100

// canWaitForKey reports whether a delivery is due, or has a key that can be paused or blocked.
func (r *Report) canWaitForKey(d store.Delivery) bool {
	due := d.Status == waybill.Pending && !d.AvailableAt.After(r.At) && !d.Unplanned
	return due || (d.Status == waybill.Pending || d.Status == waybill.Failed) && d.Target != ""
}

// readWait finds what the key of a due or failed delivery waits for.
func (r *Report) readWait(ctx context.Context, d *DeliveryDetails) (err error) {
	due := d.Status == waybill.Pending
	if d.wait, err = r.driver.Wait(ctx, d.Receiver, d.Target); err != nil {
		return err
	}
	d.KeyPause = r.keyPause(d.Receiver, d.Target, d.wait.Pause)
	switch own := d.wait.Delivery == d.ID; {
	case due && d.AvailableAt.After(r.At): // it waits for its own time first
		d.wait = flow.Wait{}
	case own && due, !own && !due: // it was retried, or it blocks nothing
		d.wait = flow.Wait{}
	case d.wait.Reason == flow.Failed:
		d.BlockedBy = d.wait.Delivery
	}
	return nil
}

// describeBlock is for a delivery that blocks its key, or waits behind such a one.
func describeBlock(d *DeliveryDetails) string {
	skip := "`" + command.Dismiss(d.BlockedBy) + "` skips"
	if d.BlockedBy == d.ID {
		return fmt.Sprintf("it blocks its key, and %s behind it; %s it", words.Count(d.wait.Behind, "waits", "wait"), skip)
	}
	return fmt.Sprintf("%s; %s that one", blockedText(d.Target, d.BlockedBy, d.wait.Behind), skip)
}

// describeWait says why a due delivery is not claimed.
func (r *Report) describeWait(d *DeliveryDetails) (why, fix string) {
	wait := d.wait
	due := "it is due since " + r.utc(d.AvailableAt)
	owner := "its key"
	if wait.Whole {
		owner = "the receiver"
	}
	switch wait.Reason {
	case flow.Order:
		if wait.Delivery == 0 {
			return due + " and waits for an earlier delivery of its key", command.ListKey(d.Receiver, d.Target)
		}
		why = fmt.Sprintf("%s and waits for delivery %d, which is before it in the order of its key", due, wait.Delivery)
		return why, command.ShowDelivery(wait.Delivery)
	case flow.Rate, flow.Concurrency:
		why = fmt.Sprintf("%s and waits for the %s of %s", due, wait.Reason, owner)
		if wait.Until.After(r.At) {
			why += ", which allows the next run at " + r.utc(wait.Until)
		}
		return why, command.Limits(d.Receiver)
	case flow.Deferred:
		why = "the destination asked to wait, so its key is postponed until " + r.utc(wait.Until)
		return why, command.RetryKeyNow(d.Receiver, d.Target)
	case flow.Share:
		return due + " and waits for its turn, because its key holds its share of the slots", command.Running
	}
	return due + " and waits for its turn", command.Status
}

// Owed is how many deliveries have a status, and one of them with what it waits for.
type Owed struct {
	Status  waybill.Status `json:"status"`
	Rows    int            `json:"rows"`
	Example store.Delivery `json:"example"`
	Text    string         `json:"text"`          // about the example
	Fix     string         `json:"fix,omitempty"` // the command that helps
}

// FindOwed returns the matching deliveries that wait or run, by status. It explains why a
// retry of failed ones has found nothing.
func FindOwed(ctx context.Context, st store.Store, filter store.Filter) (all []Owed, err error) {
	for _, status := range []waybill.Status{waybill.Pending, waybill.Queued, waybill.Running} {
		filter.Status, filter.Limit = status, 1
		found, err := st.Deliveries(ctx, filter)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			continue
		}
		rows, err := st.Matching(ctx, filter)
		if err != nil {
			return nil, err
		}
		example, err := Delivery(ctx, st, found[0].ID, false)
		if err != nil {
			return nil, err
		}
		all = append(all, Owed{
			Status: status, Rows: max(rows, 1), Example: example.Delivery, Text: example.Text, Fix: example.Fix,
		})
	}
	return all, nil
}
