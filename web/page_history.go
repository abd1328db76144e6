package web

import (
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/planner/plot"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/ops"
)

// chartRange is a choice above the chart.
type chartRange struct {
	Name string
	span time.Duration
	tick time.Duration // between the labels of the time axis
}

var chartRanges = []chartRange{
	{"hour", time.Hour, 10 * time.Minute},
	{"day", 24 * time.Hour, 3 * time.Hour},
	{"week", 7 * 24 * time.Hour, 24 * time.Hour},
}

func (r *request) chartRange() (chartRange, error) {
	name := r.FormValue("range")
	for _, choice := range chartRanges {
		if name == choice.Name || name == "" {
			return choice, nil
		}
	}
	return chartRange{}, refuse("range=%.100s is unknown: use hour, day or week", name)
}

// chart is the history of one receiver or of all. part_history.html shows it.
type chart struct {
	Range string `json:"range"` // hour, day or week
	// History is null if it cannot be read. Error then says why.
	History *console.History `json:"history"`
	chartState

	Receiver string       `json:"-"`
	Nouns    phrase.Nouns `json:"-"`
	Since    string       `json:"-"` // the range for the page of errors
	drawing  `json:"-"`
}

func (r *request) readChart(report *ops.Report, receiver string, shown chartRange) *chart {
	c := &chart{Range: shown.Name, Receiver: receiver, Since: fmt.Sprint(shown.span.Hours(), "h")}
	c.Nouns = r.nounsFor(receiver)
	if c.History, c.chartState = readForChart(r, r.histories.Read, report, receiver, shown); c.History != nil {
		c.drawing = c.timeline(shown).drawing()
	}
	return c
}

// rangeLink leads to the same page with another range.
type rangeLink struct {
	Name, Link string
	Current    bool
}

// Ranges returns the choices above the card with an id.
func (c *chart) Ranges(id string) (all []rangeLink) {
	for _, choice := range chartRanges {
		query := url.Values{"range": {choice.Name}}
		if c.Receiver != "" {
			query.Set("name", c.Receiver)
		}
		all = append(all, rangeLink{choice.Name, "?" + query.Encode() + "#" + id, choice.Name == c.Range})
	}
	return all
}

// Empty reports that there is nothing to draw.
func (c *chart) Empty() bool {
	return !slices.ContainsFunc(c.History.Periods, func(p console.Period) bool { return p.Minutes > 0 })
}

// timeline shows rates instead of counts, so that a period with missing minutes does not look like a drop. Each line has
// its own pattern, so that it can be recognized without colours.
func (c *chart) timeline(shown chartRange) *timeline {
	text := func(perMinute float64) string { return strings.TrimSuffix(rate(perMinute), ".0") + "/min" }
	of := func(line plot.Line, total int64) series {
		return series{Line: line, total: number(total), text: text, unknown: "unknown"}
	}
	total := c.History.Total
	arrived := of(plot.Line{Name: "Arrived", Color: plot.Blue, Dashes: plot.Dashed}, total.Arrived)
	succeeded := of(plot.Line{Name: "Succeeded", Color: plot.Green, Shaded: true}, total.Succeeded)
	failed := of(plot.Line{Name: "Failed attempts", Color: plot.Red, Dashes: "2 3"}, total.Errors)
	expired := of(plot.Line{Name: "Expired", Color: plot.Amber, Dashes: "8 3 2 3"}, total.Expired)
	cancelled := of(plot.Line{Name: "Cancelled", Color: plot.Grey, Dashes: "12 4"}, total.Cancelled)
	backlog := series{Line: plot.Line{Name: "Backlog", Color: plot.Amber, Shaded: true}, text: plot.Number, unknown: "unknown"}
	var starts []time.Time
	for _, p := range c.History.Periods {
		starts = append(starts, p.At)
		arrived.add(perMinute(p.Arrived, p.Counted))
		succeeded.add(perMinute(p.Succeeded, p.Minutes))
		failed.add(perMinute(p.Errors, p.Minutes))
		expired.add(perMinute(p.Expired, p.Minutes))
		cancelled.add(perMinute(p.Cancelled, p.Minutes))
		backlog.add(perMinute(p.Backlog, min(1, p.Counted)))
	}
	rare := slices.DeleteFunc([]series{expired, cancelled}, func(s series) bool { return s.total == "0" })
	t := newTimeline(shown, starts)
	t.addPanel(plot.Panel{Label: c.Nouns.Say("Deliveries per minute"), Height: 160, Areas: c.gaps()}, 1,
		append([]series{arrived, succeeded, failed}, rare...)...)
	t.addPanel(plot.Panel{Label: c.Nouns.Say("Unfinished deliveries"), Height: 76, Areas: c.gaps()}, 1, backlog)
	return t
}

// gaps shades the space between the known periods on both sides of unknown ones.
func (c *chart) gaps() []plot.Area {
	area := plot.Area{Name: "No data", Color: plot.Grey, Opacity: 0.15}
	for i, period := range c.History.Periods {
		if from, to := float64(i-1), float64(i+1); period.Minutes == 0 {
			area.Lower = append(area.Lower, plot.Point{X: from}, plot.Point{X: from, Y: math.Inf(1)},
				plot.Point{X: to, Y: math.Inf(1)}, plot.Point{X: to})
		}
	}
	if area.Lower == nil {
		return nil
	}
	return []plot.Area{area}
}

func perMinute(count int64, minutes int) float64 {
	if minutes == 0 {
		return math.NaN()
	}
	return float64(count) / float64(minutes)
}
