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

// Rating returns red if the slots miss the goal, amber if they may miss it, green if they meet it, and "" without a goal.
func (r *Report) Rating() string {
	switch {
	case r.Replay != nil:
		return r.Replay.rating()
	case r.endless || r.waitsTooLong() || (r.Within > 0 && r.End > r.Within):
		return plot.Red
	case r.TooFewSlots() || r.Saturated || r.AllSlots() < r.advised():
		return plot.Amber
	case r.advised() == 0:
		return ""
	}
	return plot.Green
}

func (p *Replay) rating() string {
	wait := p.LongWait
	if p.isDoubtful() && p.isToday() && !p.lacksWork() {
		wait = p.Today.Measured
	}
	switch {
	case p.Needed == 0 || wait > p.Goal || (p.misses() && !p.isDoubtful()):
		return plot.Red
	case p.doubt() != "":
		return plot.Amber
	}
	return plot.Green
}
