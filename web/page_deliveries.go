package web

import (
	"cmp"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// Deliveries is a page of the deliveries, or of the events, that a search finds.
type Deliveries struct {
	At         time.Time          `json:"at"`
	Deliveries []store.Delivery   `json:"deliveries"`
	Next       int64              `json:"next,omitempty"`   // before= of the next page
	Events     []ops.EventDetails `json:"events,omitempty"` // with key=value in the payload
}

const pageSize = 50

func deliveries(r *request) (any, error) {
	now, err := r.Store.Now(r.Context())
	if err != nil {
		return nil, err
	}
	q, err := r.query(now)
	if err != nil {
		return nil, err
	}
	q.Before = r.given.before
	page := &Deliveries{At: now, Deliveries: []store.Delivery{}}
	switch {
	case r.given.before != 0 && (q.id > 0 || q.search != nil):
		return nil, refuse("this search has only one page: leave out before")
	case q.id > 0:
		return find(r, q.id)
	case q.Events != nil && reflect.DeepEqual(q.Filter, store.Filter{Events: q.Events}):
		return redirect(fmt.Sprintf("event/%d", q.Events[0])), nil
	case q.search != nil:
		if !r.User.Payloads { // a search would reveal them
			return nil, fail(http.StatusForbidden, "%s may not see payloads, and so cannot search in them", r.User.Name)
		}
		page.Events, err = ops.FindEvents(r.Context(), r.Store, *q.search, false)
		return page, err
	}
	q.Limit = pageSize
	page.Deliveries, page.Next, err = ops.List(r.Context(), r.Store, q.Filter)
	return page, err
}

// find leads to the delivery or to the event with an id.
func find(r *request, id int64) (any, error) {
	path := strconv.FormatInt(id, 10)
	if _, err := ops.Delivery(r.Context(), r.Store, id, false); err == nil {
		return redirect("delivery/" + path), nil
	}
	return redirect("event/" + path), nil
}

// Delivery is one delivery with all that happened to it.
type Delivery struct {
	At time.Time `json:"at"`
	*ops.DeliveryDetails
	Caused []ops.EventName `json:"caused,omitempty"` // events that receivers of the same event fired
	Cause  *ops.EventName  `json:"cause,omitempty"`  // of the event
}

func delivery(r *request) (any, error) {
	id, err := r.id()
	if err != nil {
		return nil, err
	}
	now, err := r.Store.Now(r.Context())
	if err != nil {
		return nil, err
	}
	details, err := ops.Delivery(r.Context(), r.Store, id, r.given.payload)
	if err != nil {
		return nil, err
	}
	d := &Delivery{At: now, DeliveryDetails: details}
	if event, err := ops.Event(r.Context(), r.Store, details.EventID, false); err == nil {
		d.Caused, d.Cause = event.Effects, event.Cause
	}
	return d, nil
}

// moment is an attempt, or what an operator did.
type moment struct {
	At      time.Time
	Attempt *store.Attempt
	Said    string // answer or error of the attempt
	Done    *ops.Done
}

// moments returns what happened to a delivery, oldest first.
func moments(d *Delivery) (all []moment) {
	for i := range d.Done { // before the attempts, because a retry and its attempt can have the same time
		all = append(all, moment{At: d.Done[i].At, Done: &d.Done[i]})
	}
	last := ""
	for i := range d.History {
		attempt := &d.History[i]
		said := ""
		switch text := cmp.Or(attempt.Error, attempt.Answer); text {
		case "":
		case last: // often all attempts fail with the same error
			said = ", with the same error"
		default:
			said = ": " + ops.Brief(text)
		}
		last = attempt.Error
		all = append(all, moment{At: attempt.EndedAt, Attempt: attempt, Said: said})
	}
	slices.SortStableFunc(all, func(a, b moment) int { return a.At.Compare(b.At) })
	return all
}

// long returns an error of which moments has only a part.
func long(text string) string {
	if brief := ops.Brief(text); strings.HasSuffix(brief, "…") {
		return text
	}
	return ""
}

func event(r *request) (any, error) {
	id, err := r.id()
	if err != nil {
		return nil, err
	}
	return ops.Event(r.Context(), r.Store, id, r.given.payload)
}

func (r *request) id() (int64, error) {
	id, err := parse.ID(r.PathValue("id"))
	if err != nil || id < 1 {
		return 0, fail(http.StatusNotFound, "%s is no id", r.PathValue("id"))
	}
	return id, nil
}

// Errors are the causes of failed attempts.
type Errors struct {
	At       time.Time   `json:"at"`
	Since    time.Time   `json:"since"`
	Receiver string      `json:"receiver,omitempty"` // if the errors are only those of one
	Errors   []ops.Cause `json:"errors"`
}

// errorSpan is a choice on the page.
type errorSpan struct {
	Name, Text string
	Length     time.Duration
}

var errorSpans = []errorSpan{
	{"Last hour", "1h", time.Hour}, {"Last day", "24h", 24 * time.Hour}, {"Last week", "7d", 7 * 24 * time.Hour},
}

func failures(r *request) (any, error) {
	now, err := r.Store.Now(r.Context())
	if err != nil {
		return nil, err
	}
	e := &Errors{At: now, Receiver: r.FormValue("receiver"), Errors: []ops.Cause{}}
	if e.Since, err = r.since(now, now.Add(-time.Hour)); err != nil {
		return nil, err
	}
	if err := r.checkLane(e.Receiver); err != nil {
		return nil, err
	}
	all, err := r.causes(e.Since)
	for _, one := range all {
		if e.Receiver == "" || e.Receiver == one.Receiver {
			e.Errors = append(e.Errors, one)
		}
	}
	if err == nil && len(e.Errors) == 0 && e.Receiver != "" { // List refuses a misspelled receiver
		_, _, err = ops.List(r.Context(), r.Store, store.Filter{Receiver: e.Receiver, Status: waybill.Failed, Limit: 1})
	}
	return e, err
}

func (r *request) causes(since time.Time) ([]ops.Cause, error) {
	if c, conceals := r.Store.(*concealed); conceals {
		return c.causes(r.Context(), since)
	}
	return ops.Errors(r.Context(), r.Store, since)
}
