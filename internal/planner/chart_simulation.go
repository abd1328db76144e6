package planner

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/planner/plot"
	"github.com/waybill-go/waybill/sizing"
)

// timelineSamples is the most samples that a Timeline keeps, about one for every two pixels.
const timelineSamples = 400

// Timeline records a simulation for a chart. A simulation has millions of events, and its end is not known at its
// start. So a full Timeline drops every second sample, and keeps later ones at the resulting distance.
type Timeline struct {
	samples []sizing.Sample
	gap     float64 // seconds between two samples, at least
	last    sizing.Sample
}

// Watch is the function for sizing.Simulation.Watch.
func (t *Timeline) Watch(sample sizing.Sample) {
	// Several events can have the same time. Only the state after the last of them is visible.
	previous := t.last
	t.last = sample
	if sample.At == previous.At || (len(t.samples) > 0 && previous.At < t.samples[len(t.samples)-1].At+t.gap) {
		return
	}
	t.samples = append(t.samples, previous)
	if len(t.samples) == timelineSamples {
		for i := range timelineSamples / 2 {
			t.samples[i] = t.samples[2*i]
		}
		t.samples = t.samples[:timelineSamples/2]
		t.gap = previous.At / (timelineSamples / 2)
	}
}

// points returns one value of each sample. unit is that of the x axis, in seconds.
func (t *Timeline) points(unit float64, value func(sizing.Sample) int) (points []plot.Point) {
	for _, sample := range t.samples {
		points = append(points, plot.Point{X: sample.At / unit, Y: float64(value(sample))})
	}
	return append(points, plot.Point{X: t.last.At / unit, Y: float64(value(t.last))})
}

// WindowChart compares two runs of the same simulation over time, without and with the window.
func WindowChart(title string, s sizing.Simulation, without, with *Timeline) plot.Chart {
	end := max(without.last.At, with.last.At, 1)
	unit, unitName := plot.TimeUnit(end)
	panel := func(label string, value func(sizing.Sample) int) plot.Panel {
		lines := []plot.Line{
			{Name: "Without the window", Color: plot.Red, Points: without.points(unit, value)},
			{Name: "With the window", Color: plot.Blue, Points: with.points(unit, value)},
		}
		most := 5.0 // the smallest axis with whole numbers
		for _, line := range lines {
			for _, point := range line.Points {
				most = max(most, point.Y)
			}
		}
		return plot.Panel{Label: label, Max: plot.Limit(most, 5), Lines: lines}
	}
	chart := plot.Chart{
		Title: title,
		Subtitle: fmt.Sprintf("Without the window, %s deliveries finish in %s. With the window, %s finish in %s.",
			plot.Number(float64(without.last.Settled)), Short(without.last.At),
			plot.Number(float64(with.last.Settled)), Short(with.last.At)),
		XLabel: "Time (" + unitName + ")",
		XMax:   plot.Limit(end/unit, 10),
		Panels: []plot.Panel{
			panel("Messages in the queue", func(s sizing.Sample) int { return s.Queued }),
			panel("Stale messages that workers have refused", func(s sizing.Sample) int { return s.StaleMessages }),
			panel("Finished deliveries", func(s sizing.Sample) int { return s.Settled }),
		},
	}
	if lease := s.Lease.Seconds(); lease < end {
		chart.Marks = []plot.Mark{{X: lease / unit, Color: plot.Grey, Label: "Queue lease: " + Span(lease)}}
	}
	return chart
}
