package planner

import (
	"fmt"
	"math"
	"time"

	"github.com/waybill-go/waybill/internal/planner/plot"
	"github.com/waybill-go/waybill/sizing"
)

// Chart compares queue leases of different lengths for relays without a window. It shows the number of stale
// messages, and the time until all deliveries have finished.
func (r *Report) Chart(points int) (chart plot.Chart, err error) {
	if r.endless { // draw the backlog alone
		alone, _ := sizing.Size(r.Load) // it has accepted this load
		r = &Report{Answer: alone}
	}
	most := plot.Limit(1.15*max(r.Lease, min(r.Judged, 3*r.Lease)), 10)
	rows := float64(r.Load.Backlog)
	finish := plot.Line{Name: "All finished after", Color: plot.Red}
	stale := plot.Line{Name: "Stale messages", Color: plot.Red}
	for i := range points {
		lease := most * float64(i+1) / float64(points)
		load := r.Load
		load.Lease = time.Duration(lease * float64(time.Second))
		other, err := sizing.Size(load)
		if err != nil {
			return chart, err
		}
		seconds, messages := other.Finish, float64(other.StaleMessages)
		if !other.Converges { // leaves a gap in both lines
			seconds, messages = math.NaN(), math.NaN()
		}
		finish.Points = append(finish.Points, plot.Point{X: lease, Y: seconds})
		stale.Points = append(stale.Points, plot.Point{X: lease, Y: messages})
	}
	wait := plot.Line{
		Name: "Wait with reserve", Color: plot.Blue, Points: []plot.Point{{X: 0, Y: r.Wait}, {X: most, Y: r.Wait}},
	}
	chart = plot.Chart{
		Title:    "Queue leases with --no-window",
		Subtitle: fmt.Sprintf("The lease has to cover the longest wait in the queue and a reserve, %s in all.", Short(r.Wait)),
		XLabel:   "Queue lease (seconds)",
		XMax:     most,
		Panels: []plot.Panel{
			{Label: "Seconds", Max: plot.Limit(2*r.Wait, 5), Lines: []plot.Line{wait, finish}},
			{Label: "Messages", Max: plot.Limit(1.5*rows, 5), Lines: []plot.Line{stale}},
		},
		Marks: []plot.Mark{{X: r.Lease, Color: plot.Green, Label: "Recommended: " + Span(r.Lease)}},
	}
	if r.Judged != r.Lease {
		chart.Marks = append(chart.Marks, plot.Mark{
			X: min(r.Judged, most), Color: plot.Black, Label: "Yours: " + Span(r.Judged),
		})
	}
	return chart, nil
}
