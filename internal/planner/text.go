package planner

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/planner/plot"
	"github.com/waybill-go/waybill/internal/text/words"
)

// list collects those parts of a text that apply.
type list []string

func (l *list) add(applies bool, part string) {
	if applies && part != "" {
		*l = append(*l, part)
	}
}

func (l *list) addf(applies bool, format string, values ...any) {
	l.add(applies, fmt.Sprintf(format, values...))
}

// Paragraphs returns the whole advice. The first line of each paragraph is an answer, and the others explain it.
func (r *Report) Paragraphs() [][]string {
	all := [][]string{r.answer()}
	if r.onlyReplay {
		return all
	}
	without := []string{"With --no-window: " + r.Sentence(), r.Reason()}
	if r.endless {
		without = without[:1]
	} else if !r.Converges && !r.measured {
		without = append(without, "With that lease, the backlog never clears, because workers only get stale messages.")
	}
	switch live := r.question.Live; {
	case live != nil && live.NoWindow:
		without[0] = "One of your relays runs with --no-window: " + r.Sentence()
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
		return fmt.Sprintf("A queue lease of %s is tight. Use %s to keep 20%% of it in reserve.",
			judged, Length(math.Ceil(r.Wait/tightShare)))
	}
	if r.Replay == nil && r.WorkersNeeded > 0 && r.AllSlots() > r.advised() { // or else the first line has the slots to use
		recommended += ", or " + slotsText(r.WorkersNeeded)
	}
	return fmt.Sprintf("A queue lease of %s is too short. Use %s.", judged, recommended)
}

// Reason returns the wait that the lease has to cover.
func (r *Report) Reason() string {
	if r.measured {
		return fmt.Sprintf("Messages have waited %s in the queue.", Short(r.Wait))
	}
	return fmt.Sprintf("The last message waits about %s in the queue, and up to %s if you are unlucky and workers are a little slower.",
		Short(r.MinLease), Short(r.Wait))
}

// Input returns a sentence with the values that the answer is based on.
func (r *Report) Input() string {
	if r.Replay != nil {
		return r.Replay.input()
	}
	load := r.Load
	rate := "a throughput of " + rateText(load.Drain)
	switch {
	case load.RateLimit > 0:
		rate = "a rate limit of " + rateText(load.RateLimit)
	case load.Samples > 0:
		rate += fmt.Sprintf(" (measured on %s runs)", Count(load.Samples))
	case r.question.Load.Drain == 0 || r.question.Load.Samples > 0:
		rate += " (usable slots ÷ run time)"
	}
	var parts list
	parts.add(load.Backlog > 0, "a backlog of "+words.Count(load.Backlog, "delivery", "deliveries"))
	parts.add(r.question.Load.Arrivals > 0, "arrivals of "+rateText(r.question.Load.Arrivals))
	parts.add(load.Workers > 0, slotsText(r.AllSlots()))
	parts.add(load.Run > 0, "an average run time of "+Span(max(0.001, load.Run.Seconds())))
	if len(parts) > 0 {
		rate = strings.Join(parts, ", ") + " and " + rate
	}
	return "This is based on " + rate + "."
}

// Measurements returns the measurements that go with a report. Beside a replay, the waits in the queue are left out,
// because they are only a part of the wait that it reports.
func Measurements(l *Lane, r *Report) []string {
	forAverages := r.Replay == nil
	waiting := fmt.Sprintf("Lane %s has %s in its queue, and %s due", l.Lane,
		words.Count(l.Queued, "message", "messages"), words.Count(l.Due, "more delivery is", "more deliveries are"))
	if l.Limits != "" {
		waiting += ", not counting those that wait for order or limits"
	}
	lines := list{waiting + "."}
	lines.addf(forAverages && l.Runs > 0, "Over the last %s, the median wait in the queue was %s (p99: %s).",
		words.Count(l.Runs, "run", "runs"), Short(l.WaitP50), Short(l.WaitP99))
	lines.addf(forAverages && l.OldestWait > 0, "The oldest message has waited %s in the queue.", Short(l.OldestWait))
	lines.addf(l.Quiet > time.Minute.Seconds(), "No run has started or finished for %s, so check the workers.", Short(l.Quiet))
	lines.add(forAverages && l.LowerBound, "The workers have always kept up, so they may be faster than the measured throughput.")
	return lines
}

// Count formats a number like 28,000.
func Count(n int) string { return words.Grouped(n) }

// Span formats seconds like 15m, not 15m0s.
func Span(seconds float64) string {
	length := time.Duration(seconds * float64(time.Second)).Round(time.Millisecond)
	return strings.Replace(strings.Replace(length.String(), "h0m0s", "h", 1), "m0s", "m", 1)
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

// About formats a forecast, and rounds it as a person would: 4h15m instead of 4h16m31s.
func About(seconds float64) string {
	var step float64
	switch {
	case seconds < 1:
		return Short(seconds)
	case seconds < 10:
		step = 0.1
	case seconds < 120:
		step = 1
	case seconds < 600:
		step = 10
	case seconds < 2*hour:
		step = 60
	case seconds < day:
		step = 300
	case seconds < 3*day:
		step = hour
	default:
		return plot.Number(math.Round(10*seconds/day)/10) + " days"
	}
	return Span(step * math.Round(seconds/step))
}
