package web

import (
	"html/template"
	"strings"

	"github.com/waybill-go/waybill/internal/planner/plot"
)

// picture is the answer for a scenario, as the page shows it.
type picture struct {
	Answer  string
	Notes   []string // that explain the answer
	Chart   plot.Chart
	Drawing template.HTML
}

func newPicture(lane *lanePage) *picture {
	report := lane.Plan.Advice
	paragraphs := report.Paragraphs()
	p := &picture{Answer: paragraphs[0][0], Notes: paragraphs[0][1:], Chart: report.Chart()}
	p.Drawing = inWidths(p.Chart, 554, 342)
	for _, lines := range paragraphs[1:] {
		p.Notes = append(p.Notes, strings.Join(lines, " "))
	}
	p.Notes = append(p.Notes, report.Input())
	return p
}
