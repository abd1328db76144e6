package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/planner/plot"
	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/internal/text/words"
)

// answer returns the workers to run, and what explains them. Any doubt comes first. So that the numbers can't compete,
// there is only one recommendation.
func (p *Replay) answer() (lines list) {
	q := p.question
	lines.add(true, p.doubt())
	lines.add(true, p.advice())
	lines.add(true, p.outcome())
	if p.isDoubtful() && !p.lacksWork() {
		lines.add(true, p.causes())
	}
	lines.add(p.trace.SharesWorkers, "Your workers also serve other lanes, so add what those need.")
	lines.add(true, p.outages())
	if q.Live != nil {
		for line := range strings.SplitSeq(q.Live.Limits, "\n") {
			// Whether more workers help is for the replay to say, which has seen more than this moment.
			lines.add(line != "" && line != p.trace.Missing, strings.TrimSuffix(line, "; more workers do not help")+".")
		}
	}
	lines.add(true, p.longRuns())
	lines.add(p.Today == nil && !q.processesGiven && q.Size == 0, "For workers of another size, pass --worker-slots.")
	lines.add(q.assumesReceivers, receiverCountHint)
	lines.add(q.Wait == 0, "To plan for a different wait, pass --wait.")
	return lines
}

// advice returns the recommendation. It is only an instruction if the replay can be trusted.
func (p *Replay) advice() string {
	grown := ""
	if p.Growth != 1 {
		grown = "at " + plot.Number(p.Growth) + " times the traffic, "
	}
	if p.Needed == 0 {
		return capitalized(fmt.Sprintf("%sno number of workers keeps the %s wait within %s, because %s alone makes it %s.",
			grown, p.percentile(), Span(p.Goal), p.limit(), About(p.LimitWait)))
	}
	workers := workersText(p.Workers) + " with " + p.workerSize()
	if p.trace.SharesWorkers {
		workers += " for this lane alone"
	}
	switch {
	case p.lacksWork():
		return capitalized(fmt.Sprintf("%srun at least %s. Waybill can't tell whether that is enough to start deliveries within %s.",
			grown, workers, Span(p.Goal)))
	case p.isDoubtful():
		return capitalized(fmt.Sprintf("%sthe replay suggests %s, for a goal of %s.", grown, workers, Span(p.Goal)))
	}
	return capitalized(fmt.Sprintf("%srun %s. %s would then have started within %s.", grown, workers, p.deliveries(), Span(p.Goal)))
}

// deliveries names those that the goal is for. The last line of the answer has their period.
func (p *Replay) deliveries() string {
	share := fmt.Sprintf("%.10g%% of ", 100*p.question.Load.Confidence)
	switch {
	case p.Sampled:
		return share + "the deliveries in the busiest periods"
	case p.Today == nil:
		return share + "the jobs in this file"
	}
	return share + "the deliveries"
}

// outcome says how the given or running slots do.
func (p *Replay) outcome() string {
	switch {
	case p.Today != nil && p.question.Load.Workers == 0 && p.question.Running == 0:
		return "No worker is running right now."
	case p.Useful > 0 && p.doubt() == "":
		return fmt.Sprintf("Running more than %s would hardly shorten that wait.", workersText(p.advised()))
	case p.Needed == 0 || !p.showsWait() || (p.isDoubtful() && p.isToday()):
		return ""
	}
	text := fmt.Sprintf("With %s, the %s wait comes to %s", p.givenWorkers(), p.percentile(), About(p.LongWait))
	if p.LongWait < 0.001 {
		text = fmt.Sprintf("With %s, deliveries start right away", p.givenWorkers())
	}
	if p.lacksWork() {
		return text + ", even without the missing work."
	}
	if p.LongWait > p.Goal {
		text += ". The worst time was " + p.moment(p.worstAt)
	}
	return text + "."
}

// showsWait reports whether LongWait says anything. With work missing, a short wait would invite scaling down.
func (p *Replay) showsWait() bool {
	return p.question.Load.Workers > 0 && (!p.lacksWork() || p.LongWait > p.Goal)
}

