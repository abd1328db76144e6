package web

import (
	"cmp"
	"errors"
	"fmt"
	"html/template"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/advice"
	"github.com/waybill-go/waybill/internal/advice/plot"
	"github.com/waybill-go/waybill/internal/text/parse"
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

func planParameters() []parameter {
	all := []parameter{textParam("no_window").orEmpty()}
	for _, s := range sliders(advice.Question{}) {
		all = append(all, textParam(s.Name).orEmpty())
	}
	return all
}

// Lane compares how long messages of a lane wait in the queue with its queue lease.
type Lane struct {
	advice.Lane
	QueueLease float64        `json:"queue_lease_seconds"`
	Advice     *advice.Report `json:"advice"`            // null if Missing says why
	Missing    string         `json:"missing,omitempty"` // what the advice lacks
	Plan       *Plan          `json:"plan,omitempty"`
}

// lanePage is a Lane as the pages and the API show it.
type lanePage struct {
	*Lane
	AsynqQueue string `json:"asynq_queue,omitempty"`
}

// Name returns the name of the lane.
func (l *lanePage) Name() string { return l.Lane.Lane.Lane }

// Wait returns the wait in the queue that the picture compares with the lease.
func (l *lanePage) Wait() float64 { return max(l.OldestWait, l.WaitP99) }

func lanes(r *request) (any, error) {
	o, err := r.concealedOverview(r.Context())
	if err != nil {
		return nil, err
	}
	var all []*lanePage
	for _, known := range o.Lanes {
		if known.QueueLease == 0 || (isUnused(known) && len(o.Lanes) > 1) { // the only lane leads to the planner
			continue
		}
		lane, _, err := r.measure(known.Name)
		if err != nil {
			return nil, err
		}
		all = append(all, lane)
	}
	return all, nil
}

func lane(r *request) (any, error) {
	lane, measured, err := r.measure(r.PathValue("lane"))
	if err != nil {
		return nil, err
	}
	lane.Plan, err = r.plan(lane.Lane, measured)
	return lane, err
}

// measure does what the command size --live does. It also returns the measured question.
func (r *request) measure(name string) (page *lanePage, question advice.Question, err error) {
	running, err := ops.Measure(r.Context(), r.Store, r.Queue, name)
	if err != nil {
		return nil, question, err
	}
	question = advice.Measured(name, running, r.Store.Info().Registry)
	report, err := advice.New(question)
	lane := &Lane{Lane: *question.Live, QueueLease: running.Lease.Seconds(), Advice: report}
	switch {
	case err == nil:
		lane.Advice.Live = nil // the lane has the same values
	case errors.Is(err, sizing.ErrNoDrain), errors.Is(err, sizing.ErrFewSamples):
		lane.Missing = fmt.Sprintf("%s of this lane have ended, and a measurement needs 30",
			words.Count(lane.Runs, "run", "runs"))
	case errors.Is(err, advice.ErrIdle):
		lane.Missing = "workers have kept up, so their rate is unknown until rows wait"
	default:
		lane.Missing = err.Error()
	}
	return &lanePage{Lane: lane, AsynqQueue: running.AsynqQueue}, question, nil
}

// Share returns a time as a share of the picture that compares the waits with the lease.
func (l *Lane) Share(seconds float64) string {
	return fmt.Sprintf("%.1f", 100*seconds/max(l.QueueLease, l.WaitP99, l.OldestWait))
}

// Plan has the advice for a load that a user chooses.
type Plan struct {
	Backlog int            `json:"backlog"`
	Workers int            `json:"workers"`
	Run     float64        `json:"run_seconds"`
	Advice  *advice.Report `json:"advice"`
	Command string         `json:"command"` // that gives the same advice
	Burst   *Burst         `json:"burst"`
	Sliders []slider       `json:"-"`
	Leases  template.HTML  `json:"-"` // a chart; empty if relays have a window
}

// slider is an input of the form.
type slider struct {
	Name, Label, Unit string
	Value, Max, Step  float64
	Optional          bool    // it can be 0
	typical           float64 // gives the range if the value is 0
}

// Values for lanes without measurements.
const (
	typicalBacklog = 10_000
	typicalWorkers = 20
	typicalRun     = 1.0
	typicalWithin  = 1800
)

// smallBacklog is the number of deliveries below which a backlog is too small to plan for.
const smallBacklog = 100

// sliders returns the inputs with the measured values.
func sliders(measured advice.Question) []slider {
	workers := float64(cmp.Or(measured.Load.Workers, typicalWorkers))
	run := cmp.Or(roundTo(measured.Load.Run.Seconds(), 2), typicalRun)
	backlog, receivers := float64(typicalBacklog), float64(measured.Receivers)
	if rows := measured.Load.Backlog; rows >= smallBacklog {
		backlog = min(float64(rows), workers/run*(24*time.Hour).Seconds()) // the model refuses very long waits
	}
	return []slider{
		{Name: "backlog", Label: "Backlog", Unit: "rows", Value: roundTo(backlog, 2), Max: 1e6, Step: 1, Optional: true},
		{Name: "workers", Label: "Slots", Unit: "0 calculates them", Value: workers, Max: 1e4, Step: 1, Optional: true},
		{Name: "run", Label: "Average run", Unit: "s", Value: run, Max: 3600, Step: 0.001},
		{Name: "within", Label: "Must end within", Unit: "s", Value: typicalWithin, Max: 1e7, Step: 0.001, Optional: true},
		{
			Name: "arrivals", Label: "Arrivals", Unit: "per second", Value: roundTo(measured.Load.Arrivals, 3),
			Max: 1e5, Step: 0.001, Optional: true, typical: 20,
		},
		{
			Name: "rate_limit", Label: "Rate limit", Unit: "per second", Value: roundTo(measured.Load.RateLimit, 4),
			Max: 1e5, Step: 0.001, Optional: true, typical: 20,
		},
		{Name: "outage", Label: "Outage", Unit: "s", Max: 1e6, Step: 0.001, Optional: true, typical: 2000},
		{
			Name: "p50", Label: "Most runs, instead of the average", Unit: "s",
			Max: 3600, Step: 0.001, Optional: true, typical: run,
		},
		{Name: "p99", Label: "One run in 100", Unit: "s", Max: 86400, Step: 0.001, Optional: true, typical: 10 * run},
		{Name: "receiver_count", Label: "Receivers", Unit: "per worker", Value: receivers, Max: 1e4, Step: 1},
		{Name: "processes", Label: "Workers", Unit: "processes", Value: float64(measured.Processes), Max: 1e4, Step: 1},
	}
}

// plan answers the question of the form.
func (r *request) plan(lane *Lane, measured advice.Question) (_ *Plan, err error) {
	p, given, noWindow := &Plan{Sliders: sliders(measured)}, map[string]float64{}, lane.NoWindow
	for i := range p.Sliders {
		if err := p.Sliders[i].read(r); err != nil {
			return nil, err
		}
		given[p.Sliders[i].Name] = p.Sliders[i].Value
	}
	if text := r.FormValue("no_window"); text != "" {
		if noWindow, err = parse.Bool(text); err != nil {
			return nil, refuse("no_window=%.60s: %w", text, err)
		}
	}
	seconds := func(name string) time.Duration { return time.Duration(math.Round(given[name] * 1e9)) }
	p.Backlog, p.Workers, p.Run = int(given["backlog"]), int(given["workers"]), given["run"]
	q := advice.Question{Load: sizing.NewLoad(p.Backlog), NoWindow: noWindow}
	q.Within, q.Outage, q.P50, q.P99 = seconds("within"), seconds("outage"), seconds("p50"), seconds("p99")
	q.Load.Workers, q.Load.Run, q.Load.Lease = p.Workers, seconds("run"), measured.Load.Lease
	q.Load.Arrivals, q.Load.RateLimit = given["arrivals"], given["rate_limit"]
	q.Receivers, q.Processes = int(given["receiver_count"]), int(given["processes"])
	if p.Advice, err = advice.New(q); errors.Is(err, sizing.ErrNoDrain) {
		return nil, refuse("give the slots, or the time within which the backlog must end")
	} else if err != nil {
		return nil, refuse("%w", err)
	}
	p.Command = q.Command()
	if noWindow {
		const points = 100
		chart, err := p.Advice.Chart(points)
		if err != nil {
			return nil, refuse("%w", err)
		}
		p.Leases = inline(chart)
	}
	p.Burst, err = simulate(p.Advice.Load)
	return p, err
}

// Text returns the value as browsers write it.
func (s slider) Text() string { return strconv.FormatFloat(s.Value, 'f', -1, 64) }

// read reads the value from the form. The slider ends at about five times the first value.
func (s *slider) read(r *request) error {
	least, most := s.Step, s.Max
	if s.Optional {
		least = 0
	}
	s.Value = math.Min(most, math.Max(least, s.Value))
	s.Max = math.Min(most, plot.Limit(5*cmp.Or(s.Value, s.typical), 5))
	s.Step = math.Max(s.Step, s.Max/200)
	text := r.FormValue(s.Name)
	if text == "" {
		return nil
	}
	value, err := s.parse(text)
	if err != nil {
		return fail(http.StatusBadRequest, "%s=%.60s: %w", s.Name, text, err)
	}
	if value < least || value > most {
		return fail(http.StatusBadRequest, "%s=%s is out of range: use %v to %.0f", s.Name, text, least, most)
	}
	s.Value = value
	s.Max = math.Max(s.Max, value)
	return nil
}

func (s *slider) parse(text string) (float64, error) {
	switch s.Unit {
	case "s":
		length, err := parse.Seconds(text)
		return length.Seconds(), err
	case "per second":
		return parse.Rate(text)
	}
	return parse.Float(text) // a step of the slider can be a fraction
}

// roundTo rounds to a number of significant digits.
func roundTo(value float64, digits int) float64 {
	value, _ = strconv.ParseFloat(strconv.FormatFloat(value, 'g', digits, 64), 64)
	return value
}

// inline draws a chart for a page. Its colours are attributes, which charts.css replaces.
func inline(chart plot.Chart) template.HTML {
	chart.Width = 440 // so that its text can be read on a phone
	_, svg, _ := strings.Cut(chart.SVG(), "?>")
	return template.HTML(svg) // package plot escapes all texts
}
