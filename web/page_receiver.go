package web

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var receiverView = view{
	path: "/receiver", name: "receiver", answer: receiver,
	accepts: []parameter{textParam("name").once(), textParam("range").orEmpty()},
	back:    func(r *request) url.Values { return url.Values{"name": {r.FormValue("receiver")}} },
}

// receiverPage is the page of one receiver. Its name is a parameter, because a path cannot have every name.
type receiverPage struct {
	At time.Time `json:"at"`
	*console.ReceiverDetails
	Problems  []ops.Problem `json:"problems"`
	Chart     *chart        `json:"chart"`
	RunTimes  *timesChart   `json:"run_times"`
	Errors    []ops.Cause   `json:"errors"`               // the 5 most frequent ones in the range of the chart
	OnFailure string        `json:"on_failure,omitempty"` // its failure event, if the dashboard's program declares one
	Totals    totals        `json:"-"`
	Pauses    []store.Pause `json:"-"` // its own, and that of its lane

	failedAttempts int64 // with all errors
	report         *ops.Report
}

// Buttons returns those of a problem.
func (p *receiverPage) Buttons(problem ops.Problem) []command.Button {
	return console.Of(p.report).Buttons(problem)
}

// ShareOf returns which part of the failed attempts had an error. The page shows no count of them, because the
// chart has one from another table, which is up to 10 seconds behind.
func (p *receiverPage) ShareOf(cause ops.Cause) string {
	return fmt.Sprintf("%.0f%%", max(1, 100*float64(cause.Attempts)/float64(p.failedAttempts)))
}

const shownErrors = 5

func receiver(r *request) (any, error) {
	shown, err := r.chartRange()
	if err != nil {
		return nil, err
	}
	if r.FormValue("name") == "" {
		return nil, refuse("name is missing: add the name of a receiver")
	}
	o, err := r.currentOverview()
	if err != nil {
		return nil, err
	}
	page, err := sharing(func(r *request) (any, error) { return r.readReceiver(o.whole, shown) })(r)
	if statusOf(err) == http.StatusNotFound && !r.api { // lists also link to removed receivers, which no report has
		return r.searchInstead(toReceiver(r.FormValue("name")))
	}
	return page, err
}

func (r *request) readReceiver(report *ops.Report, shown chartRange) (*receiverPage, error) {
	details, err := console.Of(report).Details(r.Context(), r.dashboard.Store, r.FormValue("name"))
	if err != nil {
		return nil, err
	}
	p := &receiverPage{
		At: report.At, ReceiverDetails: details, Totals: totalsOf(details.Receiver),
		Problems: []ops.Problem{}, Errors: []ops.Cause{}, report: report,
	}
	if declared := r.dashboard.Store.Info().Registry.Receiver(p.Key); declared != nil {
		p.OnFailure = declared.OnFailure
	} else if recorded := console.Of(report).Recorded(p.Key); recorded != nil {
		p.OnFailure = recorded.OnFailure
	}
	for _, problem := range report.Problems {
		ofItsLane := problem.Receiver == "" && problem.Lane != "" && problem.Lane == p.Lane
		if problem.Receiver == p.Key || ofItsLane {
			p.Problems = append(p.Problems, problem)
		}
	}
	p.Pauses = pausesOf(report, details.Receiver)
	causes, err := r.causes(report.At.Add(-shown.span), time.Time{})
	if err != nil {
		return nil, err
	}
	causes = slices.DeleteFunc(causes, func(cause ops.Cause) bool { return cause.Receiver != p.Key })
	for _, cause := range causes {
		p.failedAttempts += cause.Attempts
	}
	p.Errors = append(p.Errors, causes[:min(len(causes), shownErrors)]...)
	p.Chart = r.readChart(report, p.Key, shown)
	p.RunTimes = r.readTimesChart(report, p.Key, shown)
	return p, nil
}

// pausesOf returns the pause of a receiver, and that of its lane.
func pausesOf(report *ops.Report, receiver *ops.Receiver) (all []store.Pause) {
	for _, pause := range report.Pauses {
		ofItsLane := pause.Receiver == "" && pause.Lane == receiver.Lane
		if pause.Receiver == receiver.Key || ofItsLane {
			all = append(all, pause)
		}
	}
	return all
}
