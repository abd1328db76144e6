package web

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/planner/plot"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/sizing"
)

// planData has the advice for a load that a user chooses.
type planData struct {
	Backlog int             `json:"backlog"`
	Workers int             `json:"workers"`
	Run     float64         `json:"run_seconds"`
	Advice  *planner.Report `json:"advice"`
	Command string          `json:"command"` // that gives the same advice
	Sliders []slider        `json:"-"`
}

// scenario is the load that the URL of a lane's page describes. A preset supplies whatever the URL leaves out.
type scenario struct {
	Question     string // the name of the preset
	Replays      bool   // the answer comes from the lane's recorded traffic
	Since, Until string // the period of that, as it was typed
	NoWindow     bool
	Unfolded     bool // an input that is usually folded away has been changed

	SinceMistake string // why Since can't be read
	Refusal      string // why there is no answer

	inputs []slider
}

// preset is one of the usual questions.
type preset struct{ Name, Title string }

var presets = []preset{
	{"today", "Today's load"}, {"growth", "Growth"}, {"steady", "Steady"}, {"burst", "Burst"}, {"outage", "Outage"},
}

var (
	noWindowParam = param("no_window", parse.Bool)
	questionParam = param("question", func(text string) (string, error) {
		if !slices.ContainsFunc(presets, func(p preset) bool { return p.Name == text }) {
			return "", errors.New("use today, growth, steady, burst or outage")
		}
		return text, nil
	})
)

func planParameters() []parameter {
	all := []parameter{noWindowParam.orEmpty(), questionParam.orEmpty(), textParam("since").orEmpty(), textParam("until").orEmpty()}
	for _, s := range sliders {
		all = append(all, textParam(s.Name).orEmpty())
	}
	return all
}

// slider is an input of the form.
type slider struct {
	Name, Label, Unit string
	Value, Max, Step  float64
	Optional          bool    // it can be 0
	typical           float64 // gives the range if the value is 0
	folded            bool
	given             bool   // the URL has a value for it
	typed             string // that value
	err               error  // why it can't be used
}

// The units that an input can also be written in, as in 30m or 100/min.
const (
	inSeconds = "s"
	perSecond = "per second"
)

// sliders have the largest values and the smallest steps. The first ones describe the load, and the rest are details.
var sliders = []slider{
	{Name: "workers", Label: "Slots", Unit: "of all workers", Max: 1e4, Step: 1, Optional: true},
	{Name: "wait", Label: "Acceptable p99 wait", Unit: inSeconds, Max: 1e6, Step: 0.001, Optional: true, typical: 15},
	{Name: "backlog", Label: "Backlog", Unit: "deliveries", Max: 1e6, Step: 1, Optional: true, typical: typicalBacklog},
	{Name: "outage", Label: "Outage", Unit: inSeconds, Max: 1e6, Step: 0.001, Optional: true, typical: 3600},
	{Name: "growth", Label: "Growth", Unit: "× today", Max: 1000, Step: 0.01},
	{Name: "within", Label: "Deadline", Unit: inSeconds, Max: 1e7, Step: 0.001, Optional: true, typical: typicalWithin},
	{Name: "arrivals", Label: "Arrivals", Unit: perSecond, Max: 1e5, Step: 0.001, Optional: true, typical: 20},
	{Name: "run", Label: "Average run time", Unit: inSeconds, Max: 3600, Step: 0.001},
	{Name: "rate_limit", Label: "Rate limit", Unit: perSecond, Max: 1e5, Step: 0.001, Optional: true, typical: 20},

	{Name: "cv", Label: "Run time variation", Unit: "CV", Max: 100, Step: 0.01, Optional: true, typical: 1},
	{Name: "p50", Label: "Median run time", Unit: inSeconds, Max: 3600, Step: 0.001, Optional: true, typical: 1},
	{Name: "p99", Label: "p99 run time", Unit: inSeconds, Max: 86400, Step: 0.001, Optional: true, typical: 10},
	{Name: "receiver_count", Label: "Receivers", Unit: "per worker", Max: 1e4, Step: 1},
	{Name: "processes", Label: "Worker processes", Max: 1e4, Step: 1, Optional: true, typical: 5},
}

// inFields rewords the planner's hints, which name the command's flags, for the fields of the form.
var inFields = strings.NewReplacer(
	"Pass --since", "Set Since to",
	"with --since and --until", "under Since and Until",
	"with --since", "under Since",
	"pass --wait", "set Acceptable p99 wait",
	"--cv, or --p99", "Run time variation, or a p99 run time",
	"pass a lower", "enter a lower",
	"--cv", "Run time variation",
	"with --arrivals and --run", "under Steady, with your own Arrivals and Average run time",
	"with --live or --arrivals-from", "under Today's load",
	"with --arrivals-from", "from that file with the command bridge size",
	"pass --lane with", "choose",
	", or pass its --receivers file", "",
).Replace

// Values for lanes without measurements.
const (
	typicalBacklog = 10_000
	typicalWorkers = 20
	typicalRun     = 1.0
	typicalWithin  = 1800
)

