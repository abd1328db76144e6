package web

import (
	"bytes"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/planner/plot"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/internal/text/words"
)

//go:embed templates static
var files embed.FS

//go:embed static/icon.svg
var markFile string

var mark = template.HTML(markFile)

//go:embed openapi.yaml
var openAPI []byte

// templates are the pages by name, each with the layout and the shared parts.
var templates = func() map[string]*template.Template {
	all := map[string]*template.Template{}
	layout := template.Must(template.New("layout.html").Funcs(functions).
		ParseFS(files, "templates/layout.html", "templates/part_*.html"))
	entries, err := files.ReadDir("templates")
	if err != nil {
		panic(err)
	}
	for _, entry := range entries {
		if name, ok := strings.CutSuffix(entry.Name(), ".html"); ok && layout.Lookup(entry.Name()) == nil {
			all[name] = template.Must(template.Must(layout.Clone()).ParseFS(files, "templates/"+entry.Name()))
		}
	}
	return all
}()

// functions are available in every template. For something that only one page needs, add a method to its data instead.
var functions = template.FuncMap{
	"span":     span,
	"precise":  preciseSpan,
	"since":    since,
	"count":    words.Count[int],
	"spaced":   strings.NewReplacer("_", " ").Replace,
	"list":     phrase.List,
	"join":     strings.Join,
	"clock":    func(now, at time.Time) string { return phrase.Clock(at, now) },
	"iso":      func(at time.Time) string { return at.UTC().Format(time.RFC3339) },
	"number":   number,
	"rate":     rate,
	"bytes":    phrase.Bytes,
	"lines":    func(text string) []string { return strings.Split(text, "\n") },
	"brief":    phrase.Brief,
	"moments":  moments,
	"to":       toReceiver,
	"words":    searchWords,
	"spans":    func() []errorSpan { return errorSpans },
	"title":    title,
	"process":  phrase.ProcessName,
	"exact":    func(at time.Time) string { return at.UTC().Format(time.RFC3339Nano) },
	"hidden":   hiddenFields,
	"checked":  func(text string) bool { yes, _ := parse.Bool(text); return yes }, // the page can be about a bad value
	"gauge":    newGauge,
	"remedies": remedies,
	"length":   planner.Length,

	// For lists and for a delivery's page.
	"word":         command.Word,
	"receiverName": stored.ShownName,
	"queue":        stored.AsynqQueue,
	"state":        stateOf,
	"isRetry":      isRetry,
	"attempt":      attemptOf,
	"key":          keyOf,
	"traceID":      traceID,
	"payload":      formatPayload,
	"row":          func(p page, value any) row { return row{p, value} },

	// The parts of render_parts.go.
	"ago":         ago,
	"past":        past,
	"badge":       badge,
	"status":      statusBadge,
	"prose":       prose,
	"icon":        icon,
	"tone":        toneOf,
	"problemText": problemText,
	"mark":        func() template.HTML { return mark },
}

// page is what a template gets.
type page struct {
	Root    string // the path to the dashboard, relative to the page
	Name    string
	User    User
	Query   string
	Done    string  // what an action has done
	Action  *action // on the page that confirms one
	Data    any
	Error   template.HTML
	Status  int
	Refresh bool // the page changes by itself

	Back         string   // where a user who doesn't confirm the Action came from, or this page without its parameters
	Ignored      []string // the names of unknown parameters
	Installation installation
	phrase.Nouns // of the page's receiver, or else of the store
	OfStore      phrase.Nouns
	traceURL     string
}

// Operates reports whether the page has the buttons of an operator.
func (p page) Operates() bool { return p.User.Role >= Operate }

// Replays reports whether the user gets a button to replay for a receiver, or an event, with this name. The tasks and
// messages of an Outbox are never missed.
func (p page) Replays(name string) bool {
	return p.Operates() && stored.AsynqQueue(name) == "" && !stored.IsRabbitMQOutbox(name)
}

// row is a page with one of its values, because a template takes only one argument.
type row struct {
	Page  page
	Value any
}

// sectionLink is a link of the navigation.
type sectionLink struct {
	Title, Path string
	Current     bool
}

// Sections returns the navigation.
func (p page) Sections() (all []sectionLink) {
	for _, s := range sections {
		current := slices.ContainsFunc(s.pages, func(v view) bool { return v.name == p.Name })
		all = append(all, sectionLink{Title: p.OfStore.Say(s.title), Path: s.pages[0].link(), Current: current})
	}
	return all
}

// redirect is the page, relative to the overview, that follows.
type redirect string

