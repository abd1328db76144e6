package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice"
	"github.com/waybill-go/waybill/internal/advice/selection"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// action does something, or only counts if a.DryRun is set.
type action struct {
	title   string // of its page and its button, if its name will not do
	role    Role
	do      func(ctx context.Context, r *request, a ops.Action) (Change, error)
	accepts string // as in view
	options []option
}

// selecting are the parameters that select deliveries.
const selecting = "q? id+ receiver lane cause first last example limit set"

var (
	earlyOption = checkbox("early", "Run scheduled deliveries now, before they are due")
	limitOption = textInput("limit", "At most this many, oldest first")
)

// actions has each action by the name of its page.
var actions = map[string]action{
	"retry": {
		role: Operate, do: retry, accepts: selecting + " now early lost",
		options: []option{checkbox("now", "Also those that wait for their next attempt"), earlyOption, limitOption},
	},
	"cancel": {
		role: Operate, do: cancel, accepts: selecting + " running",
		options: []option{checkbox("running", "Also interrupt those that are running"), limitOption},
	},
	"replay": {
		role: Operate, do: replay,
		accepts: "receiver+ all_receivers lane event+ event_name since new_targets reopen early limit set",
		options: []option{
			checkbox("new_targets", "Also to targets that were added later"),
			checkbox("reopen", "Also send settled deliveries again"),
			earlyOption,
			textInput("event_name", "Only events with this name"),
			textInput("since", "Only events since, as in 2d or 06:33 (UTC)"),
			limitOption,
		},
	},
	"dismiss": {role: Operate, do: dismiss, accepts: "kind receiver event_name set"},
	"pause":   {role: Operate, do: pause, accepts: "lane? receiver? target for?"},
	"resume":  {role: Operate, do: resume, accepts: "lane? receiver? target"},
	"limit": {
		role: Operate, do: setLimit, accepts: "receiver target per_key rate burst concurrency reset",
		options: []option{
			textInput("rate", "Rate, as in 20/s or 100/m; none lifts it"),
			textInput("burst", "Burst: how many runs may start together"),
			textInput("concurrency", "Concurrency: how many may be queued or running; none lifts it"),
			checkbox("per_key", "For each key separately"),
			textInput("target", "Only for this key"),
			checkbox("reset", "Reset to the declared values"),
		},
	},
	"run_schedule":    {title: "Run now", role: Operate, do: onSchedule(ops.RunSchedule), accepts: "schedule"},
	"pause_schedule":  {title: "Pause", role: Operate, do: pauseSchedule, accepts: "schedule for?"},
	"resume_schedule": {title: "Resume", role: Operate, do: onSchedule(ops.ResumeSchedule), accepts: "schedule"},
	"remove_schedule": {title: "Remove", role: Operate, do: onSchedule(ops.RemoveSchedule), accepts: "schedule"},
	"cancel_batch": {
		title: "Cancel the batch", role: Operate, do: cancelBatch, accepts: "batch running",
		options: []option{checkbox("running", "Also interrupt its deliveries that are running")},
	},
	"retry_incoming": {
		title: "Retry", role: Operate, do: retryIncoming, accepts: "id+ limit set", options: []option{limitOption},
	},
	"delete_incoming": {
		title: "Delete", role: Administer, do: deleteIncoming, accepts: "id+ failed limit set",
		options: []option{limitOption},
	},
	"prune": {
		role: Administer, do: prune, accepts: "keep older_than limit batch_size set",
		options: []option{
			textInput("keep", "Keep settled events for this long; empty for the configured time, by default 30d"),
			limitOption,
			textInput("batch_size", "Rows in each transaction"),
		},
	},
}

