package main

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/waybill-go/waybill/internal/planner/plot"
)

var queueNames = map[string]string{"asynq": "Asynq", "rabbitmq": "RabbitMQ", "river": "River"}

// describe describes the run.
func (b burst) describe() string {
	text := fmt.Sprintf("%s deliveries become due at once, on %s. Workers run %d receivers at the same time, for %s each.\n"+
		"The queue lease is %s.", count(b.Rows), queueNames[b.Queue], b.Slots, b.Run, b.Lease)
	fault := map[string]string{
		killedWorkers: fmt.Sprintf("all workers are killed, and new ones start %s later", b.Outage),
		lostMessages:  "Redis loses all messages",
		killedRelay:   "one of two relays is killed",
	}[b.Fault]
	if fault != "" {
		text += " When half of the deliveries are settled, " + fault + "."
	}
	return text
}

func (b burst) window() string {
	if b.NoWindow {
		return "without the window"
	}
	return "with the window"
}

// describe describes the outcome.
func (r result) describe() string {
	text := fmt.Sprintf("Up to %s messages waited in the queue %s", count(r.deepest), r.window())
	switch {
	case r.stale() == 0:
		text += fmt.Sprintf(", for up to %s. No message was stale.", span(r.wait))
	case r.NoWindow:
		text += fmt.Sprintf(", and leases expired there.\nThe relay enqueued these deliveries again, so workers got %s stale messages.", count(r.stale()))
	default:
		text += fmt.Sprintf(", for up to %s.\nWorkers got %s stale messages.", span(r.wait), count(r.stale()))
	}
	if r.Fault != noFault {
		text += fmt.Sprintf("\nThe fault began after %s. Workers reached their former speed %s after its end.", span(r.faultAt), span(r.recovery))
	}
	return text + fmt.Sprintf("\nAll deliveries succeeded within %s. At the speed of the workers, %s would be ideal.", span(r.finish), span(r.ideal))
}

func span(d time.Duration) string { return fmt.Sprintf("%.1fs", d.Seconds()) }

func count(n int) string { return plot.Number(float64(n)) }

// writeTable writes a line for each result.
func writeTable(out io.Writer, all []result) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "QUEUE\tFAULT\tWINDOW\tDELIVERIES/S\tIDEAL\tSETTLED\tDEEPEST\tWAIT\tMESSAGES\tSTALE\tPREDICTED\t")
	for _, r := range all {
		window, predicted := "yes", "-"
		if r.NoWindow {
			window = "no"
		}
		if r.predicted != nil {
			predicted = count(*r.predicted)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%.0f\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t\n", r.Queue, r.Fault, window, r.drain, span(r.ideal), span(r.finish),
			count(r.deepest), span(r.wait), count(r.Sent), count(r.stale()), predicted)
	}
	_ = table.Flush()
}

// chart draws the queue and the stale messages over time.
func chart(pair []result) plot.Chart {
	c := plot.Chart{
		Title:  fmt.Sprintf("%s deliveries, with a queue lease of %s", count(pair[0].Rows), pair[0].Lease),
		XLabel: "seconds",
		XMax:   pair[0].Lease.Seconds(),
		Marks:  []plot.Mark{{X: pair[0].Lease.Seconds(), Label: "the first leases expire", Color: plot.Black}},
	}
	panel := func(label string, value func(sample) int) {
		p := plot.Panel{Label: label}
		for _, r := range pair {
			line := plot.Line{Name: r.window(), Color: plot.Blue}
			if r.NoWindow {
				line.Color = plot.Red
			}
			for _, now := range r.samples {
				point := plot.Point{X: now.at.Seconds(), Y: float64(value(now))}
				line.Points = append(line.Points, point)
				p.Max, c.XMax = max(p.Max, point.Y), max(c.XMax, point.X)
			}
			p.Lines = append(p.Lines, line)
		}
		p.Max = plot.Limit(max(p.Max, 10), 5)
		c.Panels = append(c.Panels, p)
	}
	panel("messages in the queue", func(now sample) int { return now.ready })
	panel("stale messages", func(now sample) int { return now.stale() })
	c.XMax = plot.Limit(c.XMax, 10)
	return c
}
