// Package plot draws charts as SVG. A chart has one or more panels with the same x axis. The same input always gives the
// same bytes.
package plot

import (
	"cmp"
	"math"
	"slices"
)

// Readers who are colour-blind can also distinguish these colours.
const (
	Grey  = "#7a7a7a"
	Black = "#1a1a1a"
	Blue  = "#0b62a4"
	Red   = "#b3123c"
	Green = "#1d7a46"
	Amber = "#8a5300"

	quiet = "#4a4a4a"
	grid  = "#e0e0e0"
	paper = "#ffffff"
)

// Chart has one or more panels, and vertical marks across all of them.
type Chart struct {
	// Width is in pixels. 0 is 900, with the title above. With any other width, the title is only
	// for screen readers, because the page around the chart has headings.
	Width    float64
	Title    string
	Subtitle string
	XLabel   string // with the unit
	XMax     float64
	Ticks    []Mark // of the x axis, at equal distances; nil means round numbers
	Panels   []Panel
	Marks    []Mark
}

// Panel has lines and areas with the same y axis. Both are cut off at its edges.
type Panel struct {
	Label  string // with the unit
	Max    float64
	Height float64 // in pixels; 0 is 190
	Lines  []Line
	Areas  []Area
}

// Dashed is the usual value of Line.Dashes.
const Dashed = "6 4"

// Line is a curve. A Y of NaN makes a gap, and a single point between gaps is a dot.
type Line struct {
	Name   string
	Color  string
	Points []Point
	Dashes string // the lengths of its dashes and gaps, in pixels
	Shaded bool   // down to the x axis
}

// Area shades the space between two curves, for example to show uncertainty.
type Area struct {
	Name         string
	Color        string
	Opacity      float64
	Lower, Upper []Point
}

// Point is a point in the units of the axes.
type Point struct{ X, Y float64 }

// Mark is a vertical line. The legend has its label, so the marks of a chart need different colours.
type Mark struct {
	X     float64
	Label string
	Color string
}

// SVG returns the chart as a document.
func (c Chart) SVG() string {
	on := &svg{}
	if c.Width > 0 {
		return on.document(c.Title, c.Subtitle, c.Width, c.draw(on, 0, 0))
	}
	const width, margin = 900, 28
	c.Width = width - 2*margin
	y := on.paragraph(margin, margin-10, c.Width, c.Title, style{size: 18, color: Black, bold: true})
	y = on.paragraph(margin, y+3, c.Width, c.Subtitle, style{size: plain, color: quiet})
	return on.document(c.Title, c.Subtitle, width, c.draw(on, margin, y+18)+margin-6)
}

// The layout is in pixels.
const (
	row         = 20.0 // of text
	panelHeight = 190.0

	small = 12.0
	plain = 13.0
)

type style struct {
	size   float64
	color  string
	bold   bool
	anchor string // "middle" or "end"; by default, a text starts at its position
}

// frame is the place of a panel in the document. It converts the units of the axes to pixels.
type frame struct{ left, right, top, height, xMax, yMax float64 }

func (f frame) bottom() float64 { return f.top + f.height }

func (f frame) at(p Point) Point {
	const far = 1000 // panels away; browsers draw lines to more distant points wrongly
	return Point{f.left + (f.right-f.left)*min(p.X/f.xMax, far), f.bottom() - f.height*min(p.Y/f.yMax, far)}
}

func (f frame) all(points []Point) (pixels []Point) {
	for _, point := range points {
		pixels = append(pixels, f.at(point))
	}
	return pixels
}

// draw draws the chart with its upper left corner at x and y, and returns its lower end.
func (c Chart) draw(on *svg, x, y float64) float64 {
	f := frame{right: x + c.Width - 20, xMax: c.XMax}
	for _, panel := range c.Panels {
		f.left = max(f.left, x+max(textWidth(Number(panel.Max), small), 24)+12)
	}
	for i, panel := range c.Panels {
		on.text(x, y+plain, panel.Label, style{size: small, color: quiet})
		f.top, f.height, f.yMax = y+row+12, cmp.Or(panel.Height, panelHeight), panel.Max
		panel.draw(on, f)
		for _, mark := range c.Marks {
			at := f.at(Point{X: mark.X}).X
			on.line([]Point{{at, f.top}, {at, f.bottom()}}, mark.Color, 1.25, "")
		}
		y = f.bottom()
		if i == len(c.Panels)-1 {
			y = c.axis(on, f)
		}
		y = panel.legend(on, c.Marks, x, y+row, x+c.Width)
		if i < len(c.Panels)-1 {
			y += row
		}
	}
	return y
}

