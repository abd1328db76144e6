package planner

import (
	"cmp"
	"math"
	"slices"

	"github.com/waybill-go/waybill/internal/planner/plot"
)

// workersChart shows the replayed wait for each number of workers.
func (p *Replay) workersChart() plot.Chart {
	q := p.question
	given := cmp.Or(p.workersFor(q.Load.Workers), p.advised())
	chart := plot.Chart{
		Title: "Wait by number of workers", Subtitle: "The same traffic, replayed with more or fewer workers.",
		XLabel: "Workers with " + slotsText(p.WorkerSlots) + " each",
		XMax:   plot.Limit(max(8, 1.3*float64(max(given, p.advised(), p.workersFor(q.Running)))), 8),
	}
	fewest := max(1, min(given, p.advised())*7/10)
	if p.lacksWork() { // a short wait with fewer workers would invite scaling down
		fewest, chart.Subtitle = min(given, p.advised()), "These waits are too short, because they leave out the missing work."
	} else if p.Workers > 0 {
		chart.Marks = append(chart.Marks, plot.Mark{X: float64(p.Workers), Label: "Needed: " + workersText(p.Workers), Color: plot.Green})
	}
	if q.Running > 0 {
		today := float64(q.Running) / float64(p.WorkerSlots)
		chart.Marks = append(chart.Marks, plot.Mark{X: today, Label: "Today: " + p.inWorkers(q.Running), Color: plot.Black})
	}

	const steps = 10
	counts := []int{given, p.advised()}
	for step := 0.0; step <= steps; step++ { // the curve is steepest at the start
		counts = append(counts, fewest+int((chart.XMax-float64(fewest))*math.Pow(step/steps, 2)))
	}
	slices.Sort(counts)
	top := max(1.3*p.LongWait, 3*p.Goal)
	unit, unitName := plot.TimeUnit(top)
	wait := plot.Line{Name: p.percentile() + " wait", Color: plot.Blue}
	for _, workers := range slices.Compact(counts) {
		seconds := p.demand.Waits(p.withWorkers(workers), q.Load.Confidence).Long
		wait.Points = append(wait.Points, plot.Point{X: float64(workers), Y: seconds / unit})
	}
	goal := plot.Line{
		Name: "Goal: " + Span(p.Goal), Color: plot.Amber, Points: []plot.Point{{Y: p.Goal / unit}, {X: chart.XMax, Y: p.Goal / unit}},
	}
	chart.Panels = []plot.Panel{{Label: "Wait (" + unitName + ")", Max: plot.Limit(top/unit, 5), Lines: []plot.Line{wait, goal}}}
	return chart
}
