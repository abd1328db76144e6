package advice

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/advice/plot"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/sizing"
)

// Paragraphs returns the whole advice. The first line of each paragraph is an answer, and the others explain it.
func (r *Report) Paragraphs() [][]string {
	all := [][]string{r.answer()}
	without := []string{"With --no-window: " + r.Sentence(), r.Reason()}
	if r.endless {
		without = without[:1]
	} else if judge(r.Answer) != LongEnough && r.Load.Lease > 0 && !r.measured {
		without = append(without, r.Effects()...)
	}
	switch live := r.question.Live; {
	case live != nil && live.NoWindow:
		without[0] = "With --no-window, as a relay runs now: " + r.Sentence()
		all = append(all, without)
	case r.question.NoWindow:
		all = append(all, without)
	case r.Load.Lease > 0:
		all = append(all, []string{
			fmt.Sprintf("A queue lease of %s is long enough, because a backlog waits in the database.", Length(r.Judged)),
		})
	}
	for _, receiver := range r.Receivers {
		all = append(all, receiver.lines())
	}
	return all
}

// Sentence returns the lease to use without a window.
func (r *Report) Sentence() string {
	recommended, judged := Length(r.Lease), Length(r.Judged)
	if r.endless {
		return "No queue lease is long enough, because the queue keeps growing."
	}
	if r.Load.Lease == 0 {
		return fmt.Sprintf("Use a queue lease of %s.", recommended)
	}
	switch judge(r.Answer) {
	case LongEnough:
		return fmt.Sprintf("A queue lease of %s is long enough.", judged)
	case Tight:
		return fmt.Sprintf("A queue lease of %s is tight. Use %s to have a fifth of it in reserve.",
			judged, Length(math.Ceil(r.Wait/tightShare)))
	}
	if r.WorkersNeeded > 0 && r.AllSlots() > r.advised() { // or else the first line has the slots to use
		recommended += ", or " + slotsText(r.WorkersNeeded)
	}
	return fmt.Sprintf("A queue lease of %s is too short. Use %s.", judged, recommended)
}

// Reason returns the wait that the lease has to cover.
func (r *Report) Reason() string {
	if r.measured {
		return fmt.Sprintf("Messages have waited %s in the queue.", Short(r.Wait))
	}
	return fmt.Sprintf("By calculation, the last message waits at most %s in %g of 100 cases.",
		Short(r.Wait), 100*r.Load.Confidence)
}

// Effects returns what happens with the judged lease.
func (r *Report) Effects() []string {
	effects := []string{words.Count(r.MaxBacklog, "row starts", "rows start") + " in time", staleText(r.Prediction, r.AtLowDrain)}
	if r.CollapseFrom > 0 && r.CollapseFrom < 2*r.Load.Backlog { // a larger one is unlikely
		effects = append(effects, fmt.Sprintf("a backlog of %s rows or more never ends, "+
			"because workers get only stale messages", Count(r.CollapseFrom)))
	}
	return effects
}

func staleText(full, low sizing.Prediction) string {
	switch {
	case !full.Converges:
		return "the backlog never ends"
	case full.StaleMessages == 0 && low.StaleMessages == 0:
		return "no message is stale"
	case !low.Converges:
		return fmt.Sprintf("about %s messages are stale, and the backlog never ends if workers are a little slower",
			Count(full.StaleMessages))
	}
	return fmt.Sprintf("about %s messages are stale, and %s if workers are a little slower",
		Count(full.StaleMessages), Count(low.StaleMessages))
}

// Input lists the values of the load.
func (r *Report) Input() string {
	load := r.Load
	rate := plot.Number(load.Drain) + " rows/s"
	if load.Samples > 0 {
		rate += fmt.Sprintf(" (measured on %s runs)", Count(load.Samples))
	} else if r.question.Load.Drain == 0 || r.question.Load.Samples > 0 {
		rate += " (slots ÷ run time)"
	}
	parts := []string{words.Count(load.Backlog, "row", "rows"), rate}
	if load.RateLimit > 0 {
		parts[1] = "a limit of " + rateText(load.RateLimit)
	}
	if load.Backlog == 0 {
		parts = parts[1:]
	}
	if load.Workers > 0 {
		parts = append(parts, slotsText(r.AllSlots()))
	}
	if load.Run > 0 {
		parts = append(parts, "runs of "+Short(load.Run.Seconds()))
	}
	if r.question.Load.Arrivals > 0 {
		parts = append(parts, r.arrivals())
	}
	return strings.Join(parts, ", ")
}

// Lines returns the measurements.
func (l *Lane) Lines() []string {
	lines := []string{
		fmt.Sprintf("lane %s: %s messages in the queue, %s more rows due", l.Lane, Count(l.Queued), Count(l.Due)),
	}
	if l.Runs > 0 {
		lines = append(lines, fmt.Sprintf("the last %s runs waited %s in the queue (median), and 1 in 100 longer than %s",
			Count(l.Runs), Short(l.WaitP50), Short(l.WaitP99)))
	}
	if l.OldestWait > 0 {
		lines = append(lines, fmt.Sprintf("the oldest message has waited %s in the queue", Short(l.OldestWait)))
	}
	if l.Quiet > time.Minute.Seconds() {
		lines = append(lines, fmt.Sprintf("no run has begun or ended for %s: check the workers", Short(l.Quiet)))
	}
	if l.Limits != "" {
		lines[0] += ", apart from those that wait for order or limits"
	}
	if l.LowerBound {
		lines = append(lines, "workers have kept up, so they may be faster than the measured rate")
	}
	return lines
}

// Count formats a number like 28,000.
func Count(n int) string { return words.Grouped(n) }

// Span formats seconds like 15m, not 15m0s.
func Span(seconds float64) string {
	text := time.Duration(seconds * float64(time.Second)).Round(time.Millisecond).String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// Length formats a lease like 900s (15m).
func Length(seconds float64) string {
	plain := strconv.FormatFloat(seconds, 'f', -1, 64) + "s"
	if other := Span(seconds); other != plain {
		return plain + " (" + other + ")"
	}
	return plain
}

// Short formats seconds and rounds them up. Below a minute it keeps tenths, and below a second
// milliseconds.
func Short(seconds float64) string {
	if seconds < 1 {
		return Span(math.Ceil(seconds*1000) / 1000)
	}
	if seconds < 60 {
		return Span(math.Ceil(seconds*10) / 10)
	}
	return Span(math.Ceil(seconds))
}
