package web

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops"
)

// Change is an action with what it concerns. A page shows it first, and then a form does it.
type Change struct {
	Action   string     `json:"action"`
	Text     string     `json:"text"`               // what will happen, or what has happened
	Count    int        `json:"count"`              // deliveries, events or incoming rows
	DryRun   bool       `json:"dry_run"`            // nothing has changed
	Set      string     `json:"set,omitempty"`      // of a dry run; an action with this parameter changes nothing else
	Added    int        `json:"added,omitempty"`    // deliveries that a replay creates
	Reopened int        `json:"reopened,omitempty"` // settled deliveries that a replay sends again
	Note     string     `json:"note,omitempty"`     // what a search for a producer's own ids leaves out
	Fields   url.Values `json:"-"`                  // of the form
}

// changeTimeout is long, because a change can concern a million deliveries.
const changeTimeout = 5 * time.Minute

func actionViews() (all []view) {
	for name, action := range actions {
		question := view{
			method: "GET", path: "/" + name, name: "change", role: action.role, accepts: action.accepts + " reason? dry_run",
			answer: func(r *request) (any, error) { return r.change(name) },
		}
		change := question
		change.method = "POST"
		all = append(all, question, change)
	}
	return all
}

// change does an action. A GET only says what the action would change.
func (r *request) change(name string) (any, error) {
	dryRun := r.view.method == http.MethodGet || r.given.dryRun
	ctx := r.Context()
	a := ops.Action{
		By: r.User.Name, Reason: strings.TrimSpace(r.FormValue("reason")), DryRun: dryRun,
		Set: r.given.set, Early: r.given.early, Waiting: r.given.now,
	}
	switch {
	case !dryRun && a.Reason == "":
		return nil, refuse("give a reason, because other operators need it")
	case !dryRun: // a change goes on when the client has gone
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
		defer cancel()
	case r.Form.Has("dry_run") && !r.given.dryRun:
		return nil, refuse("a GET is always a dry run: use POST")
	case a.Set == nil:
		a.Set = new(ops.Set)
	}
	c, err := actions[name].do(ctx, r, a)
	switch others := r.given.set.Len() - c.Count; {
	case err != nil && c.Count == 0:
		return nil, err
	case err != nil:
		c.Text += fmt.Sprintf("; then it stopped: %v", err)
		r.logFailure(err)
	case others > 0:
		c.Text += "; " + words.Count(others, "other no longer matches", "others no longer match")
	}
	if c.Note != "" {
		c.Text += "; " + c.Note
	}
	c.Action = name
	c.DryRun = dryRun
	c.Fields = r.Form
	if dryRun {
		c.Set = a.Set.String()
	}
	if dryRun || r.api {
		return &c, nil
	}
	return r.pageAfter(c), nil
}

// returnPage matches the pages that can follow an action.
var returnPage = regexp.MustCompile(`^(batches|deliveries|delivery/\d+|errors|limits|incoming|receiver|schedules)$`)

func (r *request) pageAfter(c Change) redirect {
	next := url.Values{"done": {c.Text}}
	back := r.FormValue("back")
	if !returnPage.MatchString(back) {
		back = "" // the overview, and never another site
	}
	switch back {
	case "deliveries":
		next.Set("q", r.search())
	case "receiver":
		next.Set("name", r.FormValue("receiver"))
	}
	return redirect(back + "?" + next.Encode())
}

// option is a parameter that the page of an action lets the user change.
type option struct {
	Name, Label string
	Checkbox    bool
}

func checkbox(name, label string) option  { return option{Name: name, Label: label, Checkbox: true} }
func textInput(name, label string) option { return option{Name: name, Label: label} }

// hiddenFields returns the parameters that a form passes on. The form has inputs for the others.
func hiddenFields(c *Change, inputs []option) url.Values {
	fields := maps.Clone(c.Fields)
	maps.DeleteFunc(fields, func(name string, _ []string) bool {
		return slices.Contains([]string{"reason", "for", "set", "dry_run"}, name) ||
			slices.ContainsFunc(inputs, func(o option) bool { return o.Name == name })
	})
	return fields
}
