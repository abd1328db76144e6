package web

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
)

// maxForm is enough for the set of a million deliveries.
const maxForm = 4 << 20

// readForm sets r.Form to the parameters of the query and the body. It refuses what it cannot read,
// because a lost parameter widens an action. Size and time are limited.
func readForm(w http.ResponseWriter, r *http.Request) (err error) {
	if r.Form, err = url.ParseQuery(r.URL.RawQuery); err != nil {
		return err
	}
	for name, values := range r.PostForm { // a handler of the application has read the body
		r.Form[name] = append(r.Form[name], values...)
	}
	if r.Body == nil || r.Body == http.NoBody {
		return nil
	}
	client := http.NewResponseController(w)
	_ = client.SetReadDeadline(time.Now().Add(timeout)) // not every server has deadlines
	defer client.SetReadDeadline(time.Time{})
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxForm))
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return fmt.Errorf("it has more than %d MiB: select fewer deliveries, or use the command line", maxForm>>20)
	}
	if err != nil || len(body) == 0 {
		return err
	}
	return addBody(r.Form, r.Header.Get("Content-Type"), bytes.TrimPrefix(body, []byte("\uFEFF")))
}

func addBody(form url.Values, contentType string, body []byte) error {
	switch kind, options, _ := mime.ParseMediaType(contentType); {
	case kind == "application/json", bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")): // curl -d calls any body a form
		return addJSON(form, body)
	case kind == "multipart/form-data":
		return addParts(form, multipart.NewReader(bytes.NewReader(body), options["boundary"]))
	case kind != "application/x-www-form-urlencoded":
		return fmt.Errorf("its Content-Type is %q: use application/json or application/x-www-form-urlencoded", contentType)
	}
	for pair := range bytes.SplitSeq(body, []byte("&")) { // ParseQuery refuses more than 10,000 at once
		field, err := url.ParseQuery(string(pair))
		if err != nil {
			return err
		}
		for name := range field {
			form.Add(name, field.Get(name))
		}
	}
	return nil
}

func addParts(form url.Values, parts *multipart.Reader) error {
	for {
		part, err := parts.NextPart()
		if err == io.EOF { // a truncated body gives a wrapped error
			return nil
		}
		if err != nil {
			return err
		}
		value, err := io.ReadAll(part)
		if err != nil {
			return err
		}
		form.Add(part.FormName(), string(value))
	}
}

// addJSON reads an object field by field, because a map would lose a repeated name.
func addJSON(form url.Values, body []byte) error {
	if err := json.Unmarshal(body, new(json.RawMessage)); err != nil {
		return fmt.Errorf("it is not JSON: %w", err)
	}
	decoder := json.NewDecoder(bytes.NewReader(body)) // cannot fail on valid JSON
	decoder.UseNumber()
	if first, _ := decoder.Token(); first != json.Delim('{') {
		return errors.New(`it is not a JSON object: write {"name": "value"}`)
	}
	for decoder.More() {
		var value any
		name, _ := decoder.Token()
		_ = decoder.Decode(&value)
		list, isList := value.([]any)
		if !isList {
			list = []any{value}
		}
		if len(list) == 0 {
			return fmt.Errorf("%.100q is an empty list: add a value", name)
		}
		for _, element := range list {
			switch element.(type) {
			case nil:
				element = ""
			case []any, map[string]any:
				return fmt.Errorf("%.100q is nested: use text, a number, true or false", name)
			}
			form.Add(fmt.Sprint(name), fmt.Sprint(element))
		}
	}
	return nil
}

// parameters are the values of a request that are not text. Views read text with FormValue.
type parameters struct {
	ids, events                   []int64
	before, after, example, batch int64
	limit, batchSize              int
	keep, pauseFor                time.Duration
	first, last                   time.Time
	set                           *ops.Set
	values                        ops.LimitValues

	dryRun, payload, now, early, lost, running, allReceivers, newTargets, reopen, perKey, reset, failed, open bool
}

