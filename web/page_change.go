package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops"
)

// changeData is an action with what it concerns. A page shows it first, and then a form does it.
type changeData struct {
	Action   string     `json:"action"`
	Text     string     `json:"text"`               // what will happen, or what has happened
	Count    int        `json:"count"`              // deliveries, events or incoming rows
	DryRun   bool       `json:"dry_run"`            // nothing has changed
	Set      string     `json:"set,omitempty"`      // of a dry run; an action with this parameter changes nothing else
	Token    string     `json:"token,omitempty"`    // of a dry run; an action with this parameter happens at most once
	Added    int        `json:"added,omitempty"`    // deliveries that a replay creates
	Reopened int        `json:"reopened,omitempty"` // settled deliveries that a replay sends again
	Note     string     `json:"note,omitempty"`     // what the selection leaves out
	Undo     string     `json:"undo,omitempty"`     // of a cancel: the parameter undo of the retry that reverses it
	Stopped  bool       `json:"stopped,omitempty"`  // an error has ended it halfway
	Next     *url.URL   `json:"-"`                  // the preview of a remedy's next step
	Fields   url.Values `json:"-"`                  // of the form
	Possible bool       `json:"-"`                  // it changes something, even if Count is 0
}

// changeTimeout is long, because a change can concern a million deliveries.
const changeTimeout = 5 * time.Minute

// action is a change that a user previews and then confirms. change.html reads its exported fields.
type action struct {
	name    string // its path
	role    Role   // every action needs at least Operate
	accepts []parameter
	// do makes the change, or only counts if a.DryRun is set.
	do func(ctx context.Context, r *request, a ops.Action) (changeData, error)

	Title      string // of its page; defaults to its name
	Button     string // defaults to the title
	Hint       string // shown above the button
	Destroys   bool   // it can't be undone, so the page shows a warning
	Single     bool   // it changes one named thing, so the page shows no count
	SetsValues bool   // its options are new values rather than a selection
}

// These parameters mean the same in every action that accepts them.
var (
	reasonParam  = textParam("reason")
	dryRunParam  = param("dry_run", parse.Bool)
	setParam     = param("set", ops.ParseSet)
	limitParam   = param("limit", positive)
	earlyParam   = param("early", parse.Bool)
	runningParam = param("running", parse.Bool)
	replaceParam = param("replace", parse.Bool)
	forParam     = param("for", parse.PositiveDuration)

	replaceOption = replaceParam.option("Replace an earlier pause, even if it would last longer")
	limitOption   = limitParam.option("Maximum number, starting with the oldest")
)

// optionsOf returns the parameters for the options of a verb.
func optionsOf(verb command.Verb) (all []parameter) {
	for _, option := range verb.Options() {
		all = append(all, param(command.Underscored(option.Name), parse.Bool).option(option.Label))
	}
	return all
}

// addOptions gives an action the verb of the request, its options and its limit.
func (r *request) addOptions(asked *command.Action) {
	asked.Verb, asked.Limit = command.Verb(r.view.action.name), limitParam.of(r)
	for _, option := range asked.Verb.Options() {
		*option.In(asked) = param(command.Underscored(option.Name), parse.Bool).of(r)
	}
}

// views returns the preview of an action, and the request that confirms it.
func (a action) views() []view {
	a.Title = cmp.Or(a.Title, a.name)
	preview := view{
		method: http.MethodGet, path: "/" + a.name, name: "change", role: max(a.role, Operate),
		action: &a, answer: (*request).change,
		accepts: append([]parameter{reasonParam.orEmpty(), dryRunParam.once(), tokenParam.once()}, a.accepts...),
	}
	confirm := preview
	confirm.method = http.MethodPost
	return []view{preview, confirm}
}

// Options returns the parameters that the user can change in the preview.
func (a action) Options() []parameter {
	return slices.DeleteFunc(slices.Clone(a.accepts), func(p parameter) bool { return p.Label == "" })
}

// Accepts reports whether the action has a parameter.
func (a action) Accepts(name string) bool {
	return slices.ContainsFunc(a.accepts, func(p parameter) bool { return p.Name == name })
}

