package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/flow/share"
	"github.com/waybill-go/waybill/internal/planner/plot"
	"github.com/waybill-go/waybill/internal/text/words"
)

// fastDrain is the number of rows per second from which servers can be slower than the slots.
const fastDrain = 1000

const receiverCountHint = "This assumes that each worker runs three or more receivers. " +
	"If yours run fewer, pass --receiver-count, with 1 for an Asynq Outbox."

// answer returns the slots or the rate to use, what happens to the load, and what else decides these numbers.
func (r *Report) answer() []string {
	if r.Replay != nil {
		return r.Replay.answer()
	}
	q, advice, lines := r.question, r.advice(), r.outcome()
	switch {
	case r.RateNeeded > 0:
		lines[0] = fmt.Sprintf("With %s at %s, %s", slotsText(r.AllSlots()), rateText(r.limit), lines[0])
	case q.Live != nil && r.AllSlots() > 0:
		lines[0] = fmt.Sprintf("Forecast for %s: %s", slotsText(r.AllSlots()), lines[0])
	case advice != "" && r.advised() != r.AllSlots() && r.AllSlots() > 0:
		lines[0] = fmt.Sprintf("With %s, %s", slotsText(r.AllSlots()), lines[0])
	default:
		lines[0] = capitalized(lines[0])
	}
	switch {
	case r.Doubt != "" && r.Slots > 0:
		lines = slices.Insert(lines, 0, r.Doubt, "Use at least "+slotsText(r.Slots)+". Waybill can't tell whether that is enough.")
	case r.Doubt != "":
		lines = slices.Insert(lines, 0, r.Doubt)
	case advice != "":
		lines = slices.Insert(lines, 0, advice)
	}
	lines.addf(r.onlyLacksReserve() && r.Load.Samples == 0,
		"That meets the goal, but without the 10%% reserve that Waybill recommends in case runs get slower.")
	lines.addf(r.partial, "That leaves out the deliveries that wait for order or limits.")
	lines.addf(q.Live != nil && q.Load.Workers == 0 && q.Running == 0, "No worker is running right now.")
	lines.add(r.UsualSlots > 0 && r.Slots == 0 && !r.onlyLacksReserve(),
		"More slots can't remove the risk that the slowest run alone takes too long. If your run times vary less, pass a lower --cv.")
	if r.Spread != nil {
		lines.addf(true, "If many runs take between %s and %s, the average is about %s, and %s",
			Span(q.P50.Seconds()), Span(q.P99.Seconds()), Short(r.Spread.Run), r.Spread.text)
	}
	lines.addf(r.UsefulSlots > 0 && (r.RateNeeded > 0 || r.Load.Backlog > 0) && (q.Load.RateLimit > 0 || r.RateNeeded > 0),
		"%s", r.limitText())
	lines.addf(r.advised() > q.size() && q.Processes == 0 && q.Receivers > 1, "For %s, run %s with %s each.",
		slotsText(r.advised()), words.Count((r.advised()+q.size()-1)/q.size(), "worker", "workers"), slotsText(q.size()))
	lines.addf(r.FreeSlots > 0, "Workers keep up to %s of the %s free for their other receivers.",
		Count(r.FreeSlots), slotsText(r.AllSlots()))
	lines.add(q.assumesReceivers && r.FreeSlots > 0, receiverCountHint)
	lines.addf(q.Load.Arrivals > 0, "This assumes evenly random arrivals. Bursts wait longer, so replay real traffic "+
		"with --live or --arrivals-from.")
	lines.addf(r.rate() > fastDrain && r.Load.Samples == 0, "Check that your database and your queue can handle that throughput.")
	return lines
}

// advice returns the slots or the rate to use, or "" if the question has no goal.
func (r *Report) advice() string {
	goal, slots := "to finish within "+Span(r.Within), slotsText(r.advised())
	switch {
	case r.Within == 0 && r.Slots == 0:
		return ""
	case r.Within == 0:
		goal = "to keep up with " + r.arrivals()
	case r.advised() == 0:
		return "Allow more time: " + r.impossible() + "."
	case r.question.Outage > 0:
		goal = "to catch up within " + Span(r.Within) + " after the outage"
	case r.Load.Backlog == 0 && r.question.Load.Arrivals > 0:
		goal = "to finish each delivery within " + Span(r.Within)
	}
	if start := fmt.Sprintf("to start %.10g%% of deliveries within %s", 100*r.Load.Confidence, Span(r.WaitGoal)); r.WaitGoal > 0 {
		if goal = start + " and " + goal; r.Within == 0 {
			goal = start
		}
	}
	if r.Slots == 0 {
		goal += " in a typical case"
	}
	var text string
	switch {
	case r.RateNeeded > 0:
		text = fmt.Sprintf("%s is too slow %s. You need %s and %s", rateText(r.limit), goal, rateText(r.RateNeeded), slots)
	case r.AllSlots() <= r.advised():
		text = fmt.Sprintf("Use %s %s", slots, goal)
	case r.Slots == 0 && r.onlyLacksReserve():
		return fmt.Sprintf("You have enough slots %s.", goal)
	case r.Slots == 0:
		return fmt.Sprintf("You have enough slots %s, but not in %.10g%% of cases.", goal, 100*r.Load.Confidence)
	default:
		text = fmt.Sprintf("You have enough slots %s. You need %s", goal, slots)
	}
	if r.Spread != nil && r.Spread.Slots > r.advised() {
		text += fmt.Sprintf(" if slow runs are rare, or %s if many take %s to %s",
			Count(r.Spread.Slots), Span(r.question.P50.Seconds()), Span(r.question.P99.Seconds()))
	}
	return text + "."
}

