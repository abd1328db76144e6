package web

import (
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/planner/plot"
	"github.com/waybill-go/waybill/internal/status/pages"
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

// chart is the history of one receiver or of all. part_chart.html draws it.
type chart struct {
	Range string `json:"range"` // hour, day or week
	// History is null if it cannot be read. Error then says why.
	History *pages.History `json:"history"`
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
		c.draw(shown)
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
	return !slices.ContainsFunc(c.History.Periods, func(p pages.Period) bool { return p.Minutes > 0 })
}

// draw shows rates instead of counts, so that a period with missing minutes does not look like a drop.
func (c *chart) draw(shown chartRange) {
	each := func(name, label string, total int64, value func(pages.Period) float64) series {
		s := series{Name: name, Label: label, Total: number(total), unknown: "unknown"}
		s.text = func(perMinute float64) string { return strings.TrimSuffix(rate(perMinute), ".0") + "/min" }
		for _, period := range c.History.Periods {
			s.values = append(s.values, value(period))
		}
		return s
	}
	total := c.History.Total
	rates := panel{Name: "rates", Unit: c.Nouns.Say("Deliveries per minute"), Series: []series{
		each("arrived", "Arrived", total.Arrived, func(p pages.Period) float64 { return perMinute(p.Arrived, p.Counted) }),
		each("succeeded", "Succeeded", total.Succeeded, func(p pages.Period) float64 { return perMinute(p.Succeeded, p.Minutes) }),
		each("failed", "Failed attempts", total.Errors, func(p pages.Period) float64 { return perMinute(p.Errors, p.Minutes) }),
	}}
	if total.Expired > 0 {
		expired := func(p pages.Period) float64 { return perMinute(p.Expired, p.Minutes) }
		rates.Series = append(rates.Series, each("expiries", "Expired", total.Expired, expired))
	}
	if total.Cancelled > 0 {
		cancelled := func(p pages.Period) float64 { return perMinute(p.Cancelled, p.Minutes) }
		rates.Series = append(rates.Series, each("cancels", "Cancelled", total.Cancelled, cancelled))
	}
	backlog := each("backlog", "Backlog", 0, func(p pages.Period) float64 {
		if p.Counted == 0 {
			return math.NaN()
		}
		return float64(p.Backlog)
	})
	backlog.Total, backlog.text = "", plot.Number
	owed := panel{Name: "owed", Unit: c.Nouns.Say("Unfinished deliveries"), Series: []series{backlog}}
	var starts []time.Time
	for _, period := range c.History.Periods {
		starts = append(starts, period.At)
	}
	c.drawing = newDrawing(shown, starts, rates.scaled(1, 4), owed.scaled(1, 2))
	c.addGaps()
}

// curve returns the lines of the small chart in the row of a receiver. It leaves out the current minute.
func curve(hour []pages.Minute) []line {
	succeeded, arrived := series{Name: "succeeded"}, series{Name: "arrived"}
	for _, minute := range hour[:len(hour)-1] {
		done, in := float64(minute.Done), float64(minute.In)
		if minute.Unknown {
			done, in = math.NaN(), math.NaN()
		}
		succeeded.values = append(succeeded.values, done)
		arrived.values = append(arrived.values, in)
	}
	top := max(1, ceiling(succeeded, arrived))
	return []line{succeeded.line(top), arrived.line(top)}
}

func perMinute(count int64, minutes int) float64 {
	if minutes == 0 {
		return math.NaN()
	}
	return float64(count) / float64(minutes)
}

// addGaps marks the space between the known periods on both sides of unknown ones.
func (c *chart) addGaps() {
	periods := c.History.Periods
	for i := 0; i < len(periods); i++ {
		first := i
		for i < len(periods) && periods[i].Minutes == 0 {
			i++
		}
		if i > first {
			from, to := position(first-1, len(periods)), position(i, len(periods))
			c.Gaps = append(c.Gaps, gap{At: percent(from), Width: percent(to - from)})
		}
	}
}
