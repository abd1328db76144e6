package planner

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"github.com/waybill-go/waybill/internal/planner/plot"
)

const (
	hour = 3600.0
	day  = 24 * hour
)

// backlogChart shows the backlog over time, with its uncertainty and the deadline.
func (r *Report) backlogChart() plot.Chart {
	outage, span := r.question.Outage.Seconds(), r.Within
	if r.Load.Backlog > 0 && !r.endless {
		span = max(span, r.LatestEnd)
	} else if r.Load.Backlog == 0 || span == 0 {
		span = max(hour/1.1, outage)
	}
	unit, unitName := timeUnit(outage + span)
	chart := plot.Chart{
		Title: "Backlog over time", Subtitle: "The forecast for a steady throughput.", XLabel: "Time (" + unitName + ")",
		XMax: plot.Limit(1.1*(outage+span)/unit, 12),
	}
	usual, latest := r.course(r.End, r.UsualWait, chart.XMax, unit), r.course(r.LatestEnd, r.LongWait, chart.XMax, unit)
	last := latest[1].Y
	if !r.endless {
		last *= 3 // a steady backlog must not look as if it filled the lane
	}
	panel := plot.Panel{
		Label: "Deliveries in the backlog", Max: plot.Limit(max(5, float64(r.Load.Backlog), last), 5),
		Lines: []plot.Line{{Name: "Forecast", Color: plot.Blue, Points: usual}},
	}
	if r.Load.Workers > 0 {
		panel.Lines[0].Name = slotsText(r.AllSlots())
	}
	if !r.endless {
		panel.Areas = []plot.Area{{
			Name: fmt.Sprintf("%.10g%% of cases", 100*r.Load.Confidence), Color: plot.Blue, Opacity: 0.35,
			Lower: usual, Upper: latest,
		}}
	}
	if advised := r.advised(); advised > 0 && (advised != r.AllSlots() || r.RateNeeded > 0) &&
		(r.Load.Backlog > 0 || r.endless) {
		line := plot.Line{Name: slotsText(advised), Color: plot.Green, Dashes: plot.Dashed}
		if r.RateNeeded > 0 {
			line.Name += " at " + rateText(r.RateNeeded)
		}
		other := r.with(advised, cmp.Or(r.RateNeeded, r.limit))
		line.Name, line.Points = line.Name+" (recommended)", other.course(other.End, other.UsualWait, chart.XMax, unit)
		panel.Lines = append(panel.Lines, line)
	}
	if outage > 0 {
		chart.XLabel = "Time since the outage began (" + unitName + ")"
		chart.Marks = append(chart.Marks, plot.Mark{X: outage / unit, Color: plot.Black, Label: "Outage ends"})
		panel.Lines[0].Points = slices.Concat([]plot.Point{{Y: float64(r.question.Load.Backlog)}}, usual)
	}
	if r.Within > 0 && r.Load.Backlog > 0 {
		chart.Marks = append(chart.Marks, plot.Mark{X: (outage + r.Within) / unit, Color: plot.Red, Label: "Deadline"})
	}
	chart.Panels = []plot.Panel{panel}
	return chart
}

// course returns a straight line from the backlog after the outage to its end. If the backlog doesn't end, or there is
// none, the line runs to xMax. It only uses the answer's own figures, so that the chart can't disagree with them.
func (r *Report) course(end, wait, xMax, unit float64) []plot.Point {
	outage, arrivals := r.question.Outage.Seconds(), r.question.Load.Arrivals
	first := plot.Point{X: outage / unit, Y: float64(r.Load.Backlog)}
	switch {
	case r.endless:
		return []plot.Point{first, {X: xMax, Y: first.Y + max(0, arrivals-r.rate())*(xMax*unit-outage)}}
	case r.Load.Backlog == 0: // the deliveries that arrive while one waits
		return []plot.Point{{Y: wait * arrivals}, {X: xMax, Y: wait * arrivals}}
	}
	return []plot.Point{first, {X: (outage + end) / unit}}
}