// outcome returns when the backlog is gone, and how long new deliveries wait. Its first sentence starts in lower case,
// so that the caller can put a condition in front of it.
func (r *Report) outcome() (lines list) {
	q, backlog := r.question, words.Count(r.Load.Backlog, "delivery", "deliveries")
	end := fmt.Sprintf("about %s (%s: %s)", About(r.End), r.percentile(), About(r.LatestEnd))
	switch {
	case r.tooCloseToTell():
		return []string{"deliveries arrive about as fast as workers finish them, so a backlog may never clear."}
	case r.endless:
		return []string{"deliveries arrive at least as fast as workers finish them, so a backlog never clears."}
	case r.Load.Backlog == 0 && (q.Load.Arrivals == 0 || (r.partial && !r.Saturated)):
		return []string{"no deliveries are waiting for a slot."}
	case r.Load.Backlog == 0:
		lines = append(lines, r.steadyWaits())
	case q.Outage > 0:
		lines = append(lines, fmt.Sprintf("catching up on the outage's %s takes %s.", backlog, end),
			fmt.Sprintf("Deliveries wait up to %s until the lane has caught up.", About(r.LongWait)))
	case r.LongWait > 0:
		lines = append(lines, fmt.Sprintf("the backlog of %s is gone in %s.", backlog, end),
			fmt.Sprintf("New deliveries wait behind it for about %s, and for up to %s. "+
				"To avoid that, give the backlog its own lane.", About(r.UsualWait), About(r.LongWait)))
	default:
		lines = append(lines, fmt.Sprintf("%s in %s.",
			words.Count(r.Load.Backlog, "delivery finishes", "deliveries finish"), end))
	}
	lines.add(r.Saturated, "Less than 10% of the slots are in reserve, so slightly slower runs would build up a backlog.")
	return lines
}

func (r *Report) limitText() string {
	return fmt.Sprintf("With a limit of %s, more than %s won't help.", rateText(r.limit), slotsText(r.UsefulSlots))
}

func (r *Report) steadyWaits() string {
	switch {
	case r.LongWait == 0:
		return "deliveries start right away."
	case r.UsualWait == 0:
		return fmt.Sprintf("most deliveries start right away, and the %s wait is %s.", r.percentile(), About(r.LongWait))
	}
	return fmt.Sprintf("the median wait is %s, and the %s wait is %s.",
		About(r.UsualWait), r.percentile(), About(r.LongWait))
}

// Command returns the command that asks the question, unless that is about a running lane.
func (q *Question) Command() string {
	flags, load := list{"bridge size"}, q.Load
	flags.addf(load.Backlog > 0 || load.Arrivals == 0, "--backlog %v", load.Backlog)
	flags.addf(load.Arrivals > 0, "--arrivals %v", load.Arrivals)
	flags.addf(load.Workers > 0, "--slots %v", load.Workers)
	flags.addf(q.P50 == 0, "--run %v", load.Run)
	flags.addf(q.P99 == 0 && load.CV != 1, "--cv %v", load.CV)
	flags.addf(q.P50 > 0, "--p50 %v", q.P50)
	flags.addf(q.P99 > 0, "--p99 %v", q.P99)
	flags.addf(load.RateLimit > 0, "--rate-limit %v", load.RateLimit)
	flags.addf(q.Outage > 0, "--outage %v", Span(q.Outage.Seconds()))
	flags.addf(q.Within > 0, "--within %v", Span(q.Within.Seconds()))
	flags.addf(q.Wait > 0, "--wait %v", Span(q.Wait.Seconds()))
	flags.addf(true, "--receiver-count %v", q.Receivers)
	flags.addf(q.Processes > 0, "--processes %v", q.Processes)
	flags.addf(q.Processes == 0 && q.Receivers > 1 && q.size() != share.DefaultSlots, "--worker-slots %v", q.Size)
	flags.addf(true, "--lease %v", Span(load.Lease.Seconds()))
	flags.add(q.NoWindow, "--no-window")
	return strings.Join(flags, " ")
}

func (r *Report) impossible() string {
	return fmt.Sprintf("no number of slots can finish within %s, because the slowest run usually takes longer",
		Span(r.Within))
}

func (r *Report) rate() float64 { return min(r.Load.Drain, cmp.Or(r.limit, r.Load.Drain)) }

func (r *Report) arrivals() string {
	number, unit, _ := strings.Cut(rateText(r.question.Load.Arrivals), "/")
	if number == "1" {
		return "1 delivery/" + unit
	}
	return number + " deliveries/" + unit
}

// percentile names the confidence, as in p99.
func (r *Report) percentile() string { return fmt.Sprintf("p%.10g", 100*r.Load.Confidence) }

func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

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
