package web

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/waybill-go/waybill/internal/planner"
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
}

// scenario is the load that the URL of a lane's page describes. A preset supplies whatever the URL leaves out.
type scenario struct {
	Question     string // the name of the preset
	Replays      bool   // the answer comes from the lane's recorded traffic
	Since, Until string // the period of that, as it was typed
	NoWindow     bool
	Fields       []formField

	values map[string]float64 // by the names of the inputs
	given  map[string]bool    // in the URL
}

// formField is an input as the form shows it. Its Preset applies while it is empty.
type formField struct{ Name, Label, Text, Preset string }

// preset is one of the usual questions. Unless it replays the history, its form has these inputs.
type preset struct {
	Name, Title string
	inputs      []string
}

var presets = []preset{
	{"today", "Today's load", []string{"workers", "backlog", "within", "arrivals", "run"}},
	{"growth", "Growth", []string{"workers", "growth", "arrivals", "run"}},
	{"steady", "Steady", []string{"workers", "wait", "arrivals", "run"}},
	{"burst", "Burst", []string{"workers", "backlog", "within", "arrivals", "run"}},
	{"outage", "Outage", []string{"workers", "outage", "within", "arrivals", "run"}},
}

// Presets returns the choices above the answer.
func (*scenario) Presets() []preset { return presets }

func presetIndex(name string) int {
	return slices.IndexFunc(presets, func(p preset) bool { return p.Name == name })
}

// planInput is a number of a scenario. Times are in seconds, and rates are per second.
type planInput struct {
	name, label string
	read        func(string) (float64, error)
	least, most float64
	isTime      bool
}

// planInputs are all that the API accepts. The form only has those of its question, and those that are in the URL.
var planInputs = []planInput{
	{name: "workers", label: "Slots of all workers", read: wholeNumber, most: 1e4},
	{name: "wait", label: "Acceptable p99 wait", isTime: true, most: 1e6},
	{name: "backlog", label: "Backlog", read: wholeNumber, most: 1e6},
	{name: "outage", label: "Outage", isTime: true, most: 1e6},
	{name: "growth", label: "Growth factor", read: parse.Float, least: 0.01, most: 1000},
	{name: "within", label: "Deadline", isTime: true, most: 1e7},
	{name: "arrivals", label: "Arrivals per second", read: parse.Rate, most: 1e5},
	{name: "run", label: "Average run time", isTime: true, least: 0.001, most: 3600},
	{name: "rate_limit", label: "Rate limit per second", read: parse.Rate, most: 1e5},
	{name: "cv", label: "Run time variation", read: parse.Share, most: 100},
	{name: "p50", label: "Median run time", isTime: true, most: 3600},
	{name: "p99", label: "p99 run time", isTime: true, most: 86400},
	{name: "receiver_count", label: "Receivers per worker", read: wholeNumber, least: 1, most: 1e4},
	{name: "processes", label: "Worker processes", read: wholeNumber, most: 1e4},
}

func wholeNumber(text string) (float64, error) {
	n, err := parse.Int(text)
	return float64(n), err
}

func (in planInput) param() typed[float64] {
	return param(in.name, func(text string) (value float64, err error) {
		if in.isTime {
			var length time.Duration
			length, err = parse.Seconds(text)
			value = length.Seconds()
		} else {
			value, err = in.read(text)
		}
		if err == nil && (value < in.least || value > in.most) {
			err = fmt.Errorf("the value is out of range: use %v to %.0f", in.least, in.most)
		}
		return value, err
	})
}

var (
	noWindowParam = param("no_window", parse.Bool)
	questionParam = param("question", func(text string) (string, error) {
		if presetIndex(text) < 0 {
			return "", errors.New("use today, growth, steady, burst or outage")
		}
		return text, nil
	})
)

func planParameters() []parameter {
	all := []parameter{noWindowParam.orEmpty(), questionParam.orEmpty(), textParam("since").orEmpty(), textParam("until").orEmpty()}
	for _, in := range planInputs {
		all = append(all, in.param().once())
	}
	return all
}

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

