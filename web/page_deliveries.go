package web

import (
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var deliveriesSection = section{
	title: "Deliveries", pages: []view{deliveriesView, deliveryView, attemptView, eventView}, actions: deliveriesActions,
}

var deliveriesView = view{
	path: "/deliveries", name: "deliveries", answer: sharingPages(deliveries),
	accepts: []parameter{
		textParam("q").orEmpty(), receiverParam.orEmpty(), laneParam.orEmpty(), beforeParam.orEmpty(), payloadParam.orEmpty(),
	},
	back: func(r *request) url.Values { return url.Values{"q": {r.search()}} },
}

var beforeParam = param("before", parse.ID)

// deliveriesData is a page of the deliveries, or of the events, that a search finds.
type deliveriesData struct {
	At         time.Time          `json:"at"`
	Deliveries []store.Delivery   `json:"deliveries"`
	Next       int64              `json:"next,omitempty"`   // before= of the next page
	Events     []ops.EventDetails `json:"events,omitempty"` // with key=value in the payload
	Note       string             `json:"note,omitempty"`   // what the search leaves out
}

// deliveriesPage adds what only a browser shows.
type deliveriesPage struct {
	deliveriesData
	Tabs    []tab          `json:"-"`
	Choices []choice       `json:"-"` // if a plain word has several meanings
	Lost    map[int64]bool `json:"-"` // the running deliveries without a worker

	receiver string // that the search names
}

// Rows returns the deliveries that the search has found.
func (p *deliveriesPage) Rows() []store.Delivery { return p.deliveriesData.Deliveries }

// tab is the same search with another status.
type tab struct {
	Status  string // empty for all
	Query   string
	Count   string // empty if it is unknown
	Current bool
}

// choice is the search for one meaning of a plain word.
type choice struct {
	console.Name
	Query string
}

const pageSize = 50

func deliveries(r *request) (any, error) { return r.list(r.search()) }

func (r *request) list(search string) (any, error) {
	now, err := r.Store.Now(r.Context())
	if err != nil {
		return nil, err
	}
	q, err := r.query(search, now)
	if err == nil {
		q.found, err = console.ByOwnIDs(r.Context(), r.Store, q.Own, &q.Filter)
	}
	if err != nil {
		return nil, err
	}
	page := &deliveriesPage{deliveriesData: deliveriesData{At: now, Deliveries: []store.Delivery{}, Note: q.found.Note}}
	page.receiver = q.Receiver
	switch {
	case beforeParam.of(r) != 0 && (q.id > 0 || q.search != nil):
		return nil, refuse("this search has only one page: leave out before")
	case q.id > 0 && q.has("delivery"):
		return redirect(fmt.Sprint("delivery/", q.id)), nil
	case q.id > 0:
		return r.findID(q.id, page)
	case q.plain != "":
		return r.findWord(q, page)
	case len(q.Events) == 1 && q.found.Events == nil && reflect.DeepEqual(q.Filter, store.Filter{Events: q.Events}):
		return redirect(fmt.Sprintf("event/%d", q.Events[0])), nil
	case q.search != nil:
		return r.findValue(q, page)
	}
	filter := q.Filter
	filter.Before = beforeParam.of(r)
	filter.Limit = pageSize
	page.deliveriesData.Deliveries, page.Next, err = ops.List(r.Context(), r.Store, filter)
	if q.Error != "" && !r.User.Payloads {
		page.Note = "searched only the parts of errors that you may see, and not a receiver's own words"
	} else if err == nil && page.Next == 0 && page.Note == "" {
		page.Note, err = console.BeyondList(r.Context(), r.Config.Store, filter)
	}
	byName := store.Filter{Event: q.Event, Since: q.Since, Until: q.Until}
	if err == nil && len(page.Rows()) == 0 && filter.Before == 0 && q.Event != "" && reflect.DeepEqual(q.Filter, byName) {
		page.Events, err = console.EventsNamed(r.Context(), r.Store, byName, shownEvents) // nobody may have received them
		if len(page.Events) == shownEvents {
			page.Note = fmt.Sprintf("these are only %d of the events: to see others, add since: or until:", shownEvents)
		}
	}
	if err == nil && r.User.Payloads && (payloadParam.of(r) || !r.api) { // as for one delivery, scripts must ask
		err = console.AddPayloadStarts(r.Context(), r.Store, page.Rows())
	}
	if err == nil && !r.api {
		if len(page.Rows()) == 0 && len(q.named) == 1 && q.found.Events != nil && q.found.Incoming == nil {
			return redirect(fmt.Sprintf("event/%d", q.Events[0])), nil // it has no deliveries
		}
		if page.Tabs, err = r.tabs(q); err == nil {
			page.Lost, err = r.lostRuns(page.Rows())
		}
	}
	return page, err
}

func (r *request) lostRuns(rows []store.Delivery) (map[int64]bool, error) {
	if !slices.ContainsFunc(rows, func(d store.Delivery) bool { return d.Status == waybill.Running }) {
		return nil, nil
	}
	slots, err := ops.Running(r.Context(), r.Store)
	if err != nil {
		return nil, err
	}
	lost := map[int64]bool{}
	for _, run := range slots.Runs {
		lost[run.ID] = run.Lost
	}
	return lost, nil
}

// shownEvents limits the results of a search in payloads.
const shownEvents = 100

// findValue searches in payloads, unless it finds nothing there and the word is a key or an id that contains "=".
func (r *request) findValue(q query, page *deliveriesPage) (any, error) {
	found, err := r.findInPayloads(*q.search, page)
	if (err != nil && statusOf(err) != http.StatusForbidden) || (err == nil && found != any(page)) {
		return found, err
	}
	q.plain = strings.Join(q.search.Path, ".") + "=" + q.search.Value
	var names []console.Name
	if keyed, err := r.Config.Store.Deliveries(r.Context(), store.Filter{Target: q.plain, Limit: 1}); err != nil {
		return nil, err
	} else if len(keyed) > 0 {
		names = append(names, console.Name{Kind: console.KindKey, Value: q.plain})
	}
	if len(page.Events) == 0 {
		own, err := r.ownMeanings(q, new(deliveriesPage))
		if err != nil {
			return nil, err
		}
		names = append(names, own...)
	}
	if page.addChoices(q, names); len(names) == 0 || len(page.Events) > 0 {
		return found, err
	}
	return r.choose(q.plain, page)
}

// findInPayloads lets everyone search the records of operators' actions.
func (r *request) findInPayloads(search store.Search, page *deliveriesPage) (_ any, err error) {
	if !r.User.Payloads && slices.Equal(search.Path, []string{"action"}) {
		return redirect("actions?" + url.Values{"action": {search.Value}}.Encode()), nil
	} else if !r.User.Payloads { // a search would reveal them
		return nil, fail(http.StatusForbidden, "%s may not see payloads, and so cannot search in them", r.User.Name)
	}
	search.Limit = shownEvents + 1
	if page.Events, err = ops.FindEvents(r.Context(), r.Store, search, false); len(page.Events) > shownEvents {
		page.Events = page.Events[:shownEvents]
		page.Note = fmt.Sprintf("these are only the newest %d matches: to see older ones, search for a rarer value", shownEvents)
	} else if err == nil {
		page.Note, err = console.BeyondPayloads(r.Context(), r.Config.Store, search)
	}
	return page, err
}

// findID leads to what a number means, or lets the user choose. Deliveries and events are numbered separately, and a
// program's own ids can be numbers too.
func (r *request) findID(id int64, page *deliveriesPage) (any, error) {
	ctx, st, number := r.Context(), r.Config.Store, strconv.FormatInt(id, 10)
	var deliveries []store.Delivery
	var events []*waybill.Event
	add := func(kind console.NameKind, value, search string) {
		page.Choices = append(page.Choices, choice{console.Name{Kind: kind, Value: value}, search})
	}
	task, err := console.TaskWithNumber(ctx, st, number)
	if err == nil {
		deliveries, err = st.Deliveries(ctx, store.Filter{IDs: []int64{id}})
	}
	if err == nil {
		events, err = st.Events(ctx, store.EventFilter{IDs: []int64{id}, NoPayload: true})
	}
	if err != nil {
		return nil, err
	}
	for _, d := range deliveries {
		add("delivery", fmt.Sprintf("%d to %s, of event %d", id, stored.ShownName(d.Receiver), d.EventID), "delivery:"+number)
	}
	if len(events) > 0 && (len(deliveries) == 0 || deliveries[0].EventID != id) { // the delivery's page leads to its own event
		add(console.KindEvent, fmt.Sprintf("%d (%s)", id, stored.ShownName(events[0].Name)), "event:"+number)
	}
	if task != 0 && task != id {
		add("Asynq task", number, fmt.Sprint("delivery:", task))
	}
	if ofKey, err := st.Deliveries(ctx, store.Filter{Target: number, Limit: 1}); err != nil {
		return nil, err
	} else if len(ofKey) > 0 {
		add(console.KindKey, number, "target:"+number)
	}
	if _, err := console.ByOwnIDs(ctx, st, console.OwnIDs{DedupeKey: number}, &store.Filter{}); err == nil {
		add("dedupe key", number, "dedupe_key:"+number)
	}
	if len(page.Choices) == 0 {
		return r.findWord(query{plain: number}, page)
	}
	return r.choose(number, page)
}

// searchNameOf has the word of the search for each kind of name.
var searchNameOf = map[console.NameKind]string{
	console.KindStatus:   "status",
	console.KindReceiver: "receiver",
	console.KindEvent:    "event",
	console.KindTaskType: "type",
	console.KindKey:      "target",
	"dedupe key":         "dedupe_key",
	"correlation id":     "correlation_id",
	"message id":         "message_id",
}

// findWord leads to the search that a plain word means, or lets the user choose. It never replaces a typed word.
func (r *request) findWord(q query, page *deliveriesPage) (any, error) {
	names, err := console.FindNames(r.Context(), r.Config.Store, q.plain)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name console.Name) bool { return q.has(searchNameOf[name.Kind]) })
	if len(names) == 0 && q.named == nil {
		// FindTask can match any header, so the id is compared again: a search must not reveal other headers.
		if id, err := ops.FindTask(r.Context(), r.unconcealed, q.plain); err == nil {
			found, _, err := ops.List(r.Context(), r.Store, store.Filter{IDs: []int64{id}})
			if err != nil || found[0].TaskID == q.plain {
				return redirect(fmt.Sprintf("delivery/%d", id)), err
			}
		} else if statusOf(err) != http.StatusNotFound {
			return nil, err
		}
	}
	// A producer's own id is a better match than a part of a name.
	isWhole := func(name console.Name) bool {
		return name.Value == q.plain || name.Value == stored.AsynqOutbox(q.plain)
	}
	if !slices.ContainsFunc(names, isWhole) && !q.HasOwnID() {
		own, err := r.ownMeanings(q, page)
		if err != nil {
			return nil, err
		}
		if len(own) > 0 { // none of the others is whole
			names = own
		}
	}
	if page.addChoices(q, names); len(names) == 0 && q.named == nil {
		id, note, err := console.FindIdempotencyKey(r.Context(), r.unconcealed, q.plain)
		if id != 0 || err != nil {
			return redirect(fmt.Sprint("delivery/", id)), err
		}
		page.Note = strings.Trim(page.Note+"; "+note, "; ")
	}
	return r.choose(q.plain, page)
}

