package web

import (
	"encoding/json"
	"html/template"
	"math"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/planner/plot"
)

// drawing is a history as a page shows it.
type drawing struct {
	SVG    template.HTML
	Labels []string // of all series
	Values string   // for charts.js: for each period, its time and then the value of each series
}

// series is a line with a point for each period. NaN is unknown.
type series struct {
	plot.Line
	total   string // for the legend
	text    func(float64) string
	unknown string
}

func (s *series) add(value float64) {
	s.Points = append(s.Points, plot.Point{X: float64(len(s.Points)), Y: value})
}

// timeline is a chart whose x axis counts periods.
type timeline struct {
	plot.Chart
	labels []string
	values [][]string
}

// newTimeline gets the start of each period.
func newTimeline(shown chartRange, starts []time.Time) *timeline {
	t := &timeline{Chart: plot.Chart{XLabel: "Time in UTC, up to the last full minute", XMax: float64(len(starts) - 1)}}
	layout, step := "15:04", starts[1].Sub(starts[0])
	if shown.tick >= 24*time.Hour {
		layout = "Mon 2"
	}
	for i, at := range starts {
		at = at.UTC()
		if at.Truncate(shown.tick).Equal(at) {
			t.Ticks = append(t.Ticks, plot.Mark{X: float64(i), Label: at.Format(layout)})
		}
		name := at.Format("15:04 UTC")
		if step > time.Minute {
			name = at.Format("Mon 2 Jan, 15:04") + at.Add(step).Format("–15:04 UTC")
		}
		t.values = append(t.values, []string{name})
	}
	return t
}

// addPanel adds series whose axis counts in a unit.
func (t *timeline) addPanel(p plot.Panel, unit float64, all ...series) {
	p.Max = plot.Limit(max(4, highest(all...)/unit), 4)
	var legend []string
	for _, s := range all {
		t.labels = append(t.labels, s.Name)
		for i, point := range s.Points {
			text := s.unknown
			if !math.IsNaN(point.Y) {
				text = s.text(point.Y)
			}
			t.values[i], s.Points[i].Y = append(t.values[i], text), point.Y/unit
		}
		s.Name = strings.TrimSpace(s.Name + " " + s.total)
		p.Lines, legend = append(p.Lines, s.Line), append(legend, s.Name)
	}
	t.Title += p.Label + ": " + strings.Join(legend, ", ") + ". " // for screen readers
	t.Panels = append(t.Panels, p)
}

func (t *timeline) drawing() drawing {
	values, _ := json.Marshal(t.values) // cannot fail on text
	return drawing{SVG: inWidths(t.Chart, 1140, 660, 342), Labels: t.labels, Values: string(values)}
}

// highest returns the largest known value of the series, or 0.
func highest(all ...series) (most float64) {
	for _, s := range all {
		for _, point := range s.Points {
			if point.Y > most { // unlike max, this skips NaN
				most = point.Y
			}
		}
	}
	return most
}
