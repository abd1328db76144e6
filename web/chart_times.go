package web

import (
	"math"
	"time"

	"github.com/waybill-go/waybill/internal/status/pages"
	"github.com/waybill-go/waybill/ops"
)

// timesChart shows how long a receiver's deliveries ran and waited. receiver.html draws it.
type timesChart struct {
	// History is null if it can't be read. Error then says why.
	History *pages.RunTimes `json:"history"`
	chartState
	drawing `json:"-"`
}

func (r *request) readTimesChart(report *ops.Report, receiver string, shown chartRange) *timesChart {
	c := &timesChart{}
	if c.History, c.chartState = readForChart(r, r.histories.RunTimes, report, receiver, shown); c.History != nil {
		c.draw(shown)
	}
	return c
}

func (c *timesChart) draw(shown chartRange) {
	var starts []time.Time
	var runs, waits []pages.Spread
	for _, period := range c.History.Periods {
		starts, runs, waits = append(starts, period.At), append(runs, period.Run), append(waits, period.Wait)
	}
	c.drawing = newDrawing(shown, starts,
		timesPanel("run time", runs, c.History.Total.Run), timesPanel("wait", waits, c.History.Total.Wait))
}

func timesPanel(what string, spreads []pages.Spread, total pages.Spread) panel {
	line := func(name, label string, value func(pages.Spread) float64) series {
		s := series{Name: name, Label: label + " " + what, text: preciseSpan, unknown: "no runs"}
		if total.Count > 0 {
			s.Total = preciseSpan(value(total))
		}
		for _, spread := range spreads {
			if spread.Count == 0 {
				s.values = append(s.values, math.NaN())
			} else {
				s.values = append(s.values, value(spread))
			}
		}
		return s
	}
	p := panel{Name: "times", Series: []series{
		line("median", "Median", func(s pages.Spread) float64 { return s.Median }),
		line("p99", "p99", func(s pages.Spread) float64 { return s.P99 }),
	}}
	name, length := unitFor(ceiling(p.Series...))
	p.Unit = title(what) + ", in " + name
	return p.scaled(length.Seconds(), 4)
}

// unitFor returns the unit for an axis that goes up to a number of seconds.
func unitFor(seconds float64) (name string, length time.Duration) {
	switch {
	case seconds < 2:
		return "milliseconds", time.Millisecond
	case seconds < 180:
		return "seconds", time.Second
	case seconds < 3*3600:
		return "minutes", time.Minute
	}
	return "hours", time.Hour
}
