package web

import (
	"encoding/base64"
	"fmt"
	"html/template"
	"strings"

	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/planner/plot"
)

// picture is the answer for a scenario, as the page shows it.
type picture struct {
	plot.Sheet
	Tone          string // of the answer
	Answer        string
	Notes         []string // that explain the answer
	Backlog, Wait template.HTML
	File          template.URL // the same picture as from bridge size --plot
}

func newPicture(lane *lanePage) (*picture, error) {
	report := lane.Plan.Advice
	sheet, err := planner.SheetOf(report, lane.Name())
	if err != nil {
		return nil, refuse("%w", err)
	}
	p := &picture{
		Sheet: sheet, Backlog: inline(sheet.Charts[0]), Wait: inline(sheet.Charts[1]),
		File: template.URL("data:image/svg+xml;base64," + base64.StdEncoding.EncodeToString([]byte(sheet.SVG()))),
	}
	p.Footnote = report.Input() // the file's footnote also has notes, which the page lists one by one
	paragraphs := report.Paragraphs()
	p.Answer, p.Notes = paragraphs[0][0], paragraphs[0][1:]
	if sheet.Subtitle != "" { // it is the first note
		p.Notes = p.Notes[1:]
	}
	for _, lines := range paragraphs[1:] {
		p.Notes = append(p.Notes, strings.Join(lines, " "))
	}
	if heldUp := lane.Limits != "" || len(lane.halts) > 0; heldUp && sheet.Figures[0].Color == plot.Green {
		p.Figures[0].Color = ""
	}
	p.Tone = p.ToneOf(p.Figures[0])
	if lane.Form.NoWindow {
		lane.Plan.Leases = inline(sheet.Charts[2])
	}
	return p, nil
}

// ToneOf returns the class that gives a tile the colour of its figure.
func (*picture) ToneOf(figure plot.Figure) string {
	return map[string]string{plot.Green: "good", plot.Amber: "warn", plot.Red: "bad"}[figure.Color]
}

// inline draws a chart for a page, with its heading.
func inline(chart plot.Chart) template.HTML {
	escaped := template.HTMLEscapeString
	heading := fmt.Sprintf("<figcaption><h2>%s</h2><p>%s</p></figcaption>", escaped(chart.Title), escaped(chart.Subtitle))
	return template.HTML(heading) + inWidths(chart, 554, 342)
}
