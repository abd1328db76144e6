package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/selection"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var deliveriesActions = []action{{
	name: "retry", do: retry,
	accepts: selecting(lostParam.once(), undoParam.once(),
		nowParam.option("Include deliveries that are waiting for their next attempt"), earlyOption,
		handledParam.option("Include deliveries whose failure event has fired")),
}, {
	name: "cancel", do: cancel, Destroys: true,
	accepts: selecting(runningParam.option("Also interrupt running deliveries")),
}}

var (
	nowParam     = param("now", parse.Bool)
	allParam     = param("all", parse.Bool)
	handledParam = param("handled", parse.Bool)
	undoParam    = textParam("undo")
	lostParam    = param("lost", parse.Bool)
	firstParam   = param("first", parse.Time)
	lastParam    = param("last", parse.Time)
	exampleParam = param("example", parse.ID)
)

// selecting adds the parameters that select deliveries to those of an action.
func selecting(own ...parameter) []parameter {
	return append(own, textParam("q").orEmpty(), idParam.repeated(), receiverParam.once(), laneParam.once(),
		textParam("cause").once(), firstParam.once(), lastParam.once(), exampleParam.once(), setParam.once(), allParam.once(),
		limitOption)
}

// filter returns the deliveries that a form concerns: those that are marked, those that failed for
// one cause, or all that match. st is the store in which to select them.
func (r *request) filter(ctx context.Context) (st store.Store, q query, err error) {
	now, err := r.Store.Now(ctx)
	if err != nil {
		return nil, q, err
	}
	q, err = r.query(now)
	q.IDs, q.Limit = idParam.allOf(r), limitParam.of(r)
	switch {
	case err != nil:
	case q.search != nil || q.id > 0 || (r.FormValue("back") == "deliveries" && r.search() == "" && q.IDs == nil):
		err = refuse("select some deliveries, or search with a filter such as status:failed")
	case r.Form.Has("cause"):
		q.Status = cmp.Or(q.Status, waybill.Failed)
		if q.IDs != nil || q.Status != waybill.Failed || q.State != "" {
			return nil, q, refuse("cause selects failed deliveries: leave out id and status")
		}
		q.IDs, err = r.failedWith(ctx, q.Receiver, r.FormValue("cause"))
	case q.State == "" && slices.ContainsFunc([]string{"first", "last", "example"}, r.Form.Has):
		err = refuse("first, last and example need cause")
	case r.Form.Has("undo"):
		q.found.Note, err = selection.ByUndo(ctx, r.Config.Store, undoParam.of(r), &q.Filter)
	case r.Method == http.MethodPost && !dryRunParam.of(r) && setParam.of(r) == nil && !allParam.of(r) && !lostParam.of(r) &&
		(q.Status != "" || q.State != "") && selection.IsWide(q.Filter, q.own):
		err = refuse("this selects every %s delivery: narrow the selection, add all=true, or pass the set of a dry run",
			string(q.Status)+q.State)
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
	if c, conceals := st.(*concealed); conceals && exampleParam.of(r) != 0 {
		st = c.Store
		if cause, err = c.wholeError(ctx, exampleParam.of(r), shown, lastParam.of(r)); err != nil {
			return nil, err
		}
	}
	ids, err = ops.FailedBetween(ctx, st, receiver, cause, firstParam.of(r), lastParam.of(r))
	if err == nil && len(ids) == 0 {
		err = fail(http.StatusNotFound, "no delivery has failed with this error: %s", phrase.Brief(shown))
	}
	return ids, err
}

func retry(ctx context.Context, r *request, a ops.Action) (c changeData, err error) {
	st, filter, err := r.filter(ctx)
	if err != nil {
		return c, err
	}
	a.Waiting = nowParam.of(r)
	if a.Waiting && filter.Status.Settled() {
		return c, refuse("now adds pending deliveries, but only %s ones are selected: remove one", filter.Status)
	}
	selection.ForRetry(&filter.Filter, &a)
	a.Lost = lostParam.of(r)
	isNamed := r.Form.Has("id") || r.Form.Has("undo") || selection.NamesEvents(filter.Filter, filter.own)
	a.Unhandled = !isNamed && !handledParam.of(r) && !a.Lost
	var warning string
	if !a.Lost {
		if warning, err = selection.Handled(ctx, st, filter.Filter, a); err != nil {
			return c, err
		}
	}
	c.Count, err = ops.Retry(ctx, st, filter.Filter, a)
	c.Text = r.selected(a, c.Count, filter.Filter) + " sent again"
	if filter.Receiver != "" && c.Count > 0 && err == nil {
		if why, _, err := ops.Paused(ctx, r.Store, filter.Receiver); err == nil && why != "" {
			c.Text += " later, because " + why
		}
	}
	if a.Lost && c.Count > 0 {
		c.Text += "; if their worker has only lost its connection, it may still be running them"
	}
	c.Text += earlyText(a)
	c.Note = strings.Trim(strings.Replace(warning, "add --handled", "include them", 1)+"; "+filter.found.Note, "; ")
	if err == nil && !a.Lost {
		changed := []string{"failed"}
		if a.Waiting {
			changed = append(changed, stored.Retrying)
		}
		if a.Early {
			changed = append(changed, stored.Scheduled)
		}
		c.Others, err = r.others(ctx, filter, a, changed, stored.Waiting, "running")
	}
	return c, err
}

// others describes what a preview leaves out of a selection without a status, such as the rows of the tab All. changed has
// the tabs that the action covers, and impossible those that it can't.
func (r *request) others(ctx context.Context, q query, a ops.Action, changed []string, impossible ...string) (all []helpButton, err error) {
	isFromList := r.Form.Has("id") || r.FormValue("back") == "deliveries"
	if r.api || !a.DryRun || !isFromList || q.has("status") || (q.Error != "" && !r.User.Payloads) {
		return nil, nil
	}
	counts, err := countByWord(ctx, r.storeToSelect(q), q.Filter, tabWords)
	for _, word := range tabWords {
		count := counts[word]
		if count.Deliveries == 0 || slices.Contains(changed, word) {
			continue
		}
		other := helpButton{Text: countText(count) + " " + word}
		if !slices.Contains(impossible, word) {
			form := url.Values{"q": {q.with("status", word)}, "id": r.Form["id"], "back": r.Form["back"]}
			other.Path = r.view.action.name + "?" + form.Encode()
		}
		all = append(all, other)
	}
	return all, err
}

func earlyText(a ops.Action) string {
	if a.Early {
		return "; scheduled deliveries " + tense(a, "run", "would run") + " before they are due"
	}
	return ""
}

func cancel(ctx context.Context, r *request, a ops.Action) (changeData, error) {
	st, filter, err := r.filter(ctx)
	if err != nil {
		return changeData{}, err
	}
	selection.ForCancel(&filter.Filter, &a)
	a.Running = runningParam.of(r)
	offersInterruption := !a.Running && a.DryRun && !r.api
	onlyRuns := changeData{Note: "these deliveries are running: to cancel them, choose to interrupt them below"}
	if offersInterruption && filter.Status == waybill.Running {
		return onlyRuns, nil
	}
	n, busy, undo, err := selection.Cancel(ctx, st, filter.Filter, a)
	if offersInterruption && n == 0 && busy > 0 {
		return onlyRuns, err
	}
	text := r.selected(a, n, filter.Filter) + " cancelled"
	if busy > 0 && a.Running {
		text += fmt.Sprintf(" or interrupted; %d running, and a run that still succeeds stays a success", busy)
	} else if busy > 0 {
		text += fmt.Sprintf("; %d running, which %s", busy, tense(a, "go on", "would go on"))
	}
	if busy > 0 {
		text += "; " + command.In(r.installation.Namespace, phrase.StillRunning(a.Running))
	}
	if filter.own.DedupeKey != "" && n > 0 {
		text += "; " + phrase.KeyStaysInUse
	}
	c := changeData{Count: n, Text: text, Note: filter.found.CancelNote(), Undo: undo}
	if err == nil {
		changed := []string{stored.Retrying, stored.Waiting, stored.Scheduled, "running"} // the text has the running ones
		if a.Failed {
			changed = append(changed, "failed")
		}
		c.Others, err = r.others(ctx, filter, a, changed, "succeeded", "cancelled")
	}
	return c, err
}
