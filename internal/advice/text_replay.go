package advice

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/advice/phrase"
	"github.com/waybill-go/waybill/internal/advice/plot"
	"github.com/waybill-go/waybill/internal/advice/traffic"
	"github.com/waybill-go/waybill/internal/text/words"
)

// answer returns the slots to use and what explains them. Any doubt comes first.
func (p *Replay) answer() (lines []string) {
	q, today := p.question, p.Today
	add := func(applies bool, format string, values ...any) {
		if applies {
			lines = append(lines, fmt.Sprintf(format, values...))
		}
	}
	if p.isDoubtful() {
		lines = []string{"The replay doesn't match what happened: " + p.comparison(), p.doubt(),
			"If only the slots mattered: " + p.advice()}
	} else {
		lines = []string{capitalized(p.advice())}
	}
	lines = append(lines, p.outcome())
	if today != nil && !today.Disagrees {
		lines = append(lines, capitalized(p.comparison()))
	}
	add(p.Typical > 0, "A typical day needs %s.", slotsText(p.Typical))
	add(p.Typical > 0 && p.Needed >= 2*p.Typical,
		"Unusual traffic decides this answer. If that was an import that can wait, give it its own lane.")
	add(p.Useful > 0, "With %s, waiting for a slot adds at most %s to that.", slotsText(p.Useful), Span(p.Goal))
	add(p.Needed > 0 && p.LimitWait > p.Goal/10, "However many slots you have, %s causes a %s wait of %s.",
		p.limit(), p.percentile(), About(p.LimitWait))
	busy := p.Arrivals * p.demand.MeanRun()
	add(p.Needed > 0 && float64(p.Needed) < busy && p.trace.Length >= 60,
		"That leaves a backlog at the end. If this traffic never pauses, you need at least %s.",
		slotsText(q.slotsFor(int(min(math.Ceil(busy), mostSlots)))))
	add(q.usable(p.Needed) < p.Needed, "Workers keep up to %d of the %s free for their other receivers.",
		p.Needed-q.usable(p.Needed), slotsText(p.Needed))
	add(p.trace.SharesWorkers, "These slots are for this lane alone, so add those of the other lanes that its workers serve.")
	add(q.Receivers == 0 && today == nil, receiverCountHint)
	add(q.Wait == 0, "To plan for another wait than %s, pass --wait.", Span(p.Goal))
	return lines
}

func (p *Replay) advice() string {
	deliveries := fmt.Sprintf("%.10g%% of the deliveries", 100*p.question.Load.Confidence)
	if p.Sampled {
		deliveries += " in the busiest periods"
	}
	if p.Today != nil {
		deliveries += " of the last " + About(p.trace.Length)
	}
	grown := ""
	if p.Growth != 1 {
		grown = "at " + plot.Number(p.Growth) + " times the traffic, "
	}
	if p.Needed == 0 {
		return fmt.Sprintf("%sno number of slots keeps the %s wait within %s, because %s alone causes a wait of %s.",
			grown, p.percentile(), Span(p.Goal), p.limit(), About(p.LimitWait))
	}
	return fmt.Sprintf("%swith %s, %s would have started within %s.", grown, slotsText(p.Needed), deliveries, Span(p.Goal))
}

func (p *Replay) outcome() string {
	slots := slotsText(p.Slots)
	if p.Slots == cmp.Or(p.question.Running, p.question.Load.Workers) {
		slots = "your " + slots
	}
	if p.WorstWait < 0.001 {
		return fmt.Sprintf("With %s, no delivery would have waited for one.", slots)
	}
	return fmt.Sprintf("With %s, the %s wait comes to %s. The worst time was %s, with a wait of %s.",
		slots, p.percentile(), About(p.LongWait), p.moment(p.worstAt), About(p.WorstWait))
}

func (p *Replay) comparison() string {
	today := p.Today
	text := fmt.Sprintf("the measured %s wait was %s", p.percentile(), About(today.Measured))
	if today.Slots == 0 {
		return text + ". No worker is running right now, so the replay can't be checked against that."
	}
	if !today.Since.IsZero() {
		text = "since your newest worker started, " + text
	}
	text += fmt.Sprintf(", and the replay gives %s for today's %s", About(today.Replayed), slotsText(today.Slots))
	if p.Expired+p.Waiting > p.Deliveries/100 {
		text += ", counting each wait only until now or until it expired"
	}
	return text + "."
}

// doubt lists what can explain a disagreement.
func (p *Replay) doubt() string {
	const remedy = ". To leave out an unusual time, choose a shorter period (--since)."
	if p.Today.Measured < p.Today.Replayed {
		return "The lane may have had more slots or higher limits than it has now" + remedy
	}
	var causes []string
	if slices.ContainsFunc(p.trace.Receivers, func(r traffic.Receiver) bool {
		return r.Rules.Ordered || !r.Rules.Limit.None() || !r.Rules.PerKey.None()
	}) {
		causes = append(causes, "order or limits")
	}
	if p.trace.SharesWorkers {
		causes = append(causes, "other lanes that use the same slots")
	}
	if p.question.Receivers == 0 { // an Asynq Outbox
		causes = append(causes, "plain Asynq tasks")
	}
	causes = append(causes, "a pause", "a time with fewer workers", "or a slow database or queue")
	lead := "More slots may not help"
	if p.tooEarly {
		lead = fmt.Sprintf("If you have just added slots, that is expected, so check again after %d more deliveries. "+
			"Otherwise more slots may not help", enoughDeliveries)
	}
	return lead + ", because the cause can be " + strings.Join(causes, ", ") + remedy
}

// limit names what causes LimitWait.
func (p *Replay) limit() string {
	switch rules := p.limited.Rules; {
	case p.question.Load.RateLimit > 0 && !rules.Ordered && rules.PerKey.None() && rules.Limit.Concurrency == 0:
		return "the rate limit of " + rateText(p.question.Load.RateLimit)
	case !rules.Ordered:
		return "the limit of " + p.limited.Name
	case rules.Limit.None() && rules.PerKey.None():
		return "the order of " + p.limited.Name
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
	var included []string
	include := func(n int, one, many string) {
		if n > 0 {
			included = append(included, words.Count(n, one, many))
		}
	}
	include(p.Retries, "retry", "retries")
	include(p.Waiting, "waiting delivery", "waiting deliveries")
	include(p.Expired, "expired delivery", "expired deliveries")
	if included != nil {
		text += " It includes the work of " + phrase.List(included) + "."
	}
	if p.Sampled {
		var periods []string
		for _, period := range p.Periods {
			periods = append(periods, period.From.UTC().Format("Mon Jan 2 15:04")+" for "+About(period.To.Sub(period.From).Seconds()))
		}
		text += " There was too much to read it all, so these are the busiest periods (UTC): " + strings.Join(periods, ", ") +
			". Counts for each minute cover the rest."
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

func (p *Replay) shortfall() string {
	if p.LongWait <= p.Goal {
		return "no worker is running"
	}
	return fmt.Sprintf("the %s wait is %s, and the goal is %s", p.percentile(), Short(p.LongWait), Span(p.Goal))
}
