package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var deliveriesActions = []action{
	{name: "retry", do: retry, accepts: selecting(command.ToRetry, undoParam.once())},
	{name: "cancel", do: cancel, Destroys: true, accepts: selecting(command.ToCancel)},
}

var (
	allParam     = param("all", parse.Bool)
	undoParam    = textParam("undo")
	firstParam   = param("first", parse.Time)
	lastParam    = param("last", parse.Time)
	exampleParam = param("example", parse.ID)
)

// selecting adds the parameters that select deliveries to those of an action.
func selecting(verb command.Verb, own ...parameter) []parameter {
	return append(append(optionsOf(verb), own...), textParam("q").orEmpty(), idParam.repeated(), receiverParam.once(), laneParam.once(),
		textParam("cause").once(), firstParam.once(), lastParam.once(), exampleParam.once(), setParam.once(), allParam.once(),
		limitOption)
}

// selection returns the change that a form asks for: of the deliveries that are marked, of those that failed for one
// cause, or of all that match.
func (r *request) selection(ctx context.Context) (c *console.Change, q query, err error) {
	now, err := r.Store.Now(ctx)
	if err != nil {
		return nil, q, err
	}
	q, err = r.query(r.search(), now)
	q.IDs, q.Undo = idParam.allOf(r), undoParam.of(r)
	r.addOptions(&q.Action)
	switch {
	case err != nil:
	case q.plain != "": // its meaning can change before the action
		err = refuse("%q is ambiguous: use a filter such as %s", q.plain, command.Word("target", q.plain))
	case q.search != nil || q.id > 0 || (r.FormValue("back") == "deliveries" && r.search() == "" && q.IDs == nil):
		err = refuse("select some deliveries, or search with a filter such as status:failed")
	case r.Form.Has("cause"):
		if q.Status = cmp.Or(q.Status, waybill.Failed); q.IDs != nil || q.Undo != "" || q.Status != waybill.Failed || q.State != "" {
			err = refuse("cause selects failed deliveries: leave out id and status")
		}
	case q.State == "" && slices.ContainsFunc([]string{"first", "last", "example"}, r.Form.Has):
		err = refuse("first, last and example need cause")
	case r.Method == http.MethodPost && !dryRunParam.of(r) && setParam.of(r) == nil && !allParam.of(r) && !q.Lost && q.Undo == "" &&
		(q.Status != "" || q.State != "") && console.IsWide(q.Action):
		err = refuse("this selects every %s delivery: narrow the selection, add all=true, or pass the set of a dry run",
			string(q.Status)+q.State)
	}
	if err == nil {
		c, err = console.Prepare(ctx, r.Config.Store, q.Action)
	}
	if err != nil {
		return nil, q, err
	}
	if r.Form.Has("cause") { // after Prepare, because the operator hasn't named these
		c.IDs, err = r.failedWith(ctx, q.Receiver, r.FormValue("cause"))
	}
	c.Store, q.Filter = r.storeToSelect(q), c.Filter
	return c, q, err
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
	asked, q, err := r.selection(ctx)
	if err != nil {
		return c, err
	}
	if q.Now && q.Status.Settled() {
		return c, refuse("now adds pending deliveries, but only %s ones are selected: remove one", q.Status)
	}
	warning, err := asked.Warning(ctx, "include them")
	if err != nil {
		return c, err
	}
	did, err := asked.Apply(ctx, a)
	c.Count, c.Text = did.Count, r.selected(a, did.Count, q.Filter)+" sent again"
	if q.Receiver != "" && c.Count > 0 && err == nil {
		if why, _, err := ops.Paused(ctx, r.Store, q.Receiver); err == nil && why != "" {
			c.Text += " later, because " + why
		}
	}
	if q.Lost && c.Count > 0 {
		c.Text += "; if their worker has only lost its connection, it may still be running them"
	}
	c.Text += earlyText(a, q.Early)
	c.Note = strings.Trim(warning+"; "+asked.Found.Note, "; ")
	if err == nil && !q.Lost {
		r.noteDefault(q, a, &c, "without a status, a retry only covers what has failed, and what you include below")
	}
	return c, err
}

// noteDefault tells the user of a preview what the action covers if the selection doesn't have a status, as on the tab All.
func (r *request) noteDefault(q query, a ops.Action, c *changeData, byDefault string) {
	isFromList := r.FormValue("back") == "deliveries"
	if !r.api && a.DryRun && !q.has("status") && (isFromList || (r.Form.Has("id") && c.Count == 0)) {
		c.Note = strings.TrimPrefix(c.Note+"; "+byDefault+": for the others, choose their tab in the list first", "; ")
	}
}

func earlyText(a ops.Action, early bool) string {
	if early {
		return "; scheduled deliveries " + tense(a, "run", "would run") + " before they are due"
	}
	return ""
}

func cancel(ctx context.Context, r *request, a ops.Action) (changeData, error) {
	asked, q, err := r.selection(ctx)
	if err != nil {
		return changeData{}, err
	}
	offersInterruption := !q.Running && a.DryRun && !r.api
	onlyRuns := changeData{Note: "these deliveries are running: to cancel them, choose to interrupt them below"}
	if offersInterruption && q.Status == waybill.Running {
		return onlyRuns, nil
	}
	did, err := asked.Apply(ctx, a)
	if offersInterruption && did.Count == 0 && did.Busy > 0 {
		return onlyRuns, err
	}
	text := r.selected(a, did.Count, q.Filter) + " cancelled"
	if did.Busy > 0 && q.Running {
		text += fmt.Sprintf(" or interrupted; %d running, and a run that still succeeds stays a success", did.Busy)
	} else if did.Busy > 0 {
		text += fmt.Sprintf("; %d running, which %s", did.Busy, tense(a, "go on", "would go on"))
	}
	if did.Busy > 0 {
		text += "; " + console.Advise(ctx, r.Config.Store, phrase.StillRunning(q.Running))
	}
	if q.Own.DedupeKey != "" && did.Count > 0 {
		text += "; " + phrase.KeyStaysInUse
	}
	if did.Undo != "" && !r.api {
		text += "; you can " + did.WhatUndoes() + " on the page Actions"
	}
	c := changeData{Count: did.Count, Text: text, Note: asked.Found.CancelNote(), Undo: did.Undo}
	if err == nil && !asked.Dismisses() {
		r.noteDefault(q, a, &c, "without a status, a cancel only covers what is unfinished")
	}
	return c, err
}
