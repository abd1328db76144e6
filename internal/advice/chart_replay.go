package advice

import (
	"cmp"
	"math"
	"slices"

	"github.com/waybill-go/waybill/internal/advice/plot"
)

// figures returns the main results. The forecast for the current backlog may be nil.
func (p *Replay) figures(forecast *Report) []plot.Figure {
	needed := plot.Figure{Label: "Slots needed", Value: Count(p.Needed), Note: "to start within " + Span(p.Goal), Color: plot.Green}
	if p.Needed == 0 {
		needed.Value, needed.Note = "–", "more won't help"
	}
	if p.isDoubtful() {
		needed.Note, needed.Color = "uncertain", plot.Amber
	}
	if (p.misses() && !p.isDoubtful()) || (forecast != nil && forecast.endless) {
		needed.Color = plot.Red
	}
	typical := plot.Figure{Label: "On a typical day", Value: Count(p.Typical), Note: "slots needed"}
	if p.Typical == 0 {
		typical.Value, typical.Note = "–", "needs several days"
	}
	if p.Typical == 0 && p.Needed == 0 {
		typical.Note = needed.Note
	}
	worst := plot.Figure{Label: "Longest wait", Value: About(p.WorstWait), Note: "in the replay"}
	if !p.WorstAt.IsZero() {
		worst.Note = p.WorstAt.UTC().Format("Mon 15:04 UTC")
	}
	all := []plot.Figure{needed, typical,
		{Label: "Replayed " + p.percentile() + " wait", Value: About(p.LongWait), Note: "with " + slotsText(p.Slots)}}
	if p.Today != nil {
		all = append(all, plot.Figure{
			Label: "Measured " + p.percentile() + " wait", Value: About(p.Today.Measured), Note: slotsText(p.Today.Slots) + " running",
		})
	}
	all = append(all, worst)
	if forecast != nil {
		all = append(all, forecast.endFigure())
	}
	return all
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
	arrivals, backlog := p.demand.Course(p.question.replayed(p.Slots), width)
	peak, per, seconds := rateParts(slices.Max(arrivals))
	waiting := plot.Panel{Label: "Deliveries waiting", Lines: []plot.Line{line(slotsText(p.Slots), plot.Blue, backlog, 1)}}
	most := slices.Max(backlog)
	if p.Needed > 0 && p.Needed != p.Slots {
		_, backlog := p.demand.Course(p.question.replayed(p.Needed), width)
		waiting.Lines = append(waiting.Lines, line(slotsText(p.Needed)+" (needed)", plot.Green, backlog, 1))
		waiting.Lines[1].Dashed, most = true, max(most, slices.Max(backlog))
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
	if p.WorstWait > 0 {
		chart.Marks = []plot.Mark{{X: min(p.worstAt, length) / unit, Color: plot.Red, Label: "Worst time"}}
	}
	return chart
}

// slotsChart shows the replayed wait for each number of slots.
func (p *Replay) slotsChart() plot.Chart {
	const steps = 10
	q, needed := p.question, cmp.Or(p.Needed, p.Useful, p.Slots)
	chart := plot.Chart{
		Title: "Wait by number of slots", Subtitle: "The same traffic, replayed with more or fewer workers.",
		XLabel: "Slots of all workers together", XMax: plot.Limit(max(8, 1.3*float64(max(p.Slots, needed, q.Running))), 8),
	}
	var counts []int
	mark := func(applies bool, name string, slots int, color string) {
		if applies {
			counts = append(counts, slots)
			chart.Marks = append(chart.Marks, plot.Mark{X: float64(slots), Color: color, Label: name + ": " + Count(slots)})
		}
	}
	mark(q.Running > 0, "Today", q.Running, plot.Black)
	mark(p.Slots != q.Running && p.Slots != p.Needed, "Planned", p.Slots, plot.Blue)
	mark(p.Needed > 0, "Needed", p.Needed, plot.Green)
	fewest := max(1, 0.7*float64(min(p.Slots, needed)))
	for step := 0.0; step <= steps; step++ { // the curve is steepest at the start
		counts = append(counts, int(math.Round(fewest*math.Pow(chart.XMax/fewest, step/steps))))
	}
	slices.Sort(counts)
	top := max(3*p.Goal, 1.3*p.LongWait)
	unit, unitName := timeUnit(top)
	long := plot.Line{Name: p.percentile() + " wait", Color: plot.Blue, Dots: []plot.Point{{X: float64(p.Slots), Y: p.LongWait / unit}}}
	usual := plot.Line{Name: "p50 wait", Color: plot.Blue, Dashed: true}
	for _, slots := range slices.Compact(counts) {
		waits := p.demand.Waits(q.replayed(slots), q.Load.Confidence)
		long.Points = append(long.Points, plot.Point{X: float64(slots), Y: waits.Long / unit})
		usual.Points = append(usual.Points, plot.Point{X: float64(slots), Y: waits.Median / unit})
	}
	goal := plot.Line{
		Name: "Goal: " + Span(p.Goal), Color: plot.Amber, Points: []plot.Point{{Y: p.Goal / unit}, {X: chart.XMax, Y: p.Goal / unit}},
	}
	chart.Panels = []plot.Panel{{Label: "Wait (" + unitName + ")", Max: plot.Limit(top/unit, 5), Lines: []plot.Line{long, usual, goal}}}
	return chart
}
