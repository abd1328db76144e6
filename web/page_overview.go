package web

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var overviewSection = section{
	title:   "Overview",
	pages:   []view{{path: "/{$}", name: "overview", answer: overview, accepts: []parameter{textParam("range").orEmpty()}}},
	actions: overviewActions,
}

// overviewData is the first page: what is wrong, how fast work flows, and where it waits. All its counts of
// deliveries come from one report, so that they agree.
type overviewData struct {
	*ops.Report
	More  int                         `json:"receivers_left_out"`
	Hours map[string][]console.Minute `json:"last_hour"` // by receiver
	Slots *ops.Slots                  `json:"slots"`

	whole *ops.Report // with all receivers
}

// overviewPage adds what only the page needs. Other pages read the data without it.
type overviewPage struct {
	*overviewData
	Installation installation `json:"installation"`
	Totals       totals       `json:"totals"`
	Chart        *chart       `json:"chart"`
	Stages       []laneStages `json:"stages"` // in the order of the lanes
}

// totals are the sums of receivers.
type totals struct {
	InPerMinute   *float64 `json:"in_per_minute"` // null until relays have counted the deliveries twice
	DonePerMinute float64  `json:"done_per_minute"`
	Waiting       int64    `json:"waiting"`
	Scheduled     int64    `json:"scheduled"`
	Running       int64    `json:"running"`
	LostRuns      int64    `json:"-"` // of those that run
	Retrying      int64    `json:"retrying"`
	Failed        int64    `json:"failed"`
	Estimated     bool     `json:"-"`
}

func totalsOf(receivers ...*ops.Receiver) (sum totals) {
	for _, receiver := range receivers {
		if receiver.InPerMinute != nil {
			sum.InPerMinute = cmp.Or(sum.InPerMinute, new(0.0))
			*sum.InPerMinute += *receiver.InPerMinute
		}
		sum.DonePerMinute += receiver.DonePerMinute
		sum.Waiting += receiver.Waiting
		sum.Scheduled += receiver.Scheduled
		sum.Running += receiver.Running
		sum.LostRuns += receiver.LostRuns
		sum.Retrying += receiver.Retrying
		sum.Failed += receiver.Failed
		sum.Estimated = sum.Estimated || receiver.Estimated
	}
	return sum
}

// laneStages is the picture of a lane.
type laneStages struct {
	console.Stages
	State *ops.Lane `json:"-"`
}

// Wait returns the wait in the queue that the picture compares with the lease.
func (l laneStages) Wait() float64 { return max(l.OldestWait, l.Times.Queue.P99) }

// gauge compares a wait in the queue with the queue lease. part_history.html draws it.
type gauge struct{ Tone, Wait, Lease string }

func newGauge(wait, lease float64) gauge {
	width := max(wait, lease, 0.001)
	g := gauge{Tone: "good", Wait: percent(wait / width), Lease: percent(lease / width)}
	switch {
	case wait > lease:
		g.Tone = "bad"
	case wait > lease/2:
		g.Tone = "warn"
	}
	return g
}

// SubjectOf returns the name of what a pause stops.
func (o *overviewPage) SubjectOf(pause store.Pause) string {
	if pause.Receiver != "" {
		return stored.ShownName(pause.Receiver)
	}
	return title(cmp.Or(o.QueueOf(pause.Lane), "lane "+pause.Lane))
}

// QueueOf returns the name under which the users of an Asynq Outbox know a lane, or "" for any other lane.
func (o *overviewData) QueueOf(lane string) string {
	for _, known := range o.Lanes {
		if known.Name == lane && known.AsynqQueue != "" {
			return "queue " + known.AsynqQueue
		}
	}
	return ""
}

// HasPauses reports whether a lane, a receiver or a key is paused.
func (o *overviewPage) HasPauses() bool {
	hasPausedKeys := func(r *ops.Receiver) bool { return r.Waits != nil && len(r.Waits.PausedKeys) > 0 }
	return len(o.Pauses) > 0 || slices.ContainsFunc(o.Receivers, hasPausedKeys)
}

// WithoutLane returns the number of owed deliveries that are in no picture of a lane.
func (o *overviewPage) WithoutLane() int64 {
	owed := o.Owed
	for _, lane := range o.Lanes {
		owed -= lane.Owed
	}
	return owed
}

// shownReceivers limits the page. Receivers with most to do come first if there are more.
const shownReceivers = 500

func overview(r *request) (any, error) {
	shown, err := r.chartRange()
	if err != nil {
		return nil, err
	}
	current, err := r.currentOverview()
	if err != nil {
		return nil, err
	}
	return r.shared.get(r.Context(), question{address: shown.Name, payloads: r.User.Payloads}, func() (any, error) {
		return r.withPictures(current, shown)
	})
}

func (r *request) withPictures(o *overviewData, shown chartRange) (*overviewPage, error) {
	stages, err := console.Of(o.whole).LaneStages(r.Context(), r.dashboard.Store)
	if err != nil {
		return nil, err
	}
	p := &overviewPage{
		overviewData: o, Installation: r.installation, Totals: totalsOf(o.whole.Receivers...), Stages: []laneStages{},
	}
	for i, lane := range o.Lanes {
		if !isUnused(lane) {
			p.Stages = append(p.Stages, laneStages{stages[i], lane})
		}
	}
	p.Chart = r.readChart(o.whole, "", shown)
	return p, nil
}

// isUnused reports whether a lane has nothing to show, as the lane default of a program with only an Outbox.
func isUnused(lane *ops.Lane) bool {
	return len(lane.Receivers)+lane.Relays+lane.Workers == 0 && lane.Pause == nil
}

// currentOverview returns the overview as the user may see it, without pictures.
func (r *request) currentOverview() (*overviewData, error) {
	data, err := r.shared.get(r.Context(), question{payloads: r.User.Payloads}, func() (any, error) {
		return r.readOverview(r.Context(), r.Store)
	})
	if err != nil {
		return nil, failure{http.StatusServiceUnavailable, err}
	}
	return data.(*overviewData), nil
}

func (d *dashboard) readOverview(ctx context.Context, st store.Store) (*overviewData, error) {
	report, err := ops.Status(ctx, st, d.Queue)
	if err != nil {
		return nil, err
	}
	slots, err := report.Running(ctx)
	if err != nil {
		return nil, err
	}
	d.rememberNouns(report)
	o := &overviewData{Report: new(*report), Slots: slots, Hours: map[string][]console.Minute{}, whole: report}
	if all := slices.Clone(report.Receivers); len(all) > shownReceivers {
		slices.SortStableFunc(all, func(a, b *ops.Receiver) int { return cmp.Compare(b.Owed+b.Failed, a.Owed+a.Failed) })
		o.More = len(all) - shownReceivers
		o.Receivers = all[:shownReceivers]
	}
	for _, receiver := range o.Receivers {
		o.Hours[receiver.Key] = console.Of(report).LastHour(receiver)
	}
	return o, nil
}

// Buttons returns those of a problem.
func (o *overviewData) Buttons(problem ops.Problem) []command.Button {
	return console.Of(o.whole).Buttons(problem)
}

// remedies returns the buttons of a problem that a role may use.
func remedies(buttons []command.Button, role Role) []command.Button {
	return slices.DeleteFunc(slices.Clone(buttons), func(b command.Button) bool { return role < Operate && isPreview(b.Path) })
}
