package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// Change is an action with what it concerns. A page shows it first, and then a form does it.
type Change struct {
	Action string     `json:"action"`
	Text   string     `json:"text"`  // what will happen, or what has happened
	Count  int        `json:"count"` // deliveries or events
	Fields url.Values `json:"-"`     // of the form
}

// action does something, or only counts if a.DryRun is set. what names the things it concerns.
type action struct {
	role    Role
	do      func(ctx context.Context, r *request, a ops.Action) (n int, what string, err error)
	accepts string // as in view
}

var actions = map[string]action{
	"retry":  {Operate, retry, "q? id+ receiver lane cause limit"},
	"cancel": {Operate, cancel, "q? id+ receiver lane cause limit"},
	"replay": {Operate, replay, "receiver lane"},
	"pause":  {Operate, pause, "lane? receiver? for?"},
	"resume": {Operate, resume, "lane? receiver?"},
	"prune":  {Administer, prune, "keep older_than limit"},
}

// changeTimeout is long, because a change can concern a million deliveries.
const changeTimeout = 5 * time.Minute

func actionViews() (all []view) {
	for name, action := range actions {
		accepts := action.accepts + " reason? dry_run"
		all = append(all,
			view{"GET", "/" + name, "change", action.role, func(r *request) (any, error) { return r.change(name, true) }, accepts},
			view{"POST", "/" + name, "change", action.role, func(r *request) (any, error) { return r.change(name, r.given.dryRun) }, accepts})
	}
	return all
}

func (r *request) change(name string, dryRun bool) (any, error) {
	ctx := r.Context()
	if !dryRun { // a change goes on when the client has gone
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
		defer cancel()
	}
	reason := strings.TrimSpace(r.FormValue("reason"))
	if !dryRun && reason == "" {
		return nil, refuse("give a reason, because other operators need it")
	}
	n, what, err := actions[name].do(ctx, r, ops.Action{By: r.User.Name, Reason: reason, DryRun: dryRun})
	if err != nil && n == 0 {
		return nil, err
	}
	c := &Change{Action: name, Count: n, Text: what, Fields: r.Form}
	if err != nil {
		c.Text += fmt.Sprintf("; then it stopped: %v", err)
	}
	if dryRun || r.api {
		return c, nil
	}
	next := url.Values{"done": {c.Text}}
	back := r.FormValue("back")
	switch back {
	case "deliveries":
		next.Set("q", r.FormValue("q"))
	case "errors":
	default: // the overview, and never another site
		back = ""
	}
	return redirect(back + "?" + next.Encode()), nil
}

// filter returns the deliveries that a form concerns: those that are marked, those that failed for
// one cause, or all that match.
func (r *request) filter(ctx context.Context) (store.Filter, error) {
	now, err := r.Store.Now(ctx)
	if err != nil {
		return store.Filter{}, err
	}
	q, err := r.query(now)
	if err != nil {
		return q.Filter, err
	}
	q.IDs, q.Limit = r.given.ids, r.given.limit
	if q.search != nil || q.id > 0 {
		return q.Filter, refuse("mark deliveries, or search with words such as status:failed")
	}
	if cause := r.FormValue("cause"); cause != "" && err == nil {
		if q.IDs, err = ops.FailedWith(ctx, r.Store, q.Receiver, cause); err == nil && len(q.IDs) == 0 {
			err = fail(http.StatusNotFound, "no delivery has failed with this error: %s", ops.Brief(cause))
		}
	}
	return q.Filter, err
}

func retry(ctx context.Context, r *request, a ops.Action) (int, string, error) {
	filter, err := r.filter(ctx)
	if err != nil {
		return 0, "", err
	}
	n, err := ops.Retry(ctx, r.Store, filter, a)
	text := subject(n, filter) + " sent again"
	if filter.Receiver != "" && n > 0 && err == nil {
		if why, _, err := ops.Paused(ctx, r.Store, filter.Receiver); err == nil && why != "" {
			text += " later, because " + why
		}
	}
	return n, text, err
}