// axis draws the x axis below a panel, and returns its lower end.
func (c Chart) axis(on *svg, f frame) float64 {
	y := f.bottom()
	all, every := c.Ticks, 1+int(56*float64(len(c.Ticks))/(f.right-f.left))
	if all == nil {
		for _, tick := range ticks(c.XMax, max(5, c.Width/80)) {
			all = append(all, Mark{X: tick, Label: Number(tick)})
		}
	}
	for i := 0; i < len(all); i += every {
		at := f.at(Point{X: all[i].X}).X
		on.line([]Point{{at, y}, {at, y + 4}}, Grey, 1, "")
		on.text(at, y+18, all[i].Label, style{size: small, color: quiet, anchor: "middle"})
	}
	on.text((f.left+f.right)/2, y+36, c.XLabel, style{size: small, color: quiet, anchor: "middle"})
	return y + 38
}

// draw draws the grid, the y axis and the data.
func (p Panel) draw(on *svg, f frame) {
	for _, tick := range ticks(p.Max, 5*f.height/panelHeight) {
		at, color := f.at(Point{Y: tick}).Y, grid
		if tick == 0 {
			color = Grey
		}
		on.line([]Point{{f.left, at}, {f.right, at}}, color, 1, "")
		on.text(f.left-8, at+4, Number(tick), style{size: small, color: quiet, anchor: "end"})
	}
	on.begin(f.left, f.top-2, f.right-f.left, f.height+4)
	for _, area := range p.Areas {
		upper := f.all(area.Upper)
		slices.Reverse(upper)
		on.polygon(append(f.all(area.Lower), upper...), area.Color, area.Opacity)
	}
	var dots []Line
	for _, line := range p.Lines {
		var piece []Point
		for _, point := range slices.Concat(line.Points, []Point{{Y: math.NaN()}}) {
			if !math.IsNaN(point.Y) {
				piece = append(piece, point)
				continue
			}
			if len(piece) > 1 && line.Shaded {
				on.polygon(f.all(append(piece, Point{X: piece[len(piece)-1].X}, Point{X: piece[0].X})), line.Color, 0.12)
			}
			if len(piece) > 1 {
				on.line(f.all(piece), line.Color, 2.25, line.Dashes)
			} else if len(piece) == 1 {
				dots = append(dots, Line{Color: line.Color, Points: piece})
			}
			piece = nil
		}
	}
	on.end()
	for _, dot := range dots {
		if dot.Points[0].Y <= p.Max {
			on.dot(f.at(dot.Points[0]), dot.Color)
		}
	}
}

// legend names the lines, areas and marks in as many rows as they need, and returns its lower end.
func (p Panel) legend(on *svg, marks []Mark, left, y, right float64) float64 {
	x := left
	entry := func(name string, key func()) {
		wide := 26 + textWidth(name, small)
		if x > left && x+wide > right {
			x, y = left, y+row
		}
		key()
		on.text(x+26, y, name, style{size: small, color: Black})
		x += wide + 14
	}
	for _, line := range p.Lines {
		entry(line.Name, func() { on.line([]Point{{x, y - 4}, {x + 20, y - 4}}, line.Color, 2.25, line.Dashes) })
	}
	for _, area := range p.Areas {
		entry(area.Name, func() {
			on.polygon([]Point{{x, y - 10}, {x + 20, y - 10}, {x + 20, y + 2}, {x, y + 2}}, area.Color, area.Opacity)
		})
	}
	for _, mark := range marks {
		entry(mark.Label, func() { on.line([]Point{{x + 18, y - 11}, {x + 18, y + 3}}, mark.Color, 2.25, "") })
	}
	return y + 6
}

// ticks returns about the wanted number of round numbers from 0 to most.
func ticks(most, wanted float64) []float64 {
	step := round(most / wanted)
	if step == 2.5 { // an axis may count whole things
		step = 2
	}
	var all []float64
	for i := 0; float64(i)*step <= most*(1+1e-9); i++ {
		all = append(all, float64(i)*step)
	}
	return all
}

// Limit returns a round number at or a little above most, and never 0. It ends an axis with about the
// wanted number of steps.
func Limit(most float64, wanted int) float64 {
	step := round(most / float64(wanted))
	return step * max(1, math.Ceil(most/step*(1-1e-9)))
}

// TimeUnit returns the unit for an axis of that length, in seconds and by name.
func TimeUnit(seconds float64) (float64, string) {
	const hour, day = 3600, 24 * 3600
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

// round rounds up to 1, 2, 2.5 or 5 times a power of ten.
func round(value float64) float64 {
	if !(value > 0) || math.IsInf(value, 1) {
		return 1
	}
	power := math.Pow(10, math.Floor(math.Log10(value)))
	for _, digit := range []float64{1, 2, 2.5, 5} {
		if digit*power >= value*(1-1e-9) {
			return digit * power
		}
	}
	return 10 * power
}

// textWidth estimates the width of a text in a sans-serif font.
func textWidth(text string, size float64) float64 { return 0.56 * size * float64(len([]rune(text))) }
