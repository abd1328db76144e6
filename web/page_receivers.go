package web

import (
	"time"

	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
)

// successes is the page with the last success of each receiver, or of the quiet ones.
type successes struct {
	At        time.Time     `json:"at"`
	QuietFor  float64       `json:"quiet_for_seconds"` // 0 for all receivers
	Receivers []ops.Success `json:"receivers"`
}

func lastSuccesses(r *request) (_ any, err error) {
	var quietFor time.Duration
	if text := r.FormValue("quiet_for"); text != "" {
		if quietFor, err = parse.PositiveDuration(text); err != nil {
			return nil, refuse("quiet_for=%.100s: %w", text, err)
		}
	}
	s := &successes{QuietFor: quietFor.Seconds()}
	if s.Receivers, err = ops.LastSuccesses(r.Context(), r.Store, quietFor); err != nil {
		return nil, err
	}
	s.At, err = r.Store.Now(r.Context())
	return s, err
}

// limitList is the page with the limits of one receiver, or of all that have some.
type limitList struct {
	At       time.Time        `json:"at"`
	Receiver string           `json:"receiver,omitempty"` // if the limits are only those of one
	Limits   []ops.LimitState `json:"limits"`
}

func limits(r *request) (_ any, err error) {
	list := &limitList{Receiver: r.FormValue("receiver")}
	if list.Limits, err = ops.Limits(r.Context(), r.Store, list.Receiver); err != nil {
		return nil, err
	}
	list.At, err = r.Store.Now(r.Context())
	return list, err
}
