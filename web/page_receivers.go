package web

import (
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var receiversSection = section{
	title: "Receivers", pages: []view{receiversView, receiverView, subscriptionsView}, actions: receiversActions,
}

var receiversView = view{
	path: "/receivers", name: "receivers", answer: lastSuccesses, accepts: []parameter{quietForParam.orEmpty()},
}

var quietForParam = param("quiet_for", parse.PositiveDuration)

// successes is the page with the backlog and the last success of each receiver, or of the quiet ones.
type successes struct {
	At        time.Time     `json:"at"`
	QuietFor  float64       `json:"quiet_for_seconds"` // 0 for all receivers
	Receivers []receiverRow `json:"receivers"`
}

// receiverRow has the figures of the overview.
type receiverRow struct {
	ops.Success
	totals
	Pauses []store.Pause `json:"pauses,omitempty"` // its own, and that of its lane
	State  *ops.Receiver `json:"-"`
}

func lastSuccesses(r *request) (any, error) {
	o, err := r.currentOverview()
	if err != nil {
		return nil, err
	}
	return sharing(func(r *request) (any, error) { return r.readSuccesses(o.whole, quietForParam.of(r)) })(r)
}

func (r *request) readSuccesses(report *ops.Report, quietFor time.Duration) (*successes, error) {
	found, err := ops.LastSuccesses(r.Context(), r.Store, quietFor)
	rows := map[string]receiverRow{}
	for _, success := range found {
		rows[success.Receiver] = receiverRow{Success: success, State: &ops.Receiver{}}
	}
	for _, receiver := range report.Receivers {
		// A receiver that no process declares has a row too, because it can have a backlog.
		if row, listed := rows[receiver.Key]; listed || quietFor == 0 {
			row.Receiver, row.Lane, row.State = receiver.Key, receiver.Lane, receiver
			row.totals, row.Pauses = totalsOf(receiver), pausesOf(report, receiver)
			rows[receiver.Key] = row
		}
	}
	s := &successes{At: report.At, QuietFor: quietFor.Seconds(), Receivers: []receiverRow{}}
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		s.Receivers = append(s.Receivers, rows[key])
	}
	return s, err
}
