package web

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/planner"
	traffic "github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/sizing"
)

var sizingSection = section{
	title: "Sizing",
	pages: []view{
		{path: "/sizing", name: "sizing", answer: sharing(lanes)},
		{path: "/sizing/{lane}", name: "sizing_lane", answer: sharing(lane), accepts: planParameters()},
	},
}

// laneData compares how long messages of a lane wait in the queue with its queue lease.
type laneData struct {
	planner.Lane
	QueueLease float64         `json:"queue_lease_seconds"`
	Advice     *planner.Report `json:"advice"`            // null if Missing says why
	Missing    string          `json:"missing,omitempty"` // what the advice lacks
	Plan       *planData       `json:"plan,omitempty"`
}

// lanePage is a lane as the pages and the API show it.
type lanePage struct {
	*laneData
	AsynqQueue string    `json:"asynq_queue,omitempty"`
	Form       *scenario `json:"-"`
	Picture    *picture  `json:"-"`

	source planner.Source
	halts  []string // why deliveries aren't running, whatever the forecast says
}

// Name returns the name of the lane.
func (l *lanePage) Name() string { return l.laneData.Lane.Lane }

// Wait returns the wait in the queue that the picture compares with the lease.
func (l *lanePage) Wait() float64 { return max(l.OldestWait, l.WaitP99) }

// Measurements returns what is measured on the lane, as the command prints it.
func (l *lanePage) Measurements() []string {
	return planner.Measurements(&l.laneData.Lane, l.Plan.Advice)
}

// Warnings returns what the measurements say, and the answer for a scenario would hide. A replay already accounts for
// the lane's limits and its load.
func (l *lanePage) Warnings() (all []string) {
	all = slices.Clone(l.halts)
	averages := !l.Form.Replays
	if averages && l.Limits != "" {
		isInAnswer := func(line string) bool { return line == l.Plan.Advice.Doubt }
		all = append(all, slices.DeleteFunc(strings.Split(l.Limits, "\n"), isInAnswer)...)
	}
	if load, measured := l.Load, l.source.Question(); averages && planner.SlotTime(measured) > measured.Load.Run {
		all = append(all, fmt.Sprintf("During its backlog, this lane only kept about %.0f of its %s busy. "+
			"It may share its workers with other lanes, or be waiting for the database or the queue. "+
			"To match its measured throughput, forecasts from averages use a longer run time than the actual %s.",
			load.Drain*load.Run.Seconds(), words.Count(load.Workers, "slot", "slots"), planner.Short(load.Run.Seconds())))
	}
	switch {
	case averages && l.Load.Run == 0:
		all = append(all, "This lane hasn't finished enough runs to be measured, so the inputs below start with examples.")
	case l.Advice == nil:
	case l.Advice.Verdict != planner.LongEnough:
		all = append(all, "One of this lane's relays runs with --no-window. "+l.Advice.Sentence())
	case averages && l.Advice.Saturated:
		all = append(all, "Right now, new deliveries take more than 90% of this lane's measured throughput.")
	}
	return all
}

func lanes(r *request) (any, error) {
	running, err := ops.MeasureLanes(r.sharingBooks(), r.Store, r.Queue)
	if err != nil {
		return nil, err
	}
	var all []*lanePage
	for _, name := range slices.Sorted(maps.Keys(running)) {
		all = append(all, r.judge(name, running[name], time.Time{}, time.Time{}))
	}
	return all, nil
}

func lane(r *request) (any, error) {
	running, err := ops.Measure(r.sharingBooks(), r.Store, r.Queue, r.PathValue("lane"))
	if err != nil {
		return nil, err
	}
	since, badSince := r.since(running.Now, time.Time{})
	until, badUntil := r.until(running.Now)
	if err := cmp.Or(badSince, badUntil); err != nil {
		return nil, err
	}
	lane := r.judge(r.PathValue("lane"), running, since, until)
	r.shareTraffic(lane)
	if err := r.plan(lane, r.asksForReplay()); err != nil || r.api {
		return lane, err
	}
	lane.halts, err = console.HaltsOf(r.Context(), r.Store, lane.Name())
	lane.Picture = newPicture(lane)
	return lane, err
}

// judge returns a lane with the advice for its current load.
func (r *request) judge(name string, running ops.Measurement, since, until time.Time) *lanePage {
	source := planner.FromLane(r.Context(), r.Store, name, running, since, until)
	question := source.Question()
	report, err := planner.Answer(r.Context(), planner.Source{}, planner.Request{Question: question})
	lane := &laneData{Lane: *question.Live, QueueLease: running.Lease.Seconds(), Advice: report}
	switch {
	case err == nil:
		lane.Advice.Live = nil // the lane has the same values
	case errors.Is(err, sizing.ErrNoDrain), errors.Is(err, sizing.ErrFewSamples):
		lane.Missing = fmt.Sprintf("a measurement needs 30 runs, and this lane has finished %s",
			words.Count(lane.Runs, "run", "runs"))
	case errors.Is(err, planner.ErrIdle):
		lane.Missing = "the workers have always kept up, so their top speed is unknown until there is a backlog"
	default:
		lane.Missing = err.Error()
	}
	return &lanePage{laneData: lane, AsynqQueue: running.AsynqQueue, source: source}
}

// plan reads the form and answers it. Unless the URL names a period, a lane that can't be replayed gets the form for averages.
func (r *request) plan(l *lanePage, replays bool) error {
	measured := l.source.Question()
	l.Form = r.readScenario(measured, replays)
	hasPeriod := l.Form.Since+l.Form.Until != ""
	source, req := planner.Source{}, l.Form.averages(measured)
	if replays {
		source, req = l.source, l.Form.replay(measured)
	} else if hasPeriod {
		return refuse("since and until replay what happened, but the other parameters describe another load: remove one")
	}
	report, err := planner.Answer(r.Context(), source, req)
	switch tooFew := errors.Is(err, traffic.ErrTooFew); {
	case replays && !hasPeriod && (tooFew || errors.Is(err, planner.ErrIdle)):
		return r.plan(l, false)
	case !tooFew && errors.As(err, new(planner.HistoryError)):
		return err
	case errors.Is(err, sizing.ErrNoDrain):
		return refuse("enter the number of slots, or a deadline to calculate them for")
	case err != nil:
		return refuse("%w", err)
	}
	report.Live = nil // the lane has the same values
	l.Plan = &planData{Backlog: req.Load.Backlog, Workers: req.Load.Workers, Run: l.Form.values["run"], Advice: report}
	if l.Plan.Command = req.Command(); replays {
		l.Plan.Command = console.Advise(r.Context(), r.Store, l.replayCommand(req))
	}
	if replays && r.api && l.Advice != nil {
		return r.replayToday(l, req.Wait)
	}
	return nil
}