func (p *deliveriesPage) addChoices(q query, names []console.Name) {
	for _, name := range names {
		p.Choices = append(p.Choices, choice{Name: name, Query: q.with(searchNameOf[name.Kind], name.Value)})
	}
}

// ownMeanings returns which of a producer's own ids a plain word is.
func (r *request) ownMeanings(q query, page *deliveriesPage) (names []console.Name, err error) {
	ids := []console.OwnIDs{{DedupeKey: q.plain}, {CorrelationID: q.plain}, {MessageID: q.plain}}
	for i, kind := range []console.NameKind{"dedupe key", "correlation id", "message id"} {
		if kind == "message id" && r.api && names != nil {
			break // a script can't choose, and must keep working if a message has the same id
		}
		found, err := console.ByOwnIDs(r.Context(), r.unconcealed, ids[i], &store.Filter{Since: q.Since})
		if page.Note = found.Note; statusOf(err) == http.StatusServiceUnavailable {
			return nil, err
		} else if found.Events != nil || found.Incoming != nil {
			names = append(names, console.Name{Kind: kind, Value: q.plain})
		}
	}
	return names, nil
}

// choose leads to the only meaning of a word, or else offers them all.
func (r *request) choose(word string, page *deliveriesPage) (any, error) {
	var searches []string
	for _, one := range page.Choices {
		searches = append(searches, one.Query)
	}
	switch {
	case len(searches) == 1 && (strings.HasPrefix(searches[0], "delivery:") || searches[0] == "event:"+word && isID(word)):
		return r.list(searches[0])
	case len(searches) == 1:
		return r.searchInstead(searches[0])
	case !r.api:
		return page, nil
	case len(searches) == 0 && isID(word):
		return nil, fail(http.StatusNotFound, "nothing has the id %s", word)
	case len(searches) == 0: // a script must not take a misspelled word for an empty list
		return nil, meansNothing(word)
	}
	return nil, refuse("%q has several meanings: search for one of %s", word, strings.Join(searches, ", "))
}

