package show

import (
	"fmt"
	"slices"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/killed"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// describe says in one sentence what happened to a delivery, or why it has not run yet. fix
// is the command that helps, or empty.
func describe(now *read.Overview, d *Explained) (text, fix string) {
	to := stored.ShownName(d.Receiver)
	if d.Target != "" {
		to += fmt.Sprintf(" (%s)", phrase.Brief(d.Target))
	}
	if d.ReplacedBy != 0 {
		text = fmt.Sprintf("Not delivered to %s: replaced at %s by delivery %d, which has a newer event with the same key",
			to, now.UTC(d.SettledAt), d.ReplacedBy)
		return text, command.ShowDelivery(d.ReplacedBy)
	}
	switch d.Status {
	case waybill.Succeeded:
		text = fmt.Sprintf(d.say("Delivered to %s at %s, "), to, now.UTC(d.SettledAt))
		if !d.RecordedAt.IsZero() {
			text += phrase.Span(d.SettledAt.Sub(d.RecordedAt)) + d.say(" after the event, ")
		}
		text += nth(d.Attempts)
		if d.Answer != "" {
			text += ", " + phrase.Brief(d.Answer)
		}
		return text, ""
	case waybill.Failed, waybill.Cancelled:
		text = fmt.Sprintf(d.say("Not delivered to %s: %s at %s after %d of %d attempts"),
			to, d.Status, now.UTC(d.SettledAt), d.Attempts, d.MaxAttempts)
		fix = command.RetryAndWait(d.ID, "")
		if d.Status == waybill.Cancelled {
			fix = command.Retry(store.Filter{IDs: []int64{d.ID}, Status: waybill.Cancelled}).String()
		}
		if read.IsHandled(d.Delivery) { // a retry could ship what has been refunded
			fix = command.ShowEvent(fmt.Sprint(d.EventID))
		}
		if read.IsDeletedTask(d.Delivery) {
			return fmt.Sprintf(d.say("Not delivered to %s: the task was deleted in Asynq at %s"), to, now.UTC(d.SettledAt)), ""
		}
		text += lastError(d)
		if d.BlockedBy != 0 {
			text += "; " + describeBlock(now, d)
		}
		return text, fix
	case waybill.Running:
		text, fix = describeRun(now, d)
	default:
		text, fix = describeOwed(now, d)
	}
	if read.WasStopped(d.Delivery) {
		text += "; " + phrase.Stopped(d.Receiver)
	}
	return fmt.Sprintf(d.say("Not delivered to %s yet: %s"), to, text), fix
}

func (d *Explained) say(text string) string { return phrase.For(d.Receiver).Say(text) }

func lastError(d *Explained) string {
	if d.LastError == "" {
		return ""
	}
	return ": " + phrase.Brief(d.LastError)
}

func describeRun(now *read.Overview, d *Explained) (text, fix string) {
	worker, next := phrase.ProcessName(d.ClaimedBy), "will run again"
	text = fmt.Sprintf("running on %s for %s, %s", worker, phrase.Span(now.At.Sub(d.TakenAt)), nth(d.Attempts+1))
	if d.Interrupted {
		next = "will count as cancelled"
		text += d.say("; an operator has cancelled it, but the receiver hasn't returned yet")
	}
	if !now.IsAlive(d.ClaimedBy) {
		text = fmt.Sprintf("%s started it at %s and then stopped sending heartbeats; it %s after %s",
			worker, now.UTC(d.TakenAt), next, now.UTC(d.LeaseEndsAt))
		if now.IsLost(d.ClaimedBy) {
			text += now.Advise(", or after `" + command.RetryLost(command.One(d.ID)).String() + "`")
		}
		return text, command.Status
	}
	return text, ""
}

// describeOwed says why a pending or queued delivery does not run.
func describeOwed(now *read.Overview, d *Explained) (why, fix string) {
	if d.Leader != 0 {
		return fmt.Sprintf("running in the same call as delivery %d", d.Leader), command.ShowDelivery(d.Leader)
	}
	if d.Unplanned {
		return describeUnplanned(now, d)
	}
	if d.BlockedBy != 0 {
		return describeBlock(now, d), command.RetryAndWait(d.BlockedBy, "")
	}
	if why, fix := missing(now, d.Receiver); why != "" {
		return why, fix
	}
	if pause := now.PauseOf(d.Receiver); pause != nil && (pause.Until.IsZero() || pause.Until.After(d.AvailableAt)) {
		return now.DescribePause(pause)
	}
	if d.KeyPause != nil {
		return d.KeyPause.Text, d.KeyPause.Fix
	}
	retry := command.RetryAndWait(d.ID, "")
	switch {
	case killed.IsIsolated(d.Delivery) && (d.LastError == "" || slices.Contains(now.Isolated(), d.ID)):
		return d.say("it may be what crashed its workers, and each worker runs only one such delivery at a time"),
			command.Retry(command.One(d.ID)).String() + " --now"
	case killed.IsAside(d.Delivery) && d.AvailableAt.After(now.At): // a retry could only crash another worker
		why = fmt.Sprintf("it may be what crashed its workers, so it is set aside until %s; "+
			"if their logs point to it, fix the cause or run `%s`", now.UTC(d.AvailableAt), now.Advise(command.Cancel(d.ID).String()))
		return why, command.Status
	case read.IsNotRun(d.LastError):
		reason := phrase.Brief(strings.TrimPrefix(d.LastError, store.NotRun))
		return "workers can't run it, but will keep trying: " + reason, command.Processes
	case d.Status == waybill.Queued:
		return "it is in the queue, waiting for a free worker; if its message is lost, it will be queued again at " +
			now.UTC(d.LeaseEndsAt), command.Running
	case !d.AvailableAt.After(now.At):
		return describeWait(now, d)
	case read.WasStopped(d.Delivery): // its receiver may still be running, so a retry mustn't skip this wait
		return "it will start again at " + now.UTC(d.AvailableAt), ""
	case len(d.History) > 0 && read.WasDeferred(d.History[len(d.History)-1]):
		why = fmt.Sprintf("%s %s%s", describeDeferral(d.History[len(d.History)-1].DeferredAs), now.UTC(d.AvailableAt), lastError(d))
		return why, retry
	case d.LastError != "":
		return fmt.Sprintf("its %s is scheduled for %s%s", nth(d.Attempts+1), now.UTC(d.AvailableAt), lastError(d)), retry
	}
	return "it is due at " + now.UTC(d.AvailableAt), ""
}

// describeDeferral returns the words before the time of the next run.
func describeDeferral(as store.Deferral) string {
	switch as {
	case store.Snoozed:
		return "its receiver has snoozed it until"
	case store.Unavailable:
		return "its destination is unavailable, so it will run again as soon as that is back, and no later than"
	}
	return "the destination asked Waybill to wait, so it will run again at"
}

// describeUnplanned says why a subscriber has no deliveries of an event yet.
func describeUnplanned(now *read.Overview, d *Explained) (why, fix string) {
	switch {
	case now.PlannedSince(d.Receiver).IsZero():
		return phrase.NoRelayFor(d.Receiver), command.Subscriptions
	case d.LastError != "":
		return "its relay can't create the deliveries for this event, but will keep trying" + lastError(d), command.Subscriptions
	}
	return "its relay hasn't created the deliveries for this event yet", command.Status
}

// missing says which kind of process is missing for a receiver, or nothing.
func missing(now *read.Overview, receiver string) (why, fix string) {
	lane := now.LaneOf(receiver)
	for _, role := range read.Roles {
		switch lack := now.Unserved(receiver, role); {
		case lack == "": // it is served
		case stored.OfOutbox(receiver):
			return phrase.NoOutbox(receiver), command.Processes
		case lack == read.Undeclared:
			return fmt.Sprintf("no running %s declares %s", role, receiver), command.Processes
		case lane == "":
			return fmt.Sprintf("no %s is running for it", role), command.Processes
		default:
			return fmt.Sprintf("no %s is running for the lane %s", role, lane), command.Start(string(role), lane)
		}
	}
	return "", ""
}

// describeBlock is for a delivery that blocks its key, or waits behind such a one.
func describeBlock(now *read.Overview, d *Explained) string {
	skip := "run `" + now.Advise(command.Dismiss(command.One(d.BlockedBy)).String()) + "` to skip"
	if d.BlockedBy == d.ID {
		return fmt.Sprintf("it is blocking its key, and %s waiting behind it; %s it",
			phrase.For(d.Receiver).Count(d.Wait.Behind, "delivery is", "deliveries are"), skip)
	}
	return fmt.Sprintf(d.say("%s; %s the failed delivery"), phrase.Blocked(d.Target, d.BlockedBy, d.Wait.Behind), skip)
}

// describeWait says why a due delivery is not claimed.
func describeWait(now *read.Overview, d *Explained) (why, fix string) {
	wait := d.Wait
	due := "it has been due since " + now.UTC(d.AvailableAt)
	owner := "its key"
	if wait.Whole {
		owner = d.say("the receiver")
	}
	switch wait.Reason {
	case flow.Order:
		if wait.Delivery == 0 {
			return due + d.say(" and is waiting for an earlier delivery with the same key"), command.List(store.Filter{Receiver: d.Receiver, Target: d.Target}).String()
		}
		why = fmt.Sprintf("%s and is waiting for delivery %d, which has the same key and must run first", due, wait.Delivery)
		return why, command.ShowDelivery(wait.Delivery)
	case flow.Rate, flow.Concurrency:
		why = fmt.Sprintf("%s and is waiting for the %s limit of %s", due, wait.Reason, owner)
		if wait.Until.After(now.At) {
			why += ", which allows the next run at " + now.UTC(wait.Until)
		}
		return why, command.Limits(d.Receiver)
	case flow.Deferred:
		if why = "the destination asked Waybill to wait"; wait.InCalls {
			why = "the last call with this key failed or was deferred"
		}
		why += d.say(", so all deliveries with this key are postponed until ") + now.UTC(wait.Until)
		return why, command.RetryNow(d.Receiver, d.Target).String()
	case flow.Share:
		return due + " and is waiting because its key is already using its fair share of the slots", command.Running
	}
	return due + " and is waiting for its turn", command.Status
}

var ordinals = []string{"first", "second", "third", "fourth", "fifth", "sixth", "seventh", "eighth", "ninth", "tenth"}

// nth returns "first attempt", or "attempt 11".
func nth(attempt int) string {
	if attempt >= 1 && attempt <= len(ordinals) {
		return ordinals[attempt-1] + " attempt"
	}
	return fmt.Sprintf("attempt %d", attempt)
}
