package advice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/advice/plot"
	"github.com/waybill-go/waybill/internal/text/words"
)

// fastDrain is the number of rows per second from which servers can be slower than the slots.
const fastDrain = 1000

// answer returns the slots or the rate to use, what happens to the load, and what else decides these numbers.
func (r *Report) answer() []string {
	q, advice, lines := r.question, r.advice(), r.outcome()
	switch {
	case r.RateNeeded > 0:
		lines[0] = fmt.Sprintf("With %s at %s: %s", slotsText(r.AllSlots()), rateText(r.limit), lines[0])
	case q.Live != nil && r.AllSlots() > 0:
		lines[0] = fmt.Sprintf("Calculated for %s: %s", slotsText(r.AllSlots()), lines[0])
	case advice != "" && r.advised() != r.AllSlots() && r.AllSlots() > 0:
		lines[0] = fmt.Sprintf("With %s: %s", slotsText(r.AllSlots()), lines[0])
	}
	if advice != "" {
		lines = slices.Insert(lines, 0, advice)
	}
	add := func(applies bool, format string, values ...any) {
		if applies {
			lines = append(lines, fmt.Sprintf(format, values...))
		}
	}
	add(r.partial, "That leaves out the deliveries that wait for order or limits.")
	add(q.Live != nil && q.Load.Workers == 0, "No worker runs now.")
	margin := r.Slots - r.UsualSlots
	add(r.UsualSlots > 0 && margin > 0 && (q.P99 > 0 || margin > r.Slots/10),
		"That includes a margin of %s for slow runs: the usual case needs %s.", slotsText(margin), Count(r.UsualSlots))
	add(r.UsualSlots > 0 && r.Slots == 0, "More slots lower the risk, but the slowest run alone can take too long.")
	if r.Spread != nil {
		add(true, "If many runs take between %s and %s, the average is about %s: %s",
			Span(q.P50.Seconds()), Span(q.P99.Seconds()), Short(r.Spread.Run), r.Spread.text)
	}
	add(r.UsefulSlots > 0 && (r.RateNeeded > 0 || r.Load.Backlog > 0) && (q.Load.RateLimit > 0 || r.RateNeeded > 0),
		"Under a limit of %s, more than %s cannot help.", rateText(r.limit), slotsText(r.UsefulSlots))
	add(r.FreeSlots > 0, "Workers keep up to %d of the %s free for their other receivers.",
		r.FreeSlots, slotsText(r.AllSlots()))
	add(q.Receivers == 0 && q.Live == nil && r.AllSlots() > 0,
		"With several receivers, a worker keeps up to 2 slots free: give --receiver-count.")
	add(r.rate() > fastDrain && r.Load.Samples == 0, "Check that the database and the queue are that fast.")
	return lines
}

// advice returns the slots or the rate to use, or "" if the question has no goal.
func (r *Report) advice() string {
	goal, slots := "to end within "+Span(r.Within), slotsText(r.advised())
	switch {
	case r.Within == 0 && r.Slots == 0:
		return ""
	case r.Within == 0:
		goal = "for " + r.arrivals()
	case r.advised() == 0:
		return "Allow more time: " + r.impossible() + "."
	case r.question.Outage > 0:
		goal += " after the outage"
	case r.Load.Backlog == 0 && r.question.Load.Arrivals > 0:
		goal = "to settle each row within " + Span(r.Within)
	}
	if r.Slots == 0 {
		goal += " in the usual case"
	}
	text := fmt.Sprintf("The slots are enough %s. That needs %s", goal, slots)
	if r.RateNeeded > 0 {
		text = fmt.Sprintf("%s is too slow %s. That needs %s and %s", rateText(r.limit), goal, rateText(r.RateNeeded), slots)
	} else if r.AllSlots() <= r.advised() {
		text = fmt.Sprintf("Use %s %s", slots, goal)
	}
	if r.Spread != nil && r.Spread.Slots > r.advised() {
		text += fmt.Sprintf(" if slow runs are rare, and %s if many take %s to %s",
			Count(r.Spread.Slots), Span(r.question.P50.Seconds()), Span(r.question.P99.Seconds()))
	}
	return text + "."
}

