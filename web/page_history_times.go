package web

import (
	"math"
	"time"

	"github.com/waybill-go/waybill/internal/planner/plot"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/ops"
)

// timesChart shows how long a receiver's deliveries ran and waited. receiver.html shows it.
type timesChart struct {
	// History is null if it can't be read. Error then says why.
	History *console.RunTimes `json:"history"`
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
	var runs, waits []console.Spread
	for _, period := range c.History.Periods {
		starts, runs, waits = append(starts, period.At), append(runs, period.Run), append(waits, period.Wait)
	}
	t := newTimeline(shown, starts)
	t.addTimes("run time", runs, c.History.Total.Run)
	t.addTimes("wait", waits, c.History.Total.Wait)
	c.drawing = t.drawing()
}

func (t *timeline) addTimes(what string, spreads []console.Spread, total console.Spread) {
	of := func(line plot.Line, value func(console.Spread) float64) series {
		s := series{Line: line, total: preciseSpan(value(total)), text: preciseSpan, unknown: "no runs"}
		if total.Count == 0 {
			s.total = ""
		}
		for _, spread := range spreads {
			if spread.Count == 0 {
				s.add(math.NaN())
			} else {
				s.add(value(spread))
			}
		}
		return s
	}
	median := of(plot.Line{Name: "Median " + what, Color: plot.Blue}, func(s console.Spread) float64 { return s.Median })
	p99 := of(plot.Line{Name: "p99 " + what, Color: plot.Amber, Dashes: plot.Dashed}, func(s console.Spread) float64 { return s.P99 })
	unit, name := plot.TimeUnit(highest(median, p99))
	t.addPanel(plot.Panel{Label: title(what) + ", in " + name, Height: 114}, unit, median, p99)
}
