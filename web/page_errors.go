package web

import (
	"cmp"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var errorsSection = section{
	title: "Errors",
	pages: []view{{
		path: "/errors", name: "errors", answer: sharing(failures), back: withoutParameters,
		accepts: []parameter{textParam("since").orEmpty(), textParam("until").orEmpty(), receiverParam.orEmpty(), laneParam.orEmpty()},
	}},
}

// errorsData has the causes of failed attempts.
type errorsData struct {
	At       time.Time   `json:"at"`
	Since    time.Time   `json:"since"`
	Until    time.Time   `json:"until,omitzero"`
	Receiver string      `json:"receiver,omitempty"` // if the errors are only those of one
	Errors   []ops.Cause `json:"errors"`
	Note     string      `json:"note,omitempty"` // that deliveries have failed before Since
	Earlier  time.Time   `json:"-"`              // the beginning of a period that includes one of those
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
	e := &errorsData{At: now, Receiver: r.FormValue("receiver"), Errors: []ops.Cause{}}
	if e.Until, err = r.until(now); err != nil {
		return nil, err
	}
	if e.Since, err = r.since(now, cmp.Or(e.Until, now).Add(-time.Hour)); err != nil {
		return nil, err
	}
	if err := r.checkLane(e.Receiver); err != nil {
		return nil, err
	}
	if e.Note, e.Earlier, err = console.BeyondErrors(r.Context(), r.Config.Store, e.Receiver, e.Since); err != nil {
		return nil, err
	}
	all, err := r.causes(e.Since, e.Until)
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

func (r *request) causes(since, until time.Time) ([]ops.Cause, error) {
	if c, conceals := r.Store.(*concealed); conceals {
		all, err := ops.ErrorsBetween(r.Context(), c.Store, since, until)
		return c.causes(all), err
	}
	return ops.ErrorsBetween(r.Context(), r.Store, since, until)
}