// outcome returns when the backlog ends, and how long arrivals wait.
func (r *Report) outcome() (lines []string) {
	q, rows := r.question, Count(r.Load.Backlog)
	latest := fmt.Sprintf("and in %.10g of 100 cases within %s.", 100*r.Load.Confidence, Short(r.LatestEnd))
	switch {
	case r.endless:
		return []string{"Rows arrive about as fast as workers settle them, or faster, so a backlog may never end."}
	case r.Load.Backlog == 0 && (q.Load.Arrivals == 0 || (r.partial && !r.Saturated)):
		return []string{"No backlog waits for a slot."}
	case r.Load.Backlog == 0:
		lines = append(lines, fmt.Sprintf("A row usually waits %s, and in %.10g of 100 cases at most %s.",
			Short(r.UsualWait), 100*r.Load.Confidence, Short(r.LongWait)))
	case q.Outage > 0:
		lines = append(lines, fmt.Sprintf("The outage leaves %s rows, which are gone about %s after its end, %s",
			rows, Short(r.End), latest), fmt.Sprintf("Rows that arrive until then wait up to %s.", Short(r.LongWait)))
	case r.LongWait > 0:
		lines = append(lines, fmt.Sprintf("The backlog of %s rows is gone after about %s, %s", rows, Short(r.End), latest),
			fmt.Sprintf("New rows wait about %s behind the backlog, and up to %s. "+
				"Give the backlog its own lane to avoid that.", Short(r.UsualWait), Short(r.LongWait)))
	default:
		lines = append(lines, fmt.Sprintf("%s settled after about %s, %s",
			words.Count(r.Load.Backlog, "row is", "rows are"), Short(r.End), latest))
	}
	if r.Saturated {
		lines = append(lines, "Less than a tenth of the slots is in reserve, so slower runs can cause an endless backlog.")
	}
	return lines
}

// Command returns the command that asks the question, unless that is about a running lane.
func (q *Question) Command() string {
	text := "bridge size"
	add := func(applies bool, flag string, value any) {
		if applies {
			text += fmt.Sprintf(" --%s %v", flag, value)
		}
	}
	load := q.Load
	add(load.Backlog > 0 || load.Arrivals == 0, "backlog", load.Backlog)
	add(load.Arrivals > 0, "arrivals", load.Arrivals)
	add(load.Workers > 0, "slots", load.Workers)
	add(q.P50 == 0, "run", load.Run)
	add(q.P50 > 0, "p50", q.P50)
	add(q.P99 > 0, "p99", q.P99)
	add(load.RateLimit > 0, "rate-limit", load.RateLimit)
	add(q.Outage > 0, "outage", Span(q.Outage.Seconds()))
	add(q.Within > 0, "within", Span(q.Within.Seconds()))
	add(true, "receiver-count", q.Receivers)
	add(q.Processes > 1, "processes", q.Processes)
	add(true, "lease", Span(load.Lease.Seconds()))
	if q.NoWindow {
		text += " --no-window"
	}
	return text
}

func (r *Report) impossible() string {
	return fmt.Sprintf("no number of slots ends within %s, because the slowest run usually takes longer", Span(r.Within))
}

func (r *Report) rate() float64 { return min(r.Load.Drain, cmp.Or(r.limit, r.Load.Drain)) }

func (r *Report) arrivals() string {
	return strings.Replace(rateText(r.question.Load.Arrivals), "/", " arrivals/", 1)
}

func slotsText(slots int) string { return words.Count(slots, "slot", "slots") }

// rateText formats a rate like 20/s or 5/min.
func rateText(perSecond float64) string {
	number, name, _ := rateParts(perSecond)
	return plot.Number(number) + "/" + name
}

// rateParts returns a rate in the shortest unit of time in which it is at least 1.
func rateParts(perSecond float64) (number float64, name string, seconds float64) {
	switch {
	case perSecond >= 1:
		return perSecond, "s", 1
	case perSecond*60 >= 1:
		return perSecond * 60, "min", 60
	}
	return perSecond * 3600, "h", 3600
}