// startValues returns the values of a preset for a lane, by the names of the inputs.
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

// readScenario reads the URL. Without a question, it is about today's load if it asks for a wait, and otherwise a burst.
func (r *request) readScenario(measured planner.Question, replays bool) *scenario {
	measured.Load.Run = planner.SlotTime(measured)
	s := &scenario{
		Question: questionParam.of(r), Replays: replays, Since: r.FormValue("since"), Until: r.FormValue("until"),
		NoWindow: measured.Live.NoWindow, given: map[string]bool{},
	}
	if r.given[noWindowParam.name] != nil {
		s.NoWindow = noWindowParam.of(r)
	}
	if replays || (r.FormValue("wait") != "" && r.FormValue("backlog") == "") {
		s.Question = cmp.Or(s.Question, "today")
	} else if s.Question == "" {
		s.Question, measured.Load.CV = "burst", 1
	}
	s.values = startValues(s.Question, measured)
	shown := presets[presetIndex(s.Question)].inputs
	if replays {
		s.values["wait"], s.values["workers"] = planner.DefaultWait.Seconds(), float64(measured.Running)
		shown = []string{"workers", "wait", "growth"}
	}
	for _, in := range planInputs {
		value := min(in.most, max(in.least, s.values[in.name]))
		start := strconv.FormatFloat(value, 'f', -1, 64)
		if in.isTime {
			start = planner.Span(value)
		}
		if s.given[in.name] = r.given[in.name] != nil; s.given[in.name] {
			value = in.param().of(r)
		}
		if s.values[in.name] = value; s.given[in.name] || slices.Contains(shown, in.name) {
			s.Fields = append(s.Fields, formField{in.name, in.label, cmp.Or(r.FormValue(in.name), start), start})
		}
	}
	return s
}

func (s *scenario) seconds(name string) time.Duration {
	return time.Duration(math.Round(s.values[name] * 1e9))
}

// replay returns what the form asks about a lane's recorded traffic.
func (s *scenario) replay(measured planner.Question) planner.Request {
	flags := map[string]bool{
		"slots": s.given["workers"], "processes": s.values["processes"] > 0, "receiver-count": s.given["receiver_count"],
	}
	req := planner.Request{Question: measured, Growth: s.values["growth"], Given: func(flag string) bool { return flags[flag] }}
	req.Wait, req.Load.Workers, req.NoWindow = s.seconds("wait"), int(s.values["workers"]), s.NoWindow
	if flags["processes"] {
		req.Processes = int(s.values["processes"])
	}
	if flags["receiver-count"] {
		req.Receivers = int(s.values["receiver_count"])
	}
	return req
}

// averages returns the load that the form describes.
func (s *scenario) averages(measured planner.Question) planner.Request {
	values, seconds := s.values, s.seconds
	q := planner.Question{Load: sizing.NewLoad(int(values["backlog"])), NoWindow: s.NoWindow, Running: measured.Running}
	q.Wait, q.Within, q.Outage, q.P50, q.P99 = seconds("wait"), seconds("within"), seconds("outage"), seconds("p50"), seconds("p99")
	q.Load.Workers, q.Load.Run, q.Load.CV, q.Load.Lease = int(values["workers"]), seconds("run"), values["cv"], measured.Load.Lease
	q.Load.Arrivals, q.Load.RateLimit = roundTo(values["arrivals"]*values["growth"], 12), values["rate_limit"]
	q.Receivers, q.Processes, q.Size = int(values["receiver_count"]), int(values["processes"]), measured.Size
	if !s.given["arrivals"] || !s.given["run"] { // otherwise nothing comes from the history
		q.Missing = measured.Missing
	}
	return planner.Request{Question: q}
}

// roundTo rounds to a number of significant digits.
func roundTo(value float64, digits int) float64 {
	value, _ = strconv.ParseFloat(strconv.FormatFloat(value, 'g', digits, 64), 64)
	return value
}
