package suite

import (
	"slices"

	"github.com/waybill-go/waybill/bench/internal/load"
)

// report is the output of -json.
type report struct {
	Go       string       `json:"go"`
	CPUs     int          `json:"cpus"`
	Postgres string       `json:"postgres"`
	MySQL    string       `json:"mysql"`
	Payloads int          `json:"payloads"` // from a file
	DelayMS  float64      `json:"delay_ms,omitempty"`
	Cases    []caseResult `json:"cases"`
}

type caseResult struct {
	Name        string         `json:"name"`
	Title       string         `json:"title"`
	Seconds     float64        `json:"seconds"`
	Systems     []systemResult `json:"systems"`
	Comparisons []comparison   `json:"comparisons,omitempty"`
}

type systemResult struct {
	Name   string        `json:"name"`
	Jobs   int           `json:"jobs,omitempty"`
	Median load.Sample   `json:"median"`
	Runs   []load.Sample `json:"runs"`
}

// goal limits a figure of a system, or its ratio to a peer. Several peers count as
// 1/(1/a + 1/b), which is the rate of doing the work of each in turn.
type goal struct {
	System  string      `json:"system"`
	Figure  load.Figure `json:"figure"`
	Peers   []string    `json:"peers,omitempty"`
	AtLeast float64     `json:"at_least,omitempty"`
	AtMost  float64     `json:"at_most,omitempty"`
}

type comparison struct {
	goal
	Value  float64 `json:"value"`
	Missed bool    `json:"missed"`
}

// summarize gets the samples of each row.
func summarize(b benchCase, samples [][]load.Sample) caseResult {
	result := caseResult{Name: b.name, Title: b.title}
	medians := map[string]load.Sample{}
	for i, row := range b.rows {
		s := systemResult{Name: row.name, Jobs: row.jobs, Runs: samples[i], Median: load.Sample{}}
		for figure := range s.Runs[0] {
			values := s.sorted(figure)
			s.Median[figure] = (values[(len(values)-1)/2] + values[len(values)/2]) / 2
		}
		result.Systems, medians[s.Name] = append(result.Systems, s), s.Median
	}
	for _, g := range b.goals {
		missing := func(name string) bool { // because of -only, or because the servers don't report the figure
			value, measured := medians[name][g.Figure]
			return !measured || (value == 0 && name != g.System)
		}
		if !missing(g.System) && !slices.ContainsFunc(g.Peers, missing) {
			result.Comparisons = append(result.Comparisons, g.compare(medians))
		}
	}
	return result
}

func (s systemResult) sorted(figure load.Figure) (values []float64) {
	for _, run := range s.Runs {
		values = append(values, run[figure])
	}
	slices.Sort(values)
	return values
}

func (g goal) compare(medians map[string]load.Sample) comparison {
	value := medians[g.System][g.Figure]
	if g.Peers != nil {
		var ratio float64
		for _, peer := range g.Peers {
			ratio += value / medians[peer][g.Figure]
		}
		value = ratio
	}
	return comparison{g, value, value < g.AtLeast || (g.AtMost > 0 && value > g.AtMost)}
}
