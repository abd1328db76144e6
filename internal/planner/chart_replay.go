package planner

import (
	"cmp"
	"math"
	"slices"

	"github.com/waybill-go/waybill/internal/planner/plot"
	"github.com/waybill-go/waybill/internal/planner/replay"
)

// figures returns the numbers of the answer. The first one's colour rates the given or running workers.
func (p *Replay) figures() []plot.Figure {
	needed := plot.Figure{Label: "Workers needed", Value: Count(p.Workers), Note: "with " + p.workerSize(), Color: p.rating()}
	switch {
	case p.Needed == 0:
		needed.Value, needed.Note = "–", "no number is enough"
	case p.lacksWork():
		needed.Value += " or more"
	case p.doubt() != "":
		needed.Note += ", but uncertain"
	}
	all := []plot.Figure{needed}
	if running := p.question.Running; p.Today != nil {
		all = append(all, plot.Figure{
			Label: "Workers running", Value: Count(p.runningWorkers()), Note: "with " + slotsText(running) + " in total",
		})
	}
	if wait, note := p.wait(); p.Needed == 0 || p.showsWait() {
		all = append(all, plot.Figure{Label: p.percentile() + " wait", Value: About(wait), Note: note})
	}
	return append(all, plot.Figure{Label: "Goal", Value: Span(p.Goal), Note: "for the " + p.percentile() + " wait"})
}

// rating is red if the workers miss the goal, amber if it is uncertain whether they meet it, and otherwise green.
func (p *Replay) rating() string {
	switch wait, _ := p.wait(); {
	case wait > p.Goal || (p.misses() && !p.isDoubtful()):
		return plot.Red
	case p.doubt() != "":
		return plot.Amber
	}
	return plot.Green
}

// trafficChart shows the arrivals and the replayed backlog over the period.
func (p *Replay) trafficChart() plot.Chart {
	const steps = 170 // an hour each in a week
	length := max(1, p.trace.Length)
	width := math.Ceil(length / steps)
	if p.Sampled || width > 60 {
		width = 60 * math.Ceil(width/60)
	}
	unit, unitName := timeUnit(length)
	line := func(name, color string, values []float64, factor float64) plot.Line {
		line := plot.Line{Name: name, Color: color}
		for i, value := range values {
			line.Points = append(line.Points, plot.Point{X: float64(i) * width / unit, Y: factor * value})
		}
		line.Points = append(line.Points, plot.Point{X: length / unit, Y: factor * values[len(values)-1]})
		return line
	}
	slots, name := p.question.replayed(p.Slots), capitalized(p.givenWorkers())
	if p.question.Load.Workers == 0 {
		slots, name = p.withWorkers(p.advised()), workersText(p.advised())
	}
	arrivals, backlog := p.demand.Course(slots, width)
	peak, per, seconds := rateParts(slices.Max(arrivals))
	waiting := plot.Panel{Label: "Deliveries waiting", Lines: []plot.Line{line(name, plot.Blue, backlog, 1)}}
	most := slices.Max(backlog)
	if advised := p.Workers * p.WorkerSlots; advised > 0 && advised != slots.All && !p.lacksWork() {
		_, backlog := p.demand.Course(p.withWorkers(p.Workers), width)
		waiting.Lines = append(waiting.Lines, line(workersText(p.Workers)+" (needed)", plot.Green, backlog, 1))
		waiting.Lines[1].Dashes, most = plot.Dashed, max(most, slices.Max(backlog))
	}
	waiting.Max = plot.Limit(max(5, most), 5)
	chart := plot.Chart{
		Title: "Traffic and backlog", Subtitle: "What arrived, and the backlog that it causes in the replay.",
		XLabel: "Time (" + unitName + ")", XMax: length / unit,
		Panels: []plot.Panel{{
			Label: "Arrivals/" + per, Max: plot.Limit(peak, 5),
			Lines: []plot.Line{line("Average over "+Span(width), plot.Grey, arrivals, seconds)},
		}, waiting},
	}
	if p.Sampled {
		chart.Subtitle += " Short backlogs only show in the busiest periods."
	}
	if start := p.trace.Start; !start.IsZero() {
		chart.XLabel = capitalized(unitName) + " since " + start.UTC().Format("Mon Jan 2 15:04 UTC")
	}
	if p.showsWait() && p.WorstWait > p.Goal {
		chart.Marks = []plot.Mark{{X: min(p.worstAt, length) / unit, Color: plot.Red, Label: "Worst time"}}
	}
	return chart
}

// advised returns the workers that the answer names.
func (p *Replay) advised() int { return cmp.Or(p.Workers, p.workersFor(p.Useful), 1) }

func (p *Replay) withWorkers(workers int) replay.Slots {
	q := p.question
	q.processesGiven = false
	return q.replayed(workers * p.WorkerSlots)
}