const (
	smallBacklog = 100 // deliveries; a burst is larger
	briefBacklog = 10  // seconds of work, which a healthy lane often has waiting
)

// startValues returns the values of a preset for a lane, by the names of the sliders.
func startValues(question string, measured planner.Question) map[string]float64 {
	load := measured.Load
	workers, run := float64(cmp.Or(load.Workers, typicalWorkers)), cmp.Or(roundTo(load.Run.Seconds(), 2), typicalRun)
	backlog := roundTo(min(float64(load.Backlog), workers/run*24*3600), 2) // the model refuses very long waits
	values := map[string]float64{
		"workers": workers, "run": run, "cv": math.Round(100*load.CV) / 100, "growth": 1,
		"arrivals": roundTo(load.Arrivals, 3), "rate_limit": roundTo(load.RateLimit, 4),
		"receiver_count": float64(measured.Receivers),
	}
	someArrivals := cmp.Or(values["arrivals"], roundTo(workers/run/2, 2)) // or else the question would be pointless
	switch question {
	case "steady":
		values["arrivals"] = someArrivals
	case "today":
		if backlog*run/workers > briefBacklog {
			values["backlog"], values["within"] = backlog, typicalWithin
		}
	case "outage":
		values["outage"], values["within"], values["arrivals"] = 3600, typicalWithin, someArrivals
	case "growth":
		values["growth"], values["arrivals"] = 3, someArrivals
	default:
		values["backlog"], values["within"] = backlog, typicalWithin
		if load.Backlog < smallBacklog {
			values["backlog"] = typicalBacklog
		}
	}
	return values
}

// readScenario reads the URL. Without a question, its parameters describe a burst, as they did before there were
// presets. Only a visitor who asks nothing at all sees today's load, provided that there is any.
func (r *request) readScenario(measured planner.Question, replays bool) *scenario {
	measured.Load.Run = planner.SlotTime(measured)
	s := &scenario{Question: questionParam.of(r), NoWindow: measured.Live.NoWindow, inputs: slices.Clone(sliders)}
	if r.given[noWindowParam.name] != nil {
		s.NoWindow = noWindowParam.of(r)
	}
	today := startValues("today", measured)
	asksAboutWait := r.FormValue("wait") != "" && r.FormValue("backlog") == ""
	if s.Replays, s.Since, s.Until = replays, r.FormValue("since"), r.FormValue("until"); replays || asksAboutWait {
		s.Question = cmp.Or(s.Question, "today")
	} else if !r.api && len(r.given) == 0 && measured.Load.Run > 0 && today["arrivals"]+today["backlog"] > 0 {
		s.Question = "today"
	} else if s.Question == "" {
		s.Question, measured.Load.CV = "burst", 1
	}
	start := startValues(s.Question, measured)
	if replays {
		start["wait"], start["workers"] = planner.DefaultWait.Seconds(), float64(measured.Running)
	}
	s.Unfolded = s.NoWindow != measured.Live.NoWindow
	for i := range s.inputs {
		in := &s.inputs[i]
		first := in.read(r, start[in.Name])
		switch in.Name {
		case "workers", "arrivals", "run":
		case "backlog", "outage", "within", "rate_limit":
			in.folded = first == 0 && in.Value == 0
		case "wait":
			in.folded = !replays && s.Question != "steady" && in.Value == 0
		case "growth":
			in.folded = !replays && first == 1 && in.Value == 1
		default:
			in.folded = true
			s.Unfolded = s.Unfolded || in.Value != first
		}
		in.folded = in.folded && in.err == nil
	}
	return s
}

// check refuses the first value that can't be used.
func (s *scenario) check() error {
	for _, in := range s.inputs {
		if in.err != nil {
			return refuse("%s=%.60s: %w", in.Name, in.typed, in.err)
		}
	}
	return nil
}

// Presets returns the choices above the answer.
func (*scenario) Presets() []preset { return presets }

// Inputs returns the inputs that are folded away, or the ones that the question needs.
func (s *scenario) Inputs(folded bool) (all []slider) {
	for _, in := range s.inputs {
		if in.folded == folded && (!s.Replays || slices.Contains(replayInputs, in.Name) || in.err != nil) {
			all = append(all, in)
		}
	}
	return all
}

func (s *scenario) input(name string) slider {
	return s.inputs[slices.IndexFunc(s.inputs, func(in slider) bool { return in.Name == name })]
}

func (s *scenario) value(name string) float64 { return s.input(name).Value }

func (s *scenario) seconds(name string) time.Duration {
	return time.Duration(math.Round(s.value(name) * 1e9))
}

// reachSlots lets the slider for the slots reach a recommendation.
func (s *scenario) reachSlots(slots int) {
	s.inputs[0].reach(min(sliders[0].Max, 1.5*float64(slots)), sliders[0].Step)
}