func isID(word string) bool {
	_, err := parse.ID(word)
	return err == nil
}

// searchInstead answers with another search. A browser gets its address, so that the page's buttons and
// refreshes keep the meaning.
func (r *request) searchInstead(search string) (any, error) {
	if r.api {
		return r.list(search)
	}
	return redirect("deliveries?" + url.Values{"q": {search}}.Encode()), nil
}

func (r *request) tabs(q query) (all []tab, err error) {
	current := string(q.Status) + q.State
	words := append([]string{""}, console.StatusWords...)
	if !slices.Contains(words, current) {
		words = append(words, current)
	}
	var counts map[string]console.StatusCount
	if q.Error == "" || r.User.Payloads { // otherwise a count would reveal what the errors hide
		if counts, err = console.CountByStatus(r.Context(), r.storeToSelect(q), q.Filter); err != nil {
			return nil, err
		}
	}
	for _, word := range words {
		one := tab{Status: word, Query: q.with("status", word), Current: word == current}
		if count := counts[word]; count.Exact {
			one.Count = number(count.Deliveries)
		} else if count.Deliveries > 0 {
			one.Count = number(count.Deliveries) + "+"
		}
		all = append(all, one)
	}
	return all, nil
}

// OnTab reports whether the page shows the tab of a status.
func (p *deliveriesPage) OnTab(status string) bool {
	return slices.ContainsFunc(p.Tabs, func(t tab) bool { return t.Current && t.Status == status })
}

