package planner

import (
	"cmp"
	"fmt"
	"slices"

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
	unit, unitName := plot.TimeUnit(outage + span)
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