// request returns what the form asks about a lane.
func (s *scenario) request(measured planner.Question) planner.Request {
	q := s.averages(measured)
	given := map[string]bool{"slots": s.input("workers").given, "processes": q.Processes > 0}
	req := planner.Request{
		Question: measured, Scenario: q, AveragesOnly: !s.Replays, Growth: s.value("growth"),
		Given: func(input string) bool { return given[input] },
	}
	req.Wait, req.Load.Workers = s.seconds("wait"), q.Load.Workers
	if given["processes"] {
		req.Processes = q.Processes
	}
	if q.Receivers > 1 || measured.Receivers > 0 { // an Outbox has none
		req.Receivers = q.Receivers
	}
	return req
}

// averages returns the load that the sliders describe.
func (s *scenario) averages(measured planner.Question) *planner.Question {
	given, seconds := s.value, s.seconds
	q := &planner.Question{Load: sizing.NewLoad(int(given("backlog"))), NoWindow: s.NoWindow, Running: measured.Running}
	q.Within, q.Outage, q.P50, q.P99 = seconds("within"), seconds("outage"), seconds("p50"), seconds("p99")
	q.Load.Workers, q.Load.Run, q.Load.CV, q.Load.Lease = int(given("workers")), seconds("run"), given("cv"), measured.Load.Lease
	q.Load.Arrivals, q.Load.RateLimit = roundTo(given("arrivals")*given("growth"), 12), given("rate_limit")
	q.Receivers, q.Processes = int(given("receiver_count")), int(given("processes"))
	q.Size = measured.Size
	if !s.Replays || q.Load.Workers == 0 { // beside a replay, it only needs a goal to find some slots
		q.Wait = seconds("wait")
	}
	if !s.input("arrivals").given || !s.input("run").given { // otherwise nothing comes from the history
		q.Missing = measured.Missing
	}
	return q
}

// Text returns the value as browsers write it.
func (s slider) Text() string { return strconv.FormatFloat(s.Value, 'f', -1, 64) }

// read sets the value from the URL, or else from the preset. It returns the preset's value, within the slider's limits.
func (s *slider) read(r *request, preset float64) (first float64) {
	least, most, finest := s.Step, s.Max, s.Step
	if s.Optional {
		least = 0
	}
	first = min(most, max(least, preset))
	s.Value, s.Max = first, 0
	if query := r.URL.Query(); query.Has(s.Name) { // r.Form has lost the empty values
		s.given, s.typed = true, query.Get(s.Name)
		switch value, err := s.parse(s.typed, r.api); {
		case s.typed == "" && s.Name == "processes": // it starts empty
		case s.typed == "" && s.Optional:
			s.err = errors.New("enter a value, or 0 to leave it out")
		case s.typed == "":
			s.err = errors.New("enter a value")
		case err != nil:
			s.err = err
		case value < least || value > most:
			s.err = fmt.Errorf("the value is out of range: use %v to %.0f %s", least, most, s.Unit)
		default:
			s.Value = value
		}
	}
	s.reach(min(most, max(4*cmp.Or(first, s.typical), 2*s.Value)), finest)
	return first
}

// reach makes the slider go at least up to a value, in round steps that are multiples of finest.
func (s *slider) reach(value, finest float64) {
	s.Max = max(s.Max, value)
	if s.Unit == inSeconds && s.Max >= 1800 {
		finest = 60
	}
	s.Step = roundTo(finest*math.Ceil(plot.Limit(s.Max/400, 1)/finest-1e-9), 6)
}

// parse uses the same readers as the flags of bridge size. Only the API, whose times are numbers of seconds, can leave
// out their unit.
func (s *slider) parse(text string, api bool) (float64, error) {
	switch {
	case s.Unit == inSeconds && api:
		length, err := parse.Seconds(text)
		return length.Seconds(), err
	case s.Unit == inSeconds:
		length, err := parse.Duration(text)
		return length.Seconds(), err
	case s.Unit == perSecond:
		return parse.Rate(text)
	case s.Name == "cv":
		return parse.Share(text)
	case s.Name == "growth":
		return parse.Float(text)
	}
	n, err := parse.Int(text)
	return float64(n), err
}

// Mistake says why the value can't be used, or is empty.
func (s slider) Mistake() string {
	if s.err == nil {
		return ""
	}
	return strings.TrimSpace(s.err.Error())
}

// IsTime reports whether the value is a duration.
func (s slider) IsTime() bool { return s.Unit == inSeconds }

// Min returns the slider's left end. For slots it isn't 0, because that would jump to the recommended number.
func (s slider) Min() float64 {
	if s.Optional && s.Name != "workers" {
		return 0
	}
	return s.Step
}

// Written returns the value as people write it.
func (s slider) Written() string {
	switch {
	case s.err != nil:
		return s.typed
	case s.Name == "processes" && s.Value == 0:
		return ""
	case s.IsTime() && s.Value != math.Round(1000*s.Value)/1000: // Span rounds to milliseconds
		return s.Text() + "s"
	case s.IsTime() && s.Value > 0:
		return planner.Span(s.Value)
	}
	return s.Text()
}

// roundTo rounds to a number of significant digits.
func roundTo(value float64, digits int) float64 {
	value, _ = strconv.ParseFloat(strconv.FormatFloat(value, 'g', digits, 64), 64)
	return value
}
