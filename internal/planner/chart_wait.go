package planner

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/waybill-go/waybill/internal/planner/plot"
)

// waitChart shows the wait for each number of slots or workers.
type waitChart struct {
	plot.Chart
	lines     []plot.Line // the long wait first
	goal, top float64     // in seconds; the y axis reaches at least top, and the waits at the marks
}

func waitLines(percentile string) []plot.Line {
	return []plot.Line{{Name: percentile + " wait", Color: plot.Blue}, {Name: "p50 wait", Color: plot.Blue, Dashes: plot.Dashed}}
}

func (c *waitChart) mark(applies bool, x float64, label, color string) {
	if applies {
		c.Marks = append(c.Marks, plot.Mark{X: x, Label: label, Color: color})
	}
}

// draw adds the curves from fewest to XMax. waits returns a value for each line, or nil if n can't keep up.
func (c *waitChart) draw(fewest int, waits func(n int) []float64) plot.Chart {
	const steps = 10
	var marked []int
	for _, mark := range c.Marks {
		marked = append(marked, int(math.Ceil(mark.X)))
	}
	counts := slices.Clone(marked)
	for step := 0.0; step <= steps; step++ { // the curves are steepest at the start
		counts = append(counts, fewest+int((c.XMax-float64(fewest))*step*step/(steps*steps)))
	}
	slices.Sort(counts)
	lines := c.lines
	for _, n := range slices.Compact(counts) {
		for i, seconds := range waits(n) {
			lines[i].Points = append(lines[i].Points, plot.Point{X: float64(n), Y: seconds})
			if i == 0 && slices.Contains(marked, n) {
				c.top = max(c.top, 1.3*seconds)
			}
		}
	}
	if c.goal > 0 {
		lines = append(lines, plot.Line{Name: "Goal: " + Span(c.goal), Color: plot.Amber, Points: []plot.Point{{Y: c.goal}, {X: c.XMax, Y: c.goal}}})
	}
	top := max(0.01, c.top, 3*c.goal)
	unit, unitName := timeUnit(top)
	for _, line := range lines {
		for i := range line.Points {
			line.Points[i].Y /= unit
		}
	}
	c.Panels = []plot.Panel{{Label: "Wait (" + unitName + ")", Max: plot.Limit(top/unit, 5), Lines: lines}}
	return c.Chart
}

// slotsChart shows the calculated wait for each number of slots.
func (r *Report) slotsChart() plot.Chart {
	running, planned, advised := r.question.Running, r.AllSlots(), r.advised()
	c := waitChart{lines: waitLines(r.percentile()), goal: r.WaitGoal, top: max(r.Load.Run.Seconds(), 1.2*r.Within), Chart: plot.Chart{
		Title: "Wait by number of slots", Subtitle: "The curves begin at the fewest slots that can keep up.",
		XLabel: "Slots of all workers together", XMax: plot.Limit(max(8, 1.4*float64(max(running, planned, advised))), 8),
	}}
	if r.Load.Backlog > 0 && r.question.Load.Arrivals > 0 { // without arrivals, that is about the longest wait
		c.lines = append(c.lines, plot.Line{Name: "Backlog gone in", Color: plot.Red})
	}
	if r.limit > 0 {
		c.Subtitle = r.limitText()
	}
	c.mark(running > 0, float64(running), "Today: "+Count(running), plot.Black)
	c.mark(planned != running && planned != advised, float64(planned), "Planned: "+Count(planned), plot.Blue)
	c.mark(advised > 0, float64(advised), "Recommended: "+Count(advised), plot.Green)
	fewest := 1 + sort.Search(int(c.XMax), func(i int) bool { return !r.with(i+1, r.limit).endless })
	return c.draw(fewest, func(slots int) []float64 {
		other := r.with(slots, r.limit)
		if other.endless {
			return nil
		}
		usual, long := other.waits()
		return []float64{long, usual, other.End}[:len(c.lines)]
	})
}

// workersChart shows the replayed wait for each number of workers.
func (p *Replay) workersChart() plot.Chart {
	q, size := p.question, float64(p.WorkerSlots)
	given := cmp.Or(p.workersFor(q.Load.Workers), p.advised())
	c := waitChart{lines: waitLines(p.percentile()), goal: p.Goal, top: 1.3 * p.LongWait, Chart: plot.Chart{
		Title: "Wait by number of workers", Subtitle: "The same traffic, replayed with more or fewer workers.",
		XLabel: "Workers with " + slotsText(p.WorkerSlots) + " each",
		XMax:   plot.Limit(max(8, 1.3*float64(max(given, p.advised(), p.workersFor(q.Running)))), 8),
	}}
	c.mark(q.Running > 0, float64(q.Running)/size, "Today: "+p.inWorkers(q.Running), plot.Black)
	c.mark(q.Load.Workers > 0 && q.Load.Workers != q.Running, float64(p.Slots)/size, "Planned: "+p.inWorkers(p.Slots), plot.Blue)
	c.mark(p.Workers > 0 && !p.lacksWork(), float64(p.Workers), "Needed: "+workersText(p.Workers), plot.Green)
	fewest := max(1, min(given, p.advised())*7/10)
	if p.lacksWork() { // a short wait with fewer workers would invite scaling down
		fewest, c.Subtitle = min(given, p.advised()), "These waits are too short, because they leave out the missing work."
	}
	return c.draw(fewest, func(workers int) []float64 {
		waits := p.demand.Waits(p.withWorkers(workers), q.Load.Confidence)
		return []float64{waits.Long, waits.Median}
	})
}
