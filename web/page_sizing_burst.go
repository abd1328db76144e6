package web

import (
	"fmt"
	"html/template"
	"math"
	"time"

	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/planner/plot"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/sizing"
)

// burstData is what happens to a backlog that relays without a window enqueue at once.
type burstData struct {
	Text    string          `json:"text"`
	End     sizing.End      `json:"end"`
	Samples []sizing.Sample `json:"samples"`
	Chart   template.HTML   `json:"-"`
}

const (
	simulatedRows   = 2000   // of which each can stand for many
	simulatedEvents = 25_000 // take at most about 50 ms
	burstSamples    = 400
)

// simulate simulates a burst. So that this is quick, one row and one worker can stand for
// many: the rate of the workers, the variation of the total and the cost of stale messages stay
// the same.
func simulate(load sizing.Load) (*burstData, error) {
	load.Backlog = max(1, load.Backlog)
	each := math.Max(1, float64(load.Backlog)/simulatedRows)
	workers := math.Max(1, math.Round(float64(load.Workers)/each))
	longer := workers * each / float64(load.Workers) // than a real run
	s := sizing.Simulation{
		Rows: int(math.Round(float64(load.Backlog) / each)), Workers: int(workers),
		Run: scale(load.Run, longer), CV: load.CV / math.Sqrt(each), StaleCost: scale(load.StaleCost, longer),
		Lease: load.Lease, RunLease: 24 * time.Hour, RateLimit: load.RateLimit / each,
		Relays: 1, Batch: simulatedRows, NoWindow: true,
		Poll:      max(time.Second, scale(load.Run, float64(load.Backlog)/float64(load.Workers)/simulatedRows)),
		MaxEvents: simulatedEvents,
	}
	var all []sizing.Sample
	s.Watch = func(sample sizing.Sample) {
		sample.Settled = many(sample.Settled, each)
		sample.Queued = many(sample.Queued, each)
		sample.StaleMessages = many(sample.StaleMessages, each)
		all = append(all, sample)
	}
	result, err := sizing.Simulate(s)
	if err != nil {
		return nil, refuse("%w", err)
	}
	b := &burstData{End: result.End}
	last := all[len(all)-1]
	for i := 0; i < len(all)-1; i += len(all)/burstSamples + 1 {
		b.Samples = append(b.Samples, all[i])
	}
	b.Samples = append(b.Samples, last)
	b.draw(load, last)
	return b, nil
}

func scale(d time.Duration, by float64) time.Duration {
	return time.Duration(math.Max(1, float64(d)*by))
}

func many(n int, each float64) int { return int(math.Round(float64(n) * each)) }

func (b *burstData) draw(load sizing.Load, last sizing.Sample) {
	open := plot.Line{Name: "Unfinished", Color: plot.Blue}
	queued := plot.Line{Name: "In the queue", Color: plot.Blue}
	stale := plot.Line{Name: "Stale so far", Color: plot.Red}
	most := 0
	for _, sample := range b.Samples {
		add := func(line *plot.Line, n int) {
			line.Points = append(line.Points, plot.Point{X: sample.At, Y: float64(n)})
		}
		add(&open, load.Backlog-sample.Settled)
		add(&queued, sample.Queued)
		add(&stale, sample.StaleMessages)
		most = max(most, sample.Queued, sample.StaleMessages)
	}
	b.Text = b.describe(last)
	end := "Finished: "
	if b.End != sizing.EndSettled {
		end = "Stopped: "
	}
	chart := plot.Chart{
		Title: "A simulated burst with --no-window", Subtitle: b.Text,
		XLabel: "Time since the burst (seconds)", XMax: plot.Limit(last.At, 5),
		Panels: []plot.Panel{
			{Label: "Deliveries", Max: plot.Limit(float64(load.Backlog), 5), Lines: []plot.Line{open}},
			{Label: "Messages", Max: plot.Limit(float64(most), 5), Lines: []plot.Line{queued, stale}},
		},
		Marks: []plot.Mark{{X: last.At, Color: plot.Black, Label: end + planner.Short(last.At)}},
	}
	if lease := load.Lease.Seconds(); lease < last.At {
		chart.Marks = append(chart.Marks, plot.Mark{
			X: lease, Color: plot.Red, Label: "Leases expire: " + planner.Short(lease),
		})
	}
	b.Chart = inline(chart)
}

func (b *burstData) describe(last sizing.Sample) string {
	finished := words.Count(last.Settled, "delivery has", "deliveries have") + " finished"
	stale := "no message goes stale"
	if last.StaleMessages > 0 {
		stale = planner.Count(last.StaleMessages) + " messages go stale"
	}
	switch b.End {
	case sizing.EndSettled:
		return fmt.Sprintf("All deliveries finish in %s, and %s.", planner.Short(last.At), stale)
	case sizing.EndCollapsed:
		return fmt.Sprintf("The backlog never clears: once %s, workers only get stale messages.", finished)
	}
	return fmt.Sprintf("The simulation stops after %s, when %s, and %s.", planner.Short(last.At), finished, stale)
}