// isToday reports whether the waits are for the workers and the traffic that the lane really has.
func (p *Replay) isToday() bool { return p.Slots == p.question.Running && p.Growth == 1 }

// workersFor returns how many workers it takes to have that many slots.
func (p *Replay) workersFor(slots int) int { return (slots + p.WorkerSlots - 1) / p.WorkerSlots }

func (p *Replay) workerSize() string {
	if p.Workers == 1 {
		return slotsText(p.WorkerSlots)
	}
	return slotsText(p.WorkerSlots) + " each"
}

func (p *Replay) todaysWorkers() string {
	if p.question.regroups() { // WorkerSlots may not be their size
		return "today's " + slotsText(p.question.Running)
	}
	return "today's " + p.inWorkers(p.question.Running)
}

func (p *Replay) givenWorkers() string {
	if p.Slots == p.question.Running && !p.question.regroups() {
		return p.todaysWorkers()
	}
	return slotsText(p.Slots)
}

// inWorkers names a number of slots, as workers if they make whole ones.
func (p *Replay) inWorkers(slots int) string {
	if slots%p.WorkerSlots != 0 {
		return slotsText(slots)
	}
	return workersText(slots / p.WorkerSlots)
}

func workersText(workers int) string { return words.Count(workers, "worker", "workers") }

// outages names the longest outage.
func (p *Replay) outages() string {
	all := p.trace.Outages
	if len(all) == 0 {
		return ""
	}
	longest := slices.MaxFunc(all, func(a, b replay.Outage) int { return cmp.Compare(a.To-a.From, b.To-b.From) })
	return fmt.Sprintf("The answer doesn't plan for outages, such as when %s couldn't deliver for %s on %s.",
		cmp.Or(longest.Receiver, "the lane"), About(longest.To-longest.From), p.moment(longest.From))
}

// longRuns warns if a file has runs that Waybill would cancel. A lane's receivers get advice of their own.
func (p *Replay) longRuns() string {
	const timeout = 300 // seconds; the default
	long, longest := 0, 0.0
	for i := range p.trace.Jobs {
		if run := p.trace.Jobs[i].Run; run > timeout {
			long, longest = long+1, max(longest, run)
		}
	}
	if long == 0 || p.Today != nil {
		return ""
	}
	return fmt.Sprintf("Raise the receiver's Timeout, because %s would exceed the default of %s. The longest one takes %s.",
		words.Count(long, "run", "runs"), Span(timeout), Span(math.Round(longest)))
}

// limit names what causes LimitWait.
func (p *Replay) limit() string {
	if rules := p.limited.Rules; p.question.Load.RateLimit > 0 && !rules.Ordered && rules.PerKey.None() && rules.Limit.Concurrency == 0 {
		return "the rate limit of " + rateText(p.question.Load.RateLimit)
	}
	return "the order or limit of " + p.limited.Name
}

// input says what was replayed.
func (p *Replay) input() string {
	text := "This replays " + words.Count(p.Deliveries, "delivery", "deliveries")
	if p.trace.Start.IsZero() {
		text += " over " + About(p.trace.Length)
	} else {
		text += " from " + p.moment(0) + " to " + p.moment(p.trace.Length)
	}
	text += ", with an average run time of " + About(p.demand.MeanRun()) + "."
	if p.Today != nil && p.Today.Slots > 0 && p.doubt() == "" {
		text += " Its waits match the measured ones."
	}
	if p.Sampled {
		text += " There was too much to read it all, so these are from the busiest periods, and counts for each minute cover the rest."
	}
	return strings.Join(append([]string{text}, p.trace.Notes...), " ")
}

// moment names a time of the trace.
func (p *Replay) moment(at float64) string {
	if p.trace.Start.IsZero() {
		return Span(math.Round(at)) + " after the start"
	}
	return p.trace.At(at).UTC().Format("Monday, Jan 2 at 15:04 UTC")
}

func (p *Replay) percentile() string { return fmt.Sprintf("p%.10g", 100*p.question.Load.Confidence) }