func (p *parameters) read(name, text string) (err error) {
	switch name {
	case "id":
		var id int64
		id, err = parse.ID(text)
		p.ids = append(p.ids, id)
	case "event":
		var id int64
		id, err = parse.ID(text)
		p.events = append(p.events, id)
	case "batch":
		p.batch, err = parse.ID(text)
	case "open":
		p.open, err = parse.Bool(text)
	case "before":
		p.before, err = parse.ID(text)
	case "after":
		p.after, err = parse.ID(text)
	case "failed":
		p.failed, err = parse.Bool(text)
	case "limit":
		p.limit, err = positive(text)
	case "keep", "older_than":
		p.keep, err = parse.PositiveDuration(text)
	case "for":
		p.pauseFor, err = parse.PositiveDuration(text)
	case "example":
		p.example, err = parse.ID(text)
	case "batch_size":
		p.batchSize, err = positive(text)
	case "first":
		p.first, err = parse.Time(text)
	case "last":
		p.last, err = parse.Time(text)
	case "set":
		p.set, err = ops.ParseSet(text)
	case "now":
		p.now, err = parse.Bool(text)
	case "early":
		p.early, err = parse.Bool(text)
	case "lost":
		p.lost, err = parse.Bool(text)
	case "running":
		p.running, err = parse.Bool(text)
	case "all_receivers":
		p.allReceivers, err = parse.Bool(text)
	case "new_targets":
		p.newTargets, err = parse.Bool(text)
	case "reopen":
		p.reopen, err = parse.Bool(text)
	case "rate":
		p.values.Rate, err = parse.Limit(text, parse.Rate)
	case "burst":
		p.values.Burst, err = parse.Limit(text, parse.Int)
	case "concurrency":
		p.values.Concurrency, err = parse.Limit(text, parse.Int)
	case "per_key":
		p.perKey, err = parse.Bool(text)
	case "reset":
		p.reset, err = parse.Bool(text)
	case "dry_run":
		p.dryRun, err = parse.Bool(text)
	case "payload":
		if text == "show" {
			p.payload = true
		} else {
			p.payload, err = parse.Bool(text)
		}
	}
	return err
}

func positive(text string) (int, error) {
	n, err := parse.Int(text)
	if err == nil && n < 1 {
		err = errors.New("use 1 or more")
	}
	return n, err
}

// rule says how a view accepts a parameter. In view.accepts it follows the name.
type rule string

const (
	once       rule = ""
	mayBeEmpty rule = "?" // as if it was left out
	mayRepeat  rule = "+"
)

// rules returns the parameters of a view.
func (v view) rules() map[string]rule {
	all := map[string]rule{}
	for word := range strings.FieldsSeq(v.accepts) {
		name := strings.TrimRight(word, string(mayBeEmpty+mayRepeat))
		all[name] = rule(word[len(name):])
	}
	return all
}

// readParameters understands each parameter or refuses the request, before anything changes.
func (r *request) readParameters() error {
	rules := r.view.rules()
	for _, name := range slices.Sorted(maps.Keys(r.Form)) {
		values := r.Form[name]
		rule, known := rules[name]
		switch {
		case name == "done", name == "back": // they only lead from page to page
			continue
		case !known:
			accepted := strings.Join(slices.Sorted(maps.Keys(rules)), ", ")
			return refuse("there is no parameter %.100q: this request takes %s", name, cmp.Or(accepted, "none"))
		case !r.api && r.Method == http.MethodGet && slices.Equal(values, []string{""}): // browsers send empty inputs
			r.Form.Del(name)
			continue
		case rule != mayRepeat && slices.ContainsFunc(values, func(text string) bool { return text != values[0] }):
			return refuse("%s has several values: give one", name)
		}
		for _, text := range slices.Compact(slices.Clone(values)) {
			if err := r.readParameter(name, text, rule); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *request) readParameter(name, text string, rule rule) error {
	switch {
	case text == "" && rule == mayBeEmpty:
		return nil
	case text == "": // as from a variable that is not set
		return refuse("%s is empty: give a value, or leave it out", name)
	case name != "reason" && (!utf8.ValidString(text) || strings.ContainsRune(text, 0)): // ops repairs a reason
		return refuse("%s is not text: use UTF-8 without NUL", name)
	}
	if err := r.given.read(name, text); err != nil {
		return refuse("%s=%.100s: %w", name, text, err)
	}
	return nil
}

// since reads the parameter since, by the clock of the database.
func (r *request) since(now, otherwise time.Time) (time.Time, error) {
	text := r.FormValue("since")
	if text == "" {
		return otherwise, nil
	}
	since, err := parse.Since(text, now)
	if err != nil {
		return since, refuse("since=%.100s: %w", text, err)
	}
	return since, nil
}

// resolveReceivers replaces the names of receivers in the form by their keys, so that "bulk" can mean an Asynq queue.
func (r *request) resolveReceivers() (err error) {
	if _, searches := r.view.rules()["q"]; searches { // the receiver becomes a word of the search, which resolves it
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

// receiverKey is ops.ReceiverKey. Requests that only read share its answer.
func (r *request) receiverKey(name string) (string, error) {
	if r.Method == http.MethodPost {
		return ops.ReceiverKey(r.Context(), r.Config.Store, name)
	}
	key, err := r.shared.get(r.Context(), question{address: "key of " + name}, func() (any, error) {
		return ops.ReceiverKey(r.Context(), r.Config.Store, name)
	})
	if err != nil {
		return "", err
	}
	return key.(string), nil
}

// checkLane accepts a lane that only repeats the lane of the receiver, as in older links.
func (r *request) checkLane(receiver string) error {
	lane := r.FormValue("lane")
	if lane == "" {
		return nil
	}
	o, err := r.concealedOverview(r.Context())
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