// change does an action. A GET only says what the action would change.
func (r *request) change() (any, error) {
	dryRun := r.view.method == http.MethodGet || dryRunParam.of(r)
	ctx := r.Context()
	a := ops.Action{
		By: r.User.Name, Reason: strings.TrimSpace(r.FormValue("reason")), DryRun: dryRun,
		Set: setParam.of(r), Replace: replaceParam.of(r),
	}
	switch {
	case !dryRun && a.Reason == "":
		return nil, badValue{refuse("give a reason, so that other operators know why you did this")}
	case !dryRun: // a change goes on when the client has gone
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
		defer cancel()
		r.Request = r.WithContext(ctx) // a double click drops the first request, which has used the token
	case r.Form.Has("dry_run") && !dryRunParam.of(r):
		return nil, refuse("a GET is always a dry run: use POST")
	case a.Set == nil:
		a.Set = new(ops.Set)
	}
	if dryRun {
		c, err := r.apply(ctx, a)
		if err != nil {
			return nil, err
		}
		c.Set, c.Token, c.Next = a.Set.String(), rand.Text(), r.nextStep()
		return c, nil
	}
	c, err := r.once(ctx, func() (*changeData, error) { return r.apply(ctx, a) })
	switch {
	case err != nil:
		return nil, err
	case r.api:
		return c, nil
	}
	path, query := r.pageBefore()
	if next := r.nextStep(); next != nil && !c.Stopped {
		path, query = next.Path, next.Query()
	}
	return notice{path, query, c.Text}, nil
}

// nextStep returns the preview that follows, if the action is one of several steps of a remedy, and otherwise nil.
func (r *request) nextStep() *url.URL {
	next, err := url.Parse(r.FormValue("then"))
	if err != nil || !isPreview(next.Path) {
		return nil
	}
	return &url.URL{Path: next.Path, RawQuery: next.Query().Encode()}
}

// isPreview reports whether an address, relative to the overview, is that of a preview.
func isPreview(address string) bool {
	name, _, _ := strings.Cut(address, "?")
	return slices.ContainsFunc(views(), func(v view) bool { return v.action != nil && v.action.name == name })
}

// apply calls the action. If that stops after it has changed something, the error is part of the answer's text.
func (r *request) apply(ctx context.Context, a ops.Action) (*changeData, error) {
	c, err := r.view.action.do(ctx, r, a)
	switch others := setParam.of(r).Len() - c.Count; {
	case err != nil && c.Count == 0 && !c.Possible:
		return nil, err
	case err != nil:
		c.Text, c.Stopped = fmt.Sprintf("%s; then it stopped: %v", c.Text, err), true
		r.logFailure(err)
	case others > 0:
		c.Text += "; " + words.Count(others, "other no longer matches", "others no longer match")
	}
	if c.Note != "" {
		c.Text += "; " + c.Note
	}
	c.Action, c.DryRun, c.Fields = r.view.action.name, a.DryRun, r.Form
	return &c, nil
}

// changeOf returns the answer for an action on a key or a schedule.
func changeOf(effect ops.Effect, err error) (changeData, error) {
	c := changeData{Text: strings.Join(append([]string{effect.Text}, effect.Warnings...), "; ")}
	if effect.Changed {
		c.Count = 1
	}
	return c, err
}

// pageBefore returns the page that the parameter back names, or else the overview. It never leads to another site.
func (r *request) pageBefore() (path string, query url.Values) {
	back := r.FormValue("back")
	if v, found := returnPage(back); found {
		return back, v.back(r)
	}
	return "", url.Values{}
}

// returnPage finds the page with a path, if an action can return to it.
func returnPage(path string) (view, bool) {
	for _, v := range views() {
		if v.back != nil && regexp.MustCompile("^"+strings.ReplaceAll(v.link(), "{id}", `\d+`)+"$").MatchString(path) {
			return v, true
		}
	}
	return view{}, false
}

// hiddenFields returns the parameters that a form passes on. The form has inputs for the others.
func hiddenFields(c *changeData, inputs []parameter) url.Values {
	fields := maps.Clone(c.Fields)
	maps.DeleteFunc(fields, func(name string, _ []string) bool {
		return slices.Contains([]string{"reason", "for", "set", "token", "dry_run"}, name) ||
			slices.ContainsFunc(inputs, func(p parameter) bool { return p.Name == name })
	})
	return fields
}
