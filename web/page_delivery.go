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
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/internal/text/secrets"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var (
	deliveryView = view{
		path: "/delivery/{id}", name: "delivery", answer: sharingPages(delivery), back: withoutParameters,
		accepts: []parameter{payloadParam.orEmpty()},
	}
	attemptView = view{
		method: http.MethodPost, path: "/delivery/{id}/attempt", name: "delivery", role: Operate, answer: attempt,
		accepts: []parameter{reasonParam.orEmpty(), earlyParam.once(), seenParam.once()},
	}
	eventView = view{
		path: "/event/{id}", name: "event", answer: sharingPages(event), accepts: []parameter{payloadParam.orEmpty()},
	}
)

// deliveryData is one delivery with all that happened to it.
type deliveryData struct {
	At time.Time `json:"at"`
	*ops.DeliveryDetails
	Caused []ops.EventName `json:"caused,omitempty"` // events that receivers of the same event fired
	Cause  *ops.EventName  `json:"cause,omitempty"`  // of the event
	// IdempotencyKey is the key that its receiver gets with every attempt. It is missing once the event is deleted.
	IdempotencyKey string `json:"idempotency_key,omitempty"`
	TraceID        string `json:"trace_id,omitempty"` // of the request that fired the event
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
	details, err := ops.Delivery(r.Context(), r.Store, id, payloadParam.of(r))
	if err != nil {
		return nil, err
	}
	d := &deliveryData{At: now, DeliveryDetails: details}
	if event, err := ops.Event(r.Context(), r.Store, details.EventID, false); err == nil {
		d.Caused, d.Cause, d.TraceID = event.Effects, event.Cause, traceID(event.Headers)
		if !details.Unplanned { // the key depends on the target, which isn't known yet
			run := waybill.Delivery{Event: &waybill.Event{UID: event.UID}, Receiver: details.Receiver, Target: details.Target}
			d.IdempotencyKey = run.IdempotencyKey()
		}
	} else if statusOf(err) != http.StatusNotFound {
		return nil, err
	}
	return d, nil
}

var seenParam = param("seen", parse.Time)

// Seen returns when the last attempt on the page has ended. "Retry now" sends it along, so that a double click or a reload
// gets the result of a later attempt instead of causing another.
func (d *deliveryData) Seen() time.Time {
	if len(d.History) == 0 {
		return time.Unix(1, 0)
	}
	return d.History[len(d.History)-1].EndedAt
}

// moment is an attempt, or what an operator did.
type moment struct {
	At      time.Time
	Attempt *store.Attempt
	Said    string // answer or error of the attempt
	Same    bool   // the attempt before had the same error and the same answer
	LeftOut int    // how many runs like this one came just before it
	Done    *ops.Done
}

// moments returns what happened to a delivery, oldest first.
func moments(d ops.DeliveryDetails) (all []moment) {
	for i := range d.Done { // before the attempts, because a retry and its attempt can have the same time
		all = append(all, moment{At: d.Done[i].At, Done: &d.Done[i]})
	}
	before := ""
	for attempt, leftOut := range phrase.ShownAttempts(d.History) {
		said := phrase.Said(attempt, "\n")
		same := attempt.Error != "" && said == before && !strings.Contains(said, secrets.Hidden)
		all = append(all, moment{At: attempt.EndedAt, Attempt: attempt, Said: said, Same: same, LeftOut: leftOut})
		before = said
	}
	slices.SortStableFunc(all, func(a, b moment) int { return a.At.Compare(b.At) })
	return all
}

func event(r *request) (any, error) {
	id, err := r.id()
	if err != nil {
		return nil, err
	}
	details, err := ops.Event(r.Context(), r.Store, id, payloadParam.of(r))
	if err != nil || r.api {
		return details, err
	}
	page := &eventPage{EventDetails: details}
	if page.At, err = r.Store.Now(r.Context()); err != nil {
		return nil, err
	}
	if len(details.Deliveries) == 0 {
		page.Suppressed, err = console.IsSuppressed(r.Context(), r.Store, id)
	}
	return page, err
}

type eventPage struct {
	*ops.EventDetails
	At         time.Time
	Suppressed bool // so a replay would skip it
}

func (r *request) id() (int64, error) {
	id, err := parse.ID(r.PathValue("id"))
	if err != nil || id < 1 {
		return 0, fail(http.StatusNotFound, "%s is not an id", r.PathValue("id"))
	}
	return id, nil
}

// attempt sends a delivery that is owed or has failed again, and waits for the answer.
func attempt(r *request) (any, error) {
	id, err := r.id()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), changeTimeout)
	defer cancel()
	action := ops.Action{By: r.User.Name, Reason: cmp.Or(r.FormValue("reason"), "retry now"), Early: earlyParam.of(r), Handled: true}
	var ended store.Attempt
	last, err := r.Store.History(ctx, store.HistoryFilter{Delivery: id, Limit: 1})
	if seen := seenParam.of(r); len(last) > 0 && !seen.IsZero() && last[0].EndedAt.After(seen) {
		ended = last[0]
	} else if err == nil {
		ended, err = ops.Attempt(ctx, r.Store, id, waybill.Failed, attemptTimeout, action)
	}
	done := notice{path: fmt.Sprint("delivery/", id), query: url.Values{}}
	if _, waits := errors.AsType[console.StillWaiting](err); waits && !r.api {
		done.text = "the retry has been recorded, but no attempt has ended within " + phrase.Span(attemptTimeout)
		return done, nil
	}
	if err != nil {
		return nil, err
	}
	if r.api {
		return ended, nil
	}
	switch ended.Outcome { // the page has the error, which mustn't be in an address that proxies log
	case "succeeded":
		done.text = "the attempt succeeded"
	case "retry", "failed":
		done.text = "the attempt failed"
	default:
		done.text = "the attempt was " + ended.Outcome // deferred or cancelled
	}
	return done, nil
}

const attemptTimeout = 30 * time.Second
