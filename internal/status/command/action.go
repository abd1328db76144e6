package command

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/store"
)

// Verb is the name of a command, and the path of its page in the dashboard.
type Verb string

const (
	ToList    Verb = "list"
	ToRetry   Verb = "retry"
	ToCancel  Verb = "cancel"
	ToReplay  Verb = "replay"
	ToDismiss Verb = "dismiss"
	ToPause   Verb = "pause"
	ToResume  Verb = "resume"
)

// Action is what an operator asks for: a verb, a selection and options. Flags, searches and forms are read into one through
// [Fields] and [Options], and package console applies it. A remedy is one too, so its command, from [Action.String], and its
// button, from [Action.Path], can't select different rows.
type Action struct {
	Verb Verb
	store.Filter
	Own  port.OwnIDs
	Undo string // the id of a cancel

	Receivers []string      // of a replay
	EventName string        // of a replay or a dismissal
	Kind      string        // of the problem to dismiss
	Lane      string        // of a pause, unless it has a receiver
	For       time.Duration // the length of a pause; 0 is until it is resumed
	Reason    string        // that the advice suggests

	Now, Lost, Handled, Running              bool // the table Options describes these, and Filter.Early
	AllReceivers, NewTargets, Reopen, Always bool
}

// Retry sends the deliveries of a filter again, by default the failed ones.
func Retry(filter store.Filter) Action { return Action{Verb: ToRetry, Filter: filter} }

// RetryNow only ends backoffs, because an old failure may have been dealt with in another way. target can be empty.
func RetryNow(receiver, target string) Action {
	return Action{Verb: ToRetry, Now: true, Filter: store.Filter{Status: waybill.Pending, Receiver: receiver, Target: target}}
}

// RetryLost restarts the runs of killed workers.
func RetryLost(filter store.Filter) Action { return Action{Verb: ToRetry, Lost: true, Filter: filter} }

// Cancel cancels one delivery.
func Cancel(id int64) Action { return Action{Verb: ToCancel, Filter: One(id)} }

// Dismiss cancels the failed deliveries of a filter.
func Dismiss(filter store.Filter) Action {
	filter.Status = waybill.Failed
	return Action{Verb: ToCancel, Filter: filter}
}

// List lists the deliveries of a filter.
func List(filter store.Filter) Action { return Action{Verb: ToList, Filter: filter} }

// Resume ends the pause of a receiver, or of the lane if receiver is empty.
func Resume(lane, receiver string) Action {
	return Action{Verb: ToResume, Lane: lane, Filter: To(receiver)}
}

// ResumeKey ends the pause of one key.
func ResumeKey(receiver, target string) Action {
	return Action{Verb: ToResume, Filter: store.Filter{Receiver: receiver, Target: target}}
}

// To selects the deliveries of a receiver.
func To(receiver string) store.Filter { return store.Filter{Receiver: receiver} }

// One selects a delivery.
func One(id int64) store.Filter { return store.Filter{IDs: []int64{id}} }

// HasOwnID reports whether the action selects events by an id that their producer has given them.
func (a Action) HasOwnID() bool { return a.Own != port.OwnIDs{} }

// From restricts an action to the time since a moment. It drops the fraction of a second, as the command has to.
func (a Action) From(since time.Time) Action {
	a.Since = since.Truncate(time.Second)
	return a
}

// String returns the command line.
func (a Action) String() string {
	line := strings.TrimSpace("bridge " + string(a.Verb) + " " + a.Kind)
	for _, option := range Options {
		if *option.In(&a) {
			line += " --" + option.Name
		}
	}
	flag := func(name, value string) {
		if name == "receiver" && value != "" {
			line += ReceiverFlag(value)
		} else if value != "" {
			line += " --" + name + " " + escape.Shell(value)
		}
	}
	flag("reason", a.Reason)
	flag("undo", a.Undo)
	for _, receiver := range a.Receivers {
		flag("receiver", receiver)
	}
	flag("event-name", a.EventName)
	for _, field := range Fields {
		flag(field.Name, field.text(&a))
	}
	switch {
	case a.IDs != nil: // a bare number could also be the id of an Asynq task
		line += " delivery " + joinIDs(a.IDs, " ")
	case a.Lane != "" && a.Receiver == "":
		line += " " + escape.Shell(a.Lane)
	}
	return line
}

// Path returns the address of the action's preview, relative to the dashboard's overview.
func (a Action) Path() string {
	form := url.Values{"receiver": a.Receivers}
	set := func(name, value string) {
		if value != "" {
			form.Add(Underscored(name), value)
		}
	}
	for _, option := range Options {
		if *option.In(&a) && !(option.Name == "now" && a.Status == waybill.Pending) { // that status includes it
			set(option.Name, "true")
		}
	}
	set("kind", a.Kind)
	set("reason", a.Reason)
	set("undo", a.Undo)
	set("event-name", a.EventName)
	if a.Receiver == "" {
		set("lane", a.Lane)
	}
	var search []string
	searches := a.Verb == ToList || a.Verb == ToRetry || a.Verb == ToCancel
	for _, field := range Fields {
		if text := field.text(&a); text != "" && searches && field.Name != "receiver" {
			search = append(search, Word(Underscored(field.Name), text))
		} else {
			set(field.Name, text)
		}
	}
	set("q", strings.Join(search, " "))
	for _, id := range a.IDs {
		set("id", fmt.Sprint(id))
	}
	if a.Verb == ToList {
		return "deliveries?" + form.Encode()
	}
	return string(a.Verb) + "?" + form.Encode()
}

// Steps are actions that belong together. Each runs if the one before it has succeeded.
type Steps []Action

// String returns the command line.
func (s Steps) String() string {
	var lines []string
	for _, action := range s {
		lines = append(lines, action.String())
	}
	return strings.Join(lines, " && ")
}

// Path returns the address of the first preview, whose confirmation leads to the next one.
func (s Steps) Path() string {
	if len(s) == 1 {
		return s[0].Path()
	}
	return s[0].Path() + "&then=" + url.QueryEscape(s[1:].Path())
}

// Button leads to a page of the dashboard.
type Button struct {
	Text  string
	Path  string // relative to the overview
	Steps Steps  // what that page previews; empty if it only shows something
}

func joinIDs(ids []int64, separator string) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", separator)
}
