package web

import (
	"cmp"
	"html/template"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/advice"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/plot"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/sizing"
)

// Plan has the advice for a backlog that a user chooses.
type Plan struct {
	Backlog int            `json:"backlog"`
	Workers int            `json:"workers"`
	Run     float64        `json:"run_seconds"`
	Advice  *advice.Report `json:"advice"`
	Command string         `json:"command"` // that gives the same advice
	Burst   *Burst         `json:"burst"`
	Sliders []slider       `json:"-"`
	Leases  template.HTML  `json:"-"` // a chart
}

// slider is an input of the form.
type slider struct {
	Name, Label, Unit string
	Value, Max, Step  float64
}

// Values for lanes without measurements.
const (
	typicalBacklog = 10_000
	typicalWorkers = 20
	typicalRun     = 1.0
)

// plan reads the sliders. They begin with the measured values.
func (r *request) plan(lane *Lane, slots int) (*Plan, error) {
	backlog := max(typicalBacklog, float64(lane.Queued))
	workers := float64(cmp.Or(slots, lane.Load.Workers, typicalWorkers))
	run := cmp.Or(lane.Load.Run.Seconds(), typicalRun)
	p := &Plan{Sliders: []slider{
		{Name: "backlog", Label: "Backlog", Unit: "rows", Value: backlog, Max: 1e6, Step: 1},
		{Name: "workers", Label: "Workers", Unit: "runs at the same time", Value: workers, Max: 1e4, Step: 1},
		{Name: "run", Label: "Run time", Unit: "s on average", Value: run, Max: 3600, Step: 0.001},
	}}
	for i := range p.Sliders {
		if err := p.Sliders[i].read(r); err != nil {
			return nil, err
		}
	}
	p.Backlog, p.Workers, p.Run = int(p.Sliders[0].Value), int(p.Sliders[1].Value), p.Sliders[2].Value
	load := sizing.NewLoad(p.Backlog)
	load.Workers = p.Workers
	load.Run = time.Duration(p.Run * float64(time.Second))
	load.Lease = time.Duration(lane.QueueLease * float64(time.Second))
	p.Command = command.Size(p.Backlog, p.Workers, load.Run, advice.Span(lane.QueueLease))
	var err error
	if p.Advice, err = advice.New(load, nil); err != nil {
		return nil, fail(http.StatusBadRequest, "%w", err)
	}
	const points = 100
	chart, err := p.Advice.Chart(points)
	if err != nil {
		return nil, err
	}
	p.Leases = inline(chart)
	p.Burst, err = simulate(load)
	return p, err
}

// Text returns the value as browsers write it.
func (s slider) Text() string { return strconv.FormatFloat(s.Value, 'f', -1, 64) }

// read reads the value from the form. The slider ends at about five times the first value.
func (s *slider) read(r *request) error {
	least, most := s.Step, s.Max
	s.Value = math.Min(most, math.Max(least, roundTo(s.Value, 2)))
	s.Max = math.Min(most, plot.Limit(5*s.Value, 5))
	s.Step = math.Max(least, s.Max/200)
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
	if s.Name != "run" {
		return parse.Float(text) // a step of the slider can be a fraction
	}
	run, err := parse.Seconds(text)
	return run.Seconds(), err
}

// roundTo rounds to a number of significant digits.
func roundTo(value float64, digits int) float64 {
	value, _ = strconv.ParseFloat(strconv.FormatFloat(value, 'g', digits, 64), 64)
	return value
}

// rounded writes a rate with three significant digits, or all before the decimal point.
func rounded(value float64) string {
	if value < 100 {
		value = roundTo(value, 3)
	}
	return plot.Number(value)
}

// inline draws a chart for a page. Its colours are attributes, which style.css replaces.
func inline(chart plot.Chart) template.HTML {
	chart.Width = 440 // so that its text can be read on a phone
	_, svg, _ := strings.Cut(chart.SVG(), "?>")
	return template.HTML(svg) // package plot escapes all texts
}
