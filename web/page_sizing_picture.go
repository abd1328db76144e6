package web

import (
	"html/template"
	"strings"

	"github.com/waybill-go/waybill/internal/planner/plot"
)

// picture is the answer for a scenario, as the page shows it.
type picture struct {
	Tone    string // of the answer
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
	p.Tone = map[string]string{plot.Green: "good", plot.Amber: "warn", plot.Red: "bad"}[report.Rating()]
	if heldUp := lane.Limits != "" || len(lane.halts) > 0; heldUp && p.Tone == "good" {
		p.Tone = ""
	}
	return p
}
