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

// The advice prints its calculations so that a reader can check them, which fails if their operands are rounded as other
// figures are: with runs of 1.25 s, "25 ÷ 1.3s = 20/s" looks wrong. So an operand gets more digits until the calculation
// with the printed values gives the printed result.

// printer rounds operands, and keeps their texts in order.
type printer struct {
	extra int // digits beyond the usual ones
	texts []string
}

// checkable returns the texts of a calculation's operands, and its result.
func checkable(calculate func(p *printer) string) (operands []string, result string) {
	const exact = 12
	result = calculate(&printer{extra: exact})
	for extra := 0; ; extra++ {
		if p := (&printer{extra: extra}); calculate(p) == result || extra == exact {
			return p.texts, result
		}
	}
}

func (p *printer) rate(perSecond float64) float64 {
	number, name, unit := rateParts(perSecond)
	number, _ = strconv.ParseFloat(strconv.FormatFloat(number, 'f', 2+p.extra, 64), 64)
	p.texts = append(p.texts, decimal(number)+"/"+name)
	return number / unit
}

func (p *printer) run(length time.Duration) float64 {
	seconds, _ := strconv.ParseFloat(strconv.FormatFloat(length.Seconds(), 'g', 3+p.extra, 64), 64)
	p.texts = append(p.texts, exactSpan(time.Duration(math.Round(seconds*float64(time.Second)))))
	return seconds
}

func decimal(number float64) string { return plot.Grouped(strconv.FormatFloat(number, 'f', -1, 64)) }

// runOfCapacity returns the run time that explains the throughput.
func (r *Report) runOfCapacity() string {
	run, _ := checkable(func(p *printer) string { return rateText(float64(r.Load.Workers) / p.run(r.Load.Run)) })
	return run[0]
}

// arithmetic returns the calculations behind the forecast and the advice.
func (r *Report) arithmetic() (lines list) {
	q, load := r.question, r.Load
	arrivals := q.Load.Arrivals
	if load.Workers > 0 && load.Run > 0 && q.Load.Drain == 0 {
		limited := ""
		if r.rate() < load.Drain {
			limited = ", but the rate limit only allows " + rateText(r.rate())
		}
		lines.addf(true, "The capacity is %s ÷ %s = %s%s.",
			words.Count(load.Workers, "usable slot", "usable slots"), r.runOfCapacity(), rateText(load.Drain), limited)
	}
	if load.Backlog > 0 && !r.endless && r.rate() > arrivals {
		rates, work := checkable(func(p *printer) string {
			return inSeconds(rounded(float64(load.Backlog) / (p.rate(r.rate()) - p.rate(arrivals))))
		})
		left := rates[0]
		if arrivals > 0 {
			left = "(" + left + " − " + rates[1] + " of arrivals)"
		}
		lines.addf(true, "The backlog is %s ÷ %s = %s of work.", Count(load.Backlog), left, work)
	}
	forBacklog := 0.0
	if r.Within > 0 {
		forBacklog = float64(load.Backlog) / r.Within
	}
	busy, usable := math.Round(10*(forBacklog+arrivals)*load.Run.Seconds())/10, q.usable(r.advised())
	if busy > 0 && float64(usable) > busy && (r.Within > 0 || load.Backlog == 0) {
		operands, _ := checkable(func(p *printer) string {
			return fmt.Sprint(math.Round(10 * (forBacklog + p.rate(arrivals)) * p.run(load.Run)))
		})
		rate := operands[0]
		if forBacklog > 0 {
			terms := list{Count(load.Backlog) + " ÷ " + Span(r.Within)}
			terms.add(arrivals > 0, rate)
			rate = "(" + strings.Join(terms, " + ") + ")"
		}
		parts := list{plot.Number(busy) + " busy", plot.Number(float64(usable)-busy) + " in reserve"}
		parts.add(r.advised() > usable, Count(r.advised()-usable)+" kept free")
		lines.addf(true, "The busy slots come to %s × %s = %s, so the advice is %s = %s.",
			rate, operands[1], plot.Number(busy), strings.Join(parts, " + "), slotsText(r.advised()))
	}
	return lines
}

// Reason returns the wait that the lease has to cover.
func (r *Report) Reason() string {
	if r.measured {
		return fmt.Sprintf("Messages have waited %s in the queue.", Short(r.Wait))
	}
	queued, text := int(r.MinLease*r.Load.Drain*(1+1e-12)), ""
	if r.Load.RateLimit > 0 && queued < r.Load.Backlog {
		text = "Deliveries wait for the rate limit in the database, where they don't need a lease, so the queue only gets about " +
			words.Count(queued, "message", "messages") + " at a time. "
	}
	drain, wait := checkable(func(p *printer) string { return inSeconds(rounded(float64(queued) / p.rate(r.Load.Drain))) })
	return text + fmt.Sprintf("The last message waits %s ÷ %s = %s. A reserve of %s for slower workers and chance makes that %s.",
		Count(queued), drain[0], wait, inSeconds(r.Lease-rounded(float64(queued)/r.Load.Drain)), inSeconds(r.Lease))
}

// rounded rounds the seconds that a division gives.
func rounded(seconds float64) float64 {
	switch {
	case seconds < 1:
		return math.Round(1000*seconds) / 1000
	case seconds < 60:
		return math.Round(10*seconds) / 10
	}
	return math.Round(seconds)
}

// inSeconds formats seconds like 1,400s (23m20s).
func inSeconds(seconds float64) string {
	if seconds < 60 {
		return Span(seconds)
	}
	return decimal(math.Round(1000*seconds)/1000) + "s (" + Span(seconds) + ")"
}
