package planner

import (
	"strings"

	"github.com/waybill-go/waybill/internal/planner/plot"
)

// Chart illustrates the answer. A replay shows the wait by the number of workers, and averages the backlog over time.
func (r *Report) Chart() plot.Chart {
	if r.Replay != nil {
		return r.Replay.workersChart()
	}
	return r.backlogChart()
}

// Sheet returns the chart with the whole answer above it, for a file that has to explain itself.
func (r *Report) Sheet() plot.Chart {
	chart, answer := r.Chart(), append(r.answer(), r.Input())
	chart.Title, chart.Subtitle = answer[0], strings.Join(answer[1:], " ")
	if r.Live != nil {
		chart.Title = "Lane " + r.Live.Lane + ": " + chart.Title
	}
	return chart
}