// filter returns the deliveries that a form concerns: those that are marked, those that failed for
// one cause, or all that match. st is the store in which to select them.
func (r *request) filter(ctx context.Context) (st store.Store, q query, err error) {
	now, err := r.Store.Now(ctx)
	if err != nil {
		return nil, q, err
	}
	q, err = r.query(now)
	q.IDs, q.Limit = r.given.ids, r.given.limit
	switch {
	case err != nil:
	case q.search != nil || q.id > 0:
		err = refuse("mark deliveries, or search with words such as status:failed")
	case r.Form.Has("cause"):
		q.Status = cmp.Or(q.Status, waybill.Failed)
		if q.IDs != nil || q.Status != waybill.Failed || q.State != "" {
			return nil, q, refuse("cause selects failed deliveries: leave out id and status")
		}
		q.IDs, err = r.failedWith(ctx, q.Receiver, r.FormValue("cause"))
	case q.State == "" && slices.ContainsFunc([]string{"first", "last", "example"}, r.Form.Has):
		err = refuse("first, last and example need cause")
	}
	return r.storeToSelect(q), q, err
}

// storeToSelect returns a store that reads payloads only if it must compare errors with a search.
func (r *request) storeToSelect(q query) store.Store {
	if q.Error == "" {
		return r.Config.Store
	}
	return r.Store
}

// failedWith returns the deliveries of a row on the page of errors.
func (r *request) failedWith(ctx context.Context, receiver, shown string) (ids []int64, err error) {
	st := r.Store
	cause := shown
	if c, conceals := st.(*concealed); conceals && r.given.example != 0 {
		st = c.Store
		if cause, err = c.wholeError(ctx, r.given.example, shown); err != nil {
			return nil, err
		}
	}
	ids, err = ops.FailedBetween(ctx, st, receiver, cause, r.given.first, r.given.last)
	if err == nil && len(ids) == 0 {
		err = fail(http.StatusNotFound, "no delivery has failed with this error: %s", ops.Brief(shown))
	}
	return ids, err
}

func retry(ctx context.Context, r *request, a ops.Action) (c Change, err error) {
	st, filter, err := r.filter(ctx)
	if err != nil {
		return c, err
	}
	if a.Waiting && filter.Status.Settled() {
		return c, refuse("now adds pending deliveries, but only %s ones are selected: remove one", filter.Status)
	}
	selection.ForRetry(&filter.Filter, &a)
	a.Lost = r.given.lost
	c.Count, err = ops.Retry(ctx, st, filter.Filter, a)
	c.Text = subject(a, c.Count, "", filter.Receiver) + " sent again"
	if filter.Receiver != "" && c.Count > 0 && err == nil {
		if why, _, err := ops.Paused(ctx, r.Store, filter.Receiver); err == nil && why != "" {
			c.Text += " later, because " + why
		}
	}
	if a.Lost && c.Count > 0 {
		c.Text += "; a worker that is only cut off could still be running them"
	}
	c.Text += earlyText(a)
	c.Note = filter.found.Note
	return c, err
}

func earlyText(a ops.Action) string {
	if a.Early {
		return "; scheduled deliveries " + tense(a, "run", "would run") + " before they are due"
	}
	return ""
}

func cancel(ctx context.Context, r *request, a ops.Action) (Change, error) {
	st, filter, err := r.filter(ctx)
	if err != nil {
		return Change{}, err
	}
	selection.ForCancel(&filter.Filter, &a)
	a.Running = r.given.running
	offersInterruption := !a.Running && a.DryRun && !r.api
	onlyRuns := Change{Note: "these deliveries are running: to cancel them, choose below to interrupt their runs"}
	if offersInterruption && filter.Status == waybill.Running {
		return onlyRuns, nil
	}
	n, busy, err := ops.Cancel(ctx, st, filter.Filter, a)
	if offersInterruption && n == 0 && busy > 0 {
		return onlyRuns, err
	}
	text := subject(a, n, "", filter.Receiver) + " cancelled"
	if busy > 0 && a.Running {
		text += fmt.Sprintf(" or interrupted; %d running, and a run that still succeeds stays a success", busy)
	} else if busy > 0 {
		text += fmt.Sprintf("; %d running, which %s", busy, tense(a, "go on", "would go on"))
	}
	if busy > 0 {
		text += "; " + advice.StillRunning(a.Running)
	}
	if filter.own.DedupeKey != "" && n > 0 {
		text += "; " + advice.KeyStaysInUse
	}
	return Change{Count: n, Text: text, Note: filter.found.CancelNote()}, err
}