// with returns the forecast for another number of slots and another rate limit. It doesn't plan, which takes longer.
func (r *Report) with(slots int, limit float64) *Report {
	other, load := &Report{question: r.question, limit: limit}, r.Load
	if r.limit != load.RateLimit && load.Run > 0 { // plan has treated the given throughput as a limit
		load.Drain = float64(load.Workers) / load.Run.Seconds()
	}
	usable := r.question.usable(slots)
	load.Workers, load.Drain = usable, load.Drain*float64(usable)/float64(load.Workers)
	load.Arrivals, load.RateLimit, load.Lease = r.question.Load.Arrivals, limit, 0
	other.question.Load.Workers = slots
	if other.size(load) != nil { // it would take more than 100 years
		other.Load, other.endless = load, true
	}
	return other
}

// slotsChart shows the wait for each number of slots, and marks the numbers that matter.
func (r *Report) slotsChart() plot.Chart {
	const steps = 32
	chart := plot.Chart{
		Title: "Wait by number of slots", Subtitle: "How long deliveries wait for a slot with more or fewer workers.",
		XLabel: "Slots of all workers together",
	}
	var marked []int
	mark := func(name string, slots int, color string) {
		if slots > 0 {
			marked = append(marked, slots)
			chart.Marks = append(chart.Marks, plot.Mark{X: float64(slots), Color: color, Label: name + ": " + Count(slots)})
		}
	}
	mark("Today", r.question.Running, plot.Black)
	if planned := r.AllSlots(); planned != r.question.Running && planned != r.advised() {
		mark("Planned", planned, plot.Blue)
	}
	mark("Recommended", r.advised(), plot.Green)
	chart.XMax = plot.Limit(max(8, 1.4*float64(slices.Max(marked))), 8)

	most := int(chart.XMax)
	fewest := 1 + sort.Search(most, func(i int) bool { return !r.with(i+1, r.limit).endless })
	counts := slices.Clone(marked)
	for step := 0.0; step <= steps; step++ { // the curves are steepest at the start
		counts = append(counts, fewest+int(float64(most-fewest)*step*step/(steps*steps)))
	}
	slices.Sort(counts)

	lines := []plot.Line{
		{Name: r.percentile() + " wait", Color: plot.Blue}, {Name: "p50 wait", Color: plot.Blue, Dashes: plot.Dashed},
	}
	if r.Load.Backlog > 0 && r.question.Load.Arrivals > 0 { // without arrivals, that is about the longest wait
		lines = append(lines, plot.Line{Name: "Backlog gone in", Color: plot.Amber})
	}
	top := max(0.01, r.Load.Run.Seconds(), 1.2*r.Within)
	for _, slots := range slices.Compact(counts) {
		other := r.with(slots, r.limit)
		if other.endless {
			continue
		}
		usual, long := other.waits()
		for i, seconds := range []float64{long, usual, other.End}[:len(lines)] {
			lines[i].Points = append(lines[i].Points, plot.Point{X: float64(slots), Y: seconds})
		}
		if slices.Contains(marked, slots) {
			lines[0].Dots = append(lines[0].Dots, plot.Point{X: float64(slots), Y: long})
			top = max(top, 1.5*long)
		}
	}
	unit, unitName := timeUnit(top)
	for _, line := range lines {
		for _, points := range [][]plot.Point{line.Points, line.Dots} {
			for i := range points {
				points[i].Y /= unit
			}
		}
	}
	panel := plot.Panel{Label: "Wait (" + unitName + ")", Max: plot.Limit(top/unit, 5), Lines: lines}
	if fewest > 1 {
		edge := float64(fewest)
		panel.Areas = []plot.Area{{
			Name: "Can't keep up", Color: plot.Red, Opacity: 0.1,
			Lower: []plot.Point{{}, {X: edge}}, Upper: []plot.Point{{Y: panel.Max}, {X: edge, Y: panel.Max}},
		}}
	}
	if r.limit > 0 {
		chart.Subtitle = r.limitText()
	}
	chart.Panels = []plot.Panel{panel}
	return chart
}

// timeUnit returns the unit for an axis of that length, in seconds and by name.
func timeUnit(seconds float64) (float64, string) {
	switch {
	case seconds < 1:
		return 0.001, "milliseconds"
	case seconds < 180:
		return 1, "seconds"
	case seconds < 3*hour:
		return 60, "minutes"
	case seconds < 3*day:
		return hour, "hours"
	}
	return day, "days"
}