// isRetry reports whether an owed delivery has had an attempt that failed or was deferred.
func isRetry(d store.Delivery) bool { return !d.Status.Settled() && !d.Unplanned && d.LastError != "" }

// stateOf returns the word of a delivery's badge. It divides the status pending as the overview does.
func stateOf(now time.Time, d store.Delivery) string {
	switch {
	case d.Status != waybill.Pending:
		return string(d.Status)
	case isRetry(d):
		return stored.Retrying
	case d.AvailableAt.After(now) && !d.Unplanned:
		return stored.Scheduled
	}
	return stored.Waiting
}

// attemptOf returns how many attempts of a delivery have started.
func attemptOf(d store.Delivery) int {
	if d.Status == waybill.Running {
		return d.Attempts + 1
	}
	return d.Attempts
}

// keyOf returns the key of a delivery. A task without a key has its type as its target.
func keyOf(d store.Delivery) string {
	if d.Target == d.TaskType {
		return ""
	}
	return d.Target
}

// Offers reports whether a retry or a cancel can change any of the page's rows.
func (p *deliveriesPage) Offers(verb command.Verb) bool {
	return slices.ContainsFunc(p.Rows(), func(d store.Delivery) bool {
		if verb == command.ToCancel {
			return !d.Status.Settled() || d.Status == waybill.Failed
		}
		return d.Status.Settled() || (d.Status == waybill.Pending && stateOf(p.At, d) != stored.Waiting)
	})
}
