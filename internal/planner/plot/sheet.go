package plot

import (
	"cmp"
	"slices"
)

// Sheet is a document that needs no page around it: a title, a row of figures, and charts in two columns.
type Sheet struct {
	Title, Subtitle string
	Figures         []Figure
	Charts          []Chart
	Footnote        string
}

// Figure is a result that stands out.
type Figure struct {
	Label, Value, Note string
	Color              string // of the value; empty is Black
}

const (
	margin     = 28.0
	sheetWidth = 1120.0
)

// SVG returns the sheet as a document.
func (s Sheet) SVG() string {
	return s.document(sheetWidth, func(on *svg, y float64) float64 {
		const inner = sheetWidth - 2*margin
		rule := func(y float64) { on.line([]Point{{margin, y}, {margin + inner, y}}, grid, 1, "") }
		rule(y)
		bottom := y
		for i, figure := range s.Figures {
			wide := inner / float64(len(s.Figures))
			x := margin + wide*float64(i)
			on.text(x, y+26, figure.Label, style{size: small, color: quiet})
			on.text(x, y+54, figure.Value, style{size: 24, color: cmp.Or(figure.Color, Black), bold: true})
			bottom = max(bottom, on.paragraph(x, y+57, wide, figure.Note, style{size: small, color: quiet})+16)
		}
		rule(bottom)
		for pair := range slices.Chunk(s.Charts, 2) {
			y = bottom + 10
			below := y // the headings of both charts, so that their panels are at the same height
			wide := (inner+margin)/float64(len(pair)) - margin
			for i, chart := range pair {
				x := margin + float64(i)*(wide+margin)
				title := on.paragraph(x, y, wide, chart.Title, style{size: 15, color: Black, bold: true})
				below = max(below, on.paragraph(x, title, wide, chart.Subtitle, style{size: small, color: quiet}))
			}
			for i, chart := range pair {
				chart.Width = wide
				bottom = max(bottom, chart.draw(on, margin+float64(i)*(wide+margin), below+14)+10)
			}
		}
		return on.paragraph(margin, bottom, inner, s.Footnote, style{size: small, color: quiet})
	})
}

// document puts the title above a body, which gets its upper end and returns its lower one.
func (s Sheet) document(width float64, body func(on *svg, y float64) float64) string {
	on := &svg{}
	y := on.paragraph(margin, margin-10, width-2*margin, s.Title, style{size: 18, color: Black, bold: true})
	y = on.paragraph(margin, y+3, width-2*margin, s.Subtitle, style{size: plain, color: quiet})
	return on.document(s.Title, s.Subtitle, width, body(on, y+18)+margin-6)
}