func cancel(ctx context.Context, r *request, a ops.Action) (int, string, error) {
	filter, err := r.filter(ctx)
	if err != nil {
		return 0, "", err
	}
	n, busy, err := ops.Cancel(ctx, r.Store, filter, a)
	text := subject(n, filter) + " cancelled"
	if busy > 0 {
		text += fmt.Sprintf("; %d are in a queue or running, and go on", busy)
	}
	return n, text, err
}

func replay(ctx context.Context, r *request, a ops.Action) (int, string, error) {
	receiver := r.FormValue("receiver")
	if receiver == "" {
		return 0, "", refuse("name a receiver")
	}
	n, err := ops.Replay(ctx, r.Store, receiver, store.EventFilter{}, a)
	return n, counted(n, "missed delivery to "+receiver+" is", "missed deliveries to "+receiver+" are") + " created", err
}

// paused returns what a pause concerns: a receiver, or a whole lane.
func (r *request) paused() (lane, receiver, text string, err error) {
	lane, receiver = r.FormValue("lane"), r.FormValue("receiver")
	if lane == "" && receiver == "" {
		err = refuse("name a lane or a receiver")
	}
	return lane, receiver, cmp.Or(receiver, "lane "+lane), err
}

func pause(ctx context.Context, r *request, a ops.Action) (int, string, error) {
	lane, receiver, text, err := r.paused()
	if err != nil || a.DryRun {
		return 0, text + " is paused", err
	}
	request := store.PauseRequest{Lane: lane, Receiver: receiver, For: r.given.pauseFor, By: a.By, Reason: a.Reason}
	if _, err = ops.Pause(ctx, r.Store, request); err != nil {
		return 0, "", err
	}
	return 1, text + " is paused", nil
}

func resume(ctx context.Context, r *request, a ops.Action) (int, string, error) {
	lane, receiver, text, err := r.paused()
	if err != nil || a.DryRun {
		return 0, text + " is resumed", err
	}
	if _, err = ops.Resume(ctx, r.Store, lane, receiver, a); err != nil {
		return 0, "", err
	}
	return 1, text + " is resumed", nil
}

func prune(ctx context.Context, r *request, a ops.Action) (int, string, error) {
	if r.Form.Has("keep") && r.Form.Has("older_than") {
		return 0, "", refuse("keep and older_than mean the same: remove one")
	}
	pruned, err := ops.Prune(ctx, r.Store, cmp.Or(r.given.keep, 30*24*time.Hour), r.given.limit, a)
	return int(pruned.Events), counted(int(pruned.Events), "event is", "events are") + " deleted", err
}

// subject begins a sentence about the deliveries that a filter has selected.
func subject(n int, filter store.Filter) string {
	to := ""
	if filter.Receiver != "" {
		to = " to " + filter.Receiver
	}
	return counted(n, "delivery"+to+" is", "deliveries"+to+" are")
}

func counted(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return number(n) + " " + many
}

// attempt sends a delivery that is owed or has failed again, and waits for the answer.
func attempt(r *request) (any, error) {
	id, err := r.id()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), changeTimeout)
	defer cancel()
	action := ops.Action{By: r.User.Name, Reason: cmp.Or(r.FormValue("reason"), "retry now")}
	ended, err := ops.Attempt(ctx, r.Store, id, waybill.Failed, attemptTimeout, action)
	if err != nil {
		return nil, err
	}
	if r.api {
		return ended, nil
	}
	text := fmt.Sprintf("the attempt has %s", ended.Outcome)
	if ended.Outcome == "retry" {
		text = "the attempt failed: " + ops.Brief(ended.Error)
	}
	return redirect(fmt.Sprintf("delivery/%d?%s", id, url.Values{"done": {text}}.Encode())), nil
}

const attemptTimeout = 30 * time.Second
