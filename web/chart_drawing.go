package web

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/planner/plot"
)

// drawing is a stack of panels above one time axis. part_chart.html turns it into SVG.
type drawing struct {
	Panels []panel
	Ticks  []tick // of the time axis
	Gaps   []gap
	Values string // for charts.js: for each period, its time and then the value of each series
}

// panel has series with the same unit.
type panel struct {
	Name, Unit string
	Series     []series

	Ticks []tick
	Lines []line
	Peaks []tick // where a value is above the axis; only the highest has a label
}

// series has a value for each period. NaN is unknown.
type series struct {
	Name         string // its class in charts.css
	Label, Total string // for the legend
	values       []float64
	text         func(float64) string
	unknown      string
}

// tick is a label at a percentage of the width or the height.
type tick struct{ At, Label string }

// line has paths for a box of 100 by 100.
type line struct{ Name, Path, Area, Dots string }

// gap is a time without figures, in percent of the width.
type gap struct{ At, Width string }

// newDrawing gets the start of each period.
func newDrawing(shown chartRange, starts []time.Time, panels ...panel) drawing {
	d := drawing{Panels: panels}
	layout := "15:04"
	if shown.tick >= 24*time.Hour {
		layout = "Mon 2"
	}
	step := starts[1].Sub(starts[0])
	var rows [][]string
	for i, at := range starts {
		at = at.UTC()
		if at.Truncate(shown.tick).Equal(at) {
			d.Ticks = append(d.Ticks, tick{At: percent(position(i, len(starts))), Label: at.Format(layout)})
		}
		row := []string{at.Format("15:04 UTC")}
		if step > time.Minute {
			row[0] = at.Format("Mon 2 Jan, 15:04") + at.Add(step).Format("–15:04 UTC")
		}
		for _, p := range panels {
			for _, s := range p.Series {
				if math.IsNaN(s.values[i]) {
					row = append(row, s.unknown)
				} else {
					row = append(row, s.text(s.values[i]))
				}
			}
		}
		rows = append(rows, row)
	}
	text, _ := json.Marshal(rows) // cannot fail on text
	d.Values = string(text)
	return d
}

// highest returns the highest value of each period, which is NaN if all are unknown.
func highest(all ...series) []float64 {
	most := slices.Clone(all[0].values)
	for _, s := range all[1:] {
		for i, value := range s.values {
			if value > most[i] || math.IsNaN(most[i]) {
				most[i] = value
			}
		}
	}
	return most
}

// ceiling returns the value up to which an axis should go. One import can be fifty times the usual traffic, and would
// flatten everything else. So if the highest 5% of the periods tower above the others, the axis leaves them out.
func ceiling(all ...series) float64 {
	busy := slices.DeleteFunc(highest(all...), func(value float64) bool { return !(value > 0) })
	if len(busy) == 0 {
		return 0
	}
	slices.Sort(busy)
	most, usual := busy[len(busy)-1], busy[len(busy)-1-len(busy)/20]
	if most > 3*usual {
		return 1.2 * usual
	}
	return most
}

// scaled returns the panel with its lines, and with an axis that has a number of steps and counts in a unit.
func (p panel) scaled(unit float64, steps int) panel {
	step := math.Ceil(plot.Limit(max(1, ceiling(p.Series...)/unit/float64(steps)), 4))
	for i := range steps + 1 {
		p.Ticks = append(p.Ticks, tick{At: percent(1 - float64(i)/float64(steps)), Label: short(step * float64(i))})
	}
	top := step * float64(steps) * unit
	for _, s := range p.Series {
		p.Lines = append(p.Lines, s.line(top))
	}
	most, peak, labelled := highest(p.Series...), top, 0
	for i, value := range most {
		if value > peak {
			peak, labelled = value, len(p.Peaks)
		}
		if value > top {
			p.Peaks = append(p.Peaks, tick{At: percent(position(i, len(most)))})
		}
	}
	if p.Peaks != nil {
		p.Peaks[labelled].Label = p.Series[0].text(peak)
	}
	return p
}

// line interrupts the paths at unknown values, and cuts them off at top. A single known value is a dot.
func (s series) line(top float64) line {
	var path, area, dots strings.Builder
	known := func(i int) bool { return i >= 0 && i < len(s.values) && !math.IsNaN(s.values[i]) }
	for i, value := range s.values {
		if !known(i) {
			continue
		}
		x := 100 * position(i, len(s.values))
		point := fmt.Sprintf("%.2f,%.1f", x, 100-100*min(1, value/top))
		if !known(i - 1) {
			path.WriteString("M" + point)
			fmt.Fprintf(&area, "M%.2f,100", x)
		}
		path.WriteString("L" + point)
		area.WriteString("L" + point)
		if !known(i + 1) {
			area.WriteString("V100Z")
		}
		if !known(i-1) && !known(i+1) {
			dots.WriteString("M" + point + "h0")
		}
	}
	return line{Name: s.Name, Path: path.String(), Area: area.String(), Dots: dots.String()}
}

// position returns the share of the width that is left of a period.
func position(period, periods int) float64 {
	return min(1, max(0, float64(period)/float64(periods-1)))
}

func percent(share float64) string { return fmt.Sprintf("%.2f%%", 100*share) }

// short writes a number for an axis, as in 12.5k.
func short(value float64) string {
	switch {
	case value >= 1e6:
		return plot.Number(value/1e6) + "M"
	case value >= 1e4:
		return plot.Number(value/1e3) + "k"
	}
	return plot.Number(value)
}