func (r *request) write(w http.ResponseWriter, data any, err error) {
	if n, ok := data.(notice); ok {
		data = n.redirect(w)
	}
	to, redirects := data.(redirect)
	switch {
	case redirects && err == nil: // not with http.Redirect, because that would lose the path to the dashboard
		if r.api {
			to = "api/" + to
		}
		w.Header().Set("Location", root(r.Request)+string(to))
		w.WriteHeader(http.StatusSeeOther)
	case r.api:
		r.writeJSON(w, data, err)
	default:
		r.writePage(w, data, err)
	}
}

func (r *request) writePage(w http.ResponseWriter, data any, err error) {
	p := page{
		Root: root(r.Request), Name: r.view.name, User: r.User, Query: r.search(), Done: r.done(), Data: data,
		Action: r.view.action, Installation: r.installation, traceURL: r.TraceURL, Ignored: r.ignored,
		Refresh: r.Method == http.MethodGet && r.view.action == nil, // an action has fields to fill in
	}
	p.OfStore, p.Nouns = r.nounsFor(""), r.nounsOf(data)
	if p.Action != nil {
		path, query := r.pageBefore()
		p.Back = strings.TrimSuffix(p.Root+path+"?"+query.Encode(), "?")
	}
	name := r.view.name
	status := statusOf(err)
	if err != nil {
		name = "error"
		p.Error = errorText(err.Error(), r.typed())
		p.Status = status
		p.Refresh = status >= 500 && r.Method == http.MethodGet
	}
	if status == http.StatusBadRequest && p.Action != nil { // the user corrects the form
		_, isCorrectable := errors.AsType[badValue](err)
		name, p.Data = r.view.name, &changeData{
			Action: p.Action.name, Fields: r.Form, Set: r.FormValue("set"), Token: r.FormValue("token"),
			Possible: isCorrectable && r.Method == http.MethodPost, // the user can confirm again
		}
	} else if status == http.StatusBadRequest && !strings.Contains(r.view.link(), "{") && r.view.name != "receiver" {
		p.Back = p.Root + r.view.link()
	}
	var out bytes.Buffer // a template that fails must not leave half a page
	if err := templates[name].Execute(&out, p); err != nil {
		r.Logger.Error("a page of the dashboard cannot be written", "page", name, "error", err)
		http.Error(w, "the page cannot be written: see the log of the dashboard", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = out.WriteTo(w)
}

// typed returns the texts of a request that an error can quote.
func (r *request) typed() []string {
	texts := []string{r.URL.Path}
	for name, values := range r.Form {
		texts = append(texts, name)
		texts = append(texts, values...)
	}
	return texts
}

func (r *request) writeJSON(w http.ResponseWriter, data any, err error) {
	var body []byte
	if err == nil {
		body, err = json.Marshal(data)
	}
	if err != nil {
		body, _ = json.Marshal(map[string]string{"error": err.Error()}) // cannot fail on text
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(statusOf(err))
	_, _ = w.Write(append(escape.JSON(body), '\n')) // the client is gone
}

func statusOf(err error) int {
	if err == nil {
		return http.StatusOK
	}
	if f, ok := errors.AsType[failure](err); ok {
		return f.status
	}
	if wrong, ok := errors.AsType[*input.Error](err); ok { // ops.InputError and ops.NotFoundError wrap one
		if wrong.NotFound {
			return http.StatusNotFound
		}
		return http.StatusBadRequest
	}
	return http.StatusServiceUnavailable // usually the database does not answer
}

func title(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// span writes a number of seconds. It never rounds a measured time down to "0 ms", which would look like a missing one.
func span(seconds float64) string {
	if seconds < 0.001 {
		return "<1 ms"
	}
	return phrase.Span(time.Duration(seconds * float64(time.Second)))
}

// preciseSpan is span with a decimal for a few seconds, because 1.1 s and 1.9 s are very different run times.
func preciseSpan(seconds float64) string {
	if seconds >= 1 && seconds < 9.95 {
		return fmt.Sprintf("%.1f s", seconds)
	}
	return span(seconds)
}

// since writes how long ago something began, or a dash if it hasn't.
func since(now, at time.Time) string {
	if at.IsZero() || at.After(now) {
		return "–"
	}
	return span(now.Sub(at).Seconds())
}

// number writes an integer with commas between thousands, as the texts of problems do.
func number(value any) string {
	if pointer, ok := value.(*int); ok && pointer != nil {
		value = *pointer
	}
	n, _ := strconv.ParseFloat(fmt.Sprint(value), 64) // templates have integers of several types
	return plot.Number(n)
}

// rate writes deliveries per minute.
func rate(value any) string {
	perMinute, ok := value.(float64)
	if pointer, isPointer := value.(*float64); isPointer && pointer != nil {
		perMinute, ok = *pointer, true
	}
	switch {
	case !ok:
		return "–"
	case perMinute > 0 && perMinute < 0.05:
		return "<0.1"
	case perMinute > 0 && perMinute < 9.95:
		return fmt.Sprintf("%.1f", perMinute)
	}
	return number(int64(perMinute + 0.5))
}