func (r *request) replayRequest(ctx context.Context) (ops.ReplayRequest, error) {
	request := ops.ReplayRequest{
		Receivers: r.Form["receiver"], NewTargets: r.given.newTargets, Reopen: r.given.reopen,
		Events: store.EventFilter{IDs: r.given.events, Name: r.FormValue("event_name"), Limit: r.given.limit},
	}
	switch named := request.Receivers != nil; {
	case named && r.given.allReceivers:
		return request, refuse("receiver and all_receivers exclude each other: remove one")
	case !named && !r.given.allReceivers && (r.given.events == nil || r.Form.Has("all_receivers")):
		return request, refuse("name a receiver, or set all_receivers")
	case len(request.Receivers) > 1 && r.Form.Has("lane"):
		return request, refuse("lane selects nothing here: leave it out")
	}
	now, err := r.Store.Now(ctx)
	if err != nil {
		return request, err
	}
	request.Events.Since, err = r.since(now, time.Time{})
	return request, cmp.Or(err, r.checkLane(r.FormValue("receiver")))
}

func replay(ctx context.Context, r *request, a ops.Action) (Change, error) {
	request, err := r.replayRequest(ctx)
	if err != nil {
		return Change{}, err
	}
	did, err := ops.ReplayAll(ctx, r.Config.Store, request, a)
	skipped, hasSkipped := errors.AsType[*store.SkippedError](err)
	if c, conceals := r.Store.(*concealed); conceals && hasSkipped { // Targets functions read payloads
		reason := skipped.Err.Error()
		c.hide(ctx, origin{event: skipped.Events[0]}, &reason)
		err = errors.New(strings.ReplaceAll(err.Error(), skipped.Err.Error(), reason))
	}
	text := subject(a, did.Added, "missed ", strings.Join(request.Receivers, ", ")) + " created"
	if request.Reopen {
		text += ", and " + counted(a, did.Reopened, "settled one", "settled ones") + " sent again"
	}
	return Change{Count: did.Added + did.Reopened, Added: did.Added, Reopened: did.Reopened, Text: text + earlyText(a)}, err
}

func dismiss(ctx context.Context, r *request, a ops.Action) (_ Change, err error) {
	kind, receiver, event := r.FormValue("kind"), r.FormValue("receiver"), r.FormValue("event_name")
	n, which := 0, " of "+cmp.Or(receiver, "all receivers")
	switch {
	case event == "":
		n, err = ops.Dismiss(ctx, r.Config.Store, kind, receiver, a)
	case kind != "unmatched" || receiver != "":
		return Change{}, refuse("event_name is only for the kind unmatched, and excludes receiver")
	default:
		n, err = ops.DismissUnmatched(ctx, r.Config.Store, event, false, a)
		which = " named " + event
	}
	events := words.Count(n, "event", "events") + which
	text := fmt.Sprintf("the status %s reporting %s, and no delivery %s created",
		tense(a, "stops", "would stop"), events, tense(a, "is", "would be"))
	return Change{Count: n, Text: text}, err
}

// paused returns what a pause concerns: a receiver, or a whole lane.
func (r *request) paused() (lane, receiver, text string, err error) {
	lane, receiver = r.FormValue("lane"), r.FormValue("receiver")
	if lane == "" && receiver == "" {
		err = refuse("name a lane or a receiver")
	}
	if err == nil && r.Form.Has("target") && receiver != "" {
		err = r.checkLane(receiver)
	}
	return lane, receiver, cmp.Or(ops.ReceiverName(receiver), "lane "+lane), err
}

// changeOf returns the answer for an action on a key or a schedule.
func changeOf(effect ops.Effect, err error) (Change, error) {
	c := Change{Text: strings.Join(append([]string{effect.Text}, effect.Warnings...), "; ")}
	if effect.Changed {
		c.Count = 1
	}
	return c, err
}

