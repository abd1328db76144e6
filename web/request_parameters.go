package web

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/text/parse"
)

// parameter is a value that a view accepts in its query or form.
type parameter struct {
	Name     string
	Label    string // if set, the page of an action lets the user change the value
	Checkbox bool

	parse                 func(text string) (any, error)
	mayBeEmpty, mayRepeat bool
}

// typed declares a parameter that is parsed into a T. A view accepts it with a method such as once, and then reads its
// value with of.
type typed[T any] struct {
	name  string
	parse func(text string) (T, error)
}

func param[T any](name string, parse func(string) (T, error)) typed[T] { return typed[T]{name, parse} }

// textParam declares a parameter that needs no parsing, so a view can also read it with FormValue.
func textParam(name string) typed[string] {
	return param(name, func(text string) (string, error) { return text, nil })
}

// once accepts at most one value, which must not be empty.
func (t typed[T]) once() parameter {
	return parameter{Name: t.name, parse: func(text string) (any, error) { return t.parse(text) }}
}

// orEmpty is like once, but treats an empty value as if it had been left out.
func (t typed[T]) orEmpty() parameter {
	p := t.once()
	p.mayBeEmpty = true
	return p
}

// repeated accepts any number of values.
func (t typed[T]) repeated() parameter {
	p := t.once()
	p.mayRepeat = true
	return p
}

// option is like once, and also puts an input on the page of the action. A bool gets a checkbox.
func (t typed[T]) option(label string) parameter {
	p := t.once()
	p.Label = label
	_, p.Checkbox = any(t).(typed[bool])
	return p
}

// of returns the parameter's value, or the zero value if the request doesn't have one.
func (t typed[T]) of(r *request) (value T) {
	if values := r.given[t.name]; values != nil {
		return values[0].(T)
	}
	return value
}

// allOf returns the values of a repeated parameter.
func (t typed[T]) allOf(r *request) (all []T) {
	for _, value := range r.given[t.name] {
		all = append(all, value.(T))
	}
	return all
}

// Several sections share these parameters. Declare any other one beside its page.
var (
	receiverParam = textParam("receiver")
	laneParam     = textParam("lane")
	targetParam   = textParam("target")
	idParam       = param("id", parse.ID)
	afterParam    = param("after", parse.ID)
	payloadParam  = param("payload", func(text string) (bool, error) {
		if text == "show" {
			return true, nil
		}
		return parse.Bool(text)
	})
)

func positive(text string) (int, error) {
	n, err := parse.Int(text)
	if err == nil && n < 1 {
		err = errors.New("use 1 or more")
	}
	return n, err
}

// parameters returns what a view accepts, by name.
func (v view) parameters() map[string]parameter {
	all := map[string]parameter{}
	for _, p := range v.accepts {
		all[p.Name] = p
	}
	return all
}

// readParameters understands each parameter or refuses the request, before anything changes. Only a page that
// isn't part of an action ignores unknown ones, because tools such as Grafana add their own to a link.
func (r *request) readParameters() error {
	parameters := r.view.parameters()
	r.given = map[string][]any{}
	for _, name := range slices.Sorted(maps.Keys(r.Form)) {
		values := r.Form[name]
		p, known := parameters[name]
		switch {
		case name == "done", name == "back", name == "then": // they only lead from page to page
			continue
		case !known && !r.api && r.view.action == nil && r.Method != http.MethodPost:
			r.ignored = append(r.ignored, name)
			r.Form.Del(name)
			continue
		case !known:
			accepted := strings.Join(slices.Sorted(maps.Keys(parameters)), ", ")
			return refuse("there is no parameter %.100q: this request takes %s", name, cmp.Or(accepted, "none"))
		case !r.api && r.Method == http.MethodGet && slices.Equal(values, []string{""}): // browsers send empty inputs
			r.Form.Del(name)
			continue
		case !p.mayRepeat && slices.ContainsFunc(values, func(text string) bool { return text != values[0] }):
			return refuse("%s has several values: give one", name)
		}
		for _, text := range slices.Compact(slices.Clone(values)) {
			if err := r.readParameter(p, text); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *request) readParameter(p parameter, text string) error {
	name := p.Name
	switch {
	case text == "" && p.mayBeEmpty:
		return nil
	case text == "": // as from a variable that is not set
		return refuse("%s is empty: give a value, or leave it out", name)
	case name != "reason" && (!utf8.ValidString(text) || strings.ContainsRune(text, 0)): // ops repairs a reason
		return refuse("%s is not text: use UTF-8 without NUL", name)
	}
	value, err := p.parse(text)
	if err != nil {
		return invalid(name, text, err)
	}
	r.given[name] = append(r.given[name], value)
	return nil
}

// since reads the parameter since, by the clock of the database.
func (r *request) since(now, otherwise time.Time) (time.Time, error) {
	return r.time("since", parse.Since, now, otherwise)
}

func (r *request) until(now time.Time) (time.Time, error) {
	return r.time("until", parse.Until, now, time.Time{})
}

func (r *request) time(name string, read func(string, time.Time) (time.Time, error), now, otherwise time.Time) (time.Time, error) {
	text := r.FormValue(name)
	if text == "" {
		return otherwise, nil
	}
	at, err := read(text, now)
	if err != nil {
		return at, invalid(name, text, err)
	}
	return at, nil
}

// resolveReceivers replaces the names of receivers in the form by their keys, so that "bulk" can mean an Asynq queue.
func (r *request) resolveReceivers() (err error) {
	if _, searches := r.view.parameters()["q"]; searches { // the receiver becomes a word of the search, which resolves it
		return nil
	}
	for _, names := range [][]string{r.Form["receiver"], r.Form["name"]} {
		for i, name := range names {
			if names[i], err = r.receiverKey(name); err != nil {
				return err
			}
		}
	}
	return nil
}

// receiverKey is console.ReceiverKey. Requests that only read share its answer.
func (r *request) receiverKey(name string) (string, error) {
	if r.Method == http.MethodPost {
		return console.ReceiverKey(r.Context(), r.Config.Store, name)
	}
	key, err := r.keys.get(r.Context(), question{address: name}, func() (any, error) {
		return console.ReceiverKey(r.Context(), r.Config.Store, name)
	})
	if err != nil {
		return "", err
	}
	return key.(string), nil
}

// checkLane refuses a lane unless it only repeats that of the receiver, because it would look like a filter.
func (r *request) checkLane(receiver string) error {
	lane := r.FormValue("lane")
	if lane == "" {
		return nil
	}
	o, err := r.currentOverview()
	if err != nil {
		return err
	}
	for _, known := range o.Lanes {
		if known.Name == lane && slices.Contains(known.Receivers, receiver) {
			return nil
		}
	}
	return refuse("lane=%.100s selects nothing here: name a receiver of that lane", lane)
}

func refuse(format string, args ...any) error { return fail(http.StatusBadRequest, format, args...) }

// badValue is a refusal of one value, which the user can correct in the form.
type badValue struct{ error }

func (b badValue) Unwrap() error { return b.error }

func invalid(name, text string, err error) error {
	return badValue{refuse("%s=%.100s: %w", name, text, err)}
}