func pause(ctx context.Context, r *request, a ops.Action) (Change, error) {
	lane, receiver, text, err := r.paused()
	c := Change{Text: text + tense(a, " is paused", " would be paused")}
	if err != nil {
		return c, err
	}
	if r.Form.Has("target") {
		return changeOf(ops.PauseKey(ctx, r.Store, receiver, r.FormValue("target"), r.given.pauseFor, a))
	}
	if a.DryRun {
		return c, selection.CheckPause(ctx, r.Store, lane, receiver)
	}
	request := store.PauseRequest{Lane: lane, Receiver: receiver, For: r.given.pauseFor, By: a.By, Reason: a.Reason}
	if _, err = ops.Pause(ctx, r.Store, request); err == nil {
		c.Count = 1
	}
	return c, err
}

func resume(ctx context.Context, r *request, a ops.Action) (Change, error) {
	lane, receiver, text, err := r.paused()
	c := Change{Text: text + tense(a, " is resumed", " would be resumed")}
	if err != nil {
		return c, err
	}
	if r.Form.Has("target") {
		return changeOf(ops.ResumeKey(ctx, r.Store, receiver, r.FormValue("target"), a))
	}
	ended, err := ops.Resume(ctx, r.Store, lane, receiver, a)
	if !ended {
		c.Text = tense(a, "nothing changes", "nothing would change") + ", because " + text + " has no pause of its own"
	} else if err == nil && !a.DryRun {
		c.Count = 1
	}
	return c, err
}

func prune(ctx context.Context, r *request, a ops.Action) (Change, error) {
	if r.Form.Has("older_than") {
		if r.Form.Has("keep") {
			return Change{}, refuse("keep and older_than mean the same: remove one")
		}
		r.Form["keep"] = r.Form["older_than"] // the page has one input for both
		r.Form.Del("older_than")
	}
	keep := cmp.Or(r.given.keep, max(r.Store.Info().Keep, 0), store.DefaultKeep)
	pruned, err := ops.PruneInBatches(ctx, r.Config.Store, keep, r.given.limit, r.given.batchSize, a)
	c := Change{Count: int(pruned.Events), Text: counted(a, pruned.Events, "event", "events") + " deleted"}
	if pruned.Payloads > 0 {
		c.Text += ", and the payload of " + words.Count(pruned.Payloads, "other event", "other events")
	}
	if keep := r.FormValue("keep"); parse.AsMonths(keep) != "" {
		c.Text += fmt.Sprintf("; %s means minutes: write %s for months", parse.Trim(keep), parse.AsMonths(keep))
	}
	return c, err
}

// attempt sends a delivery that is owed or has failed again, and waits for the answer.
func attempt(r *request) (any, error) {
	id, err := r.id()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), changeTimeout)
	defer cancel()
	action := ops.Action{By: r.User.Name, Reason: cmp.Or(r.FormValue("reason"), "retry now"), Early: r.given.early}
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

func setLimit(ctx context.Context, r *request, a ops.Action) (c Change, err error) {
	request := ops.LimitRequest{
		Receiver: r.FormValue("receiver"), PerKey: r.given.perKey, Target: r.FormValue("target"),
		LimitValues: r.given.values, Reset: r.given.reset,
	}
	noValues := !request.Reset && request.LimitValues == (ops.LimitValues{})
	if a.DryRun && !r.api && request.Receiver != "" && noValues { // the page asks for them
		all, err := ops.Limits(ctx, r.Store, request.Receiver)
		var parts []string
		for _, limit := range all {
			if limit.Target == "" || limit.Target == request.Target {
				parts = append(parts, limit.InForce.String()+" for "+limit.Subject())
			}
		}
		return Change{Text: "the limits of " + request.Receiver + " are now: " + strings.Join(parts, "; ")}, err
	}
	change, err := ops.SetLimit(ctx, r.Config.Store, request, a)
	c.Text = strings.Join(append([]string{change.Text}, change.Warnings...), "; ")
	if change.Changed {
		c.Count = 1
	}
	return c, err
}
