package planner

import (
	"fmt"
	"strings"
)

// keepToday raises every recommendation to what is running, because the work that wasn't replayed may need all of it.
func (p *Replay) keepToday() {
	running := p.question.Running
	p.Needed, p.Useful = raised(p.Needed, running), raised(p.Useful, running)
	p.Workers = raised(p.Workers, p.workersFor(running))
}

// raised leaves 0 alone, which means that there is no recommendation.
func raised(advised, least int) int {
	if advised == 0 {
		return 0
	}
	return max(advised, least)
}

func (p *Replay) lacksWork() bool { return p.trace.Missing != "" }

func (p *Replay) isDoubtful() bool { return p.Today != nil && p.Today.Disagrees }

// doubt returns the first line of an answer that may be wrong, or "".
func (p *Replay) doubt() string {
	return strings.TrimSpace(strings.Join(p.trace.Doubts, " ") + " " + p.mainDoubt())
}

// otherReading says what a file needs if the guess about its rounding is wrong.
func (p *Replay) otherReading() string {
	needs := "no number of slots is enough"
	if p.other.Needed > 0 {
		needs = "you need " + slotsText(p.other.Needed)
	}
	if p.trace.Interval > 0 {
		return fmt.Sprintf("This answer assumes that the file's times are rounded. If the jobs really arrive together, as they do "+
			"from cron, %s: pass --interval 0, and otherwise --interval %s.", needs, Span(p.trace.Interval))
	}
	return fmt.Sprintf("This answer assumes that the jobs arrive together, as they do from cron. If the file's times are only "+
		"rounded, %s: pass --interval %s, and otherwise --interval 0.", needs, Span(p.other.trace.Interval))
}

// mainDoubt returns the most serious reason not to rely on the answer, or "". Missing work comes first, because it also
// explains why a replay doesn't match what happened.
func (p *Replay) mainDoubt() string {
	switch {
	case p.lacksWork():
		return p.trace.Missing
	case p.isDoubtful():
		since := ""
		if !p.Today.Since.IsZero() {
			since = " since your newest worker started"
		}
		return fmt.Sprintf("Don't rely on this answer: the measured %s wait%s was %s, but the replay gives %s for %s.",
			p.percentile(), since, About(p.Today.Measured), About(p.Today.Replayed), p.todaysWorkers())
	case p.other != nil && p.other.Needed != p.Needed:
		return p.otherReading()
	case p.trace.Interval > 0:
		return fmt.Sprintf("This file can't show bursts shorter than %s, so you may need more slots than it suggests. "+
			"If the jobs of each interval arrive together, as they do from cron, pass --interval 0.", Span(p.trace.Interval))
	case p.Needed == 0 && p.limited.Rules.MaxEvents > 1 && p.Growth > 1:
		return "Don't rely on this answer: the replay has to estimate how full the calls of " + p.limited.Name +
			" were, so they may have more room for growth than it assumes."
	case p.Needed > 0 && p.isOutgrown():
		return "Right now, more work is arriving than the recommended workers could finish. If that goes on, you need more."
	case p.Needed > 0 && p.trace.Length >= 60 && float64(p.Workers*p.WorkerSlots) < p.Arrivals*p.demand.MeanRun():
		return "This answer leaves a backlog at the end of the period, so it only holds if your traffic pauses after that."
	}
	return ""
}

// isOutgrown notices a lane that has only just begun to fall behind, which is too small a part of a week to change its p99.
func (p *Replay) isOutgrown() bool {
	live := p.question.Live
	return live != nil && live.Queued+live.Due > p.question.Running &&
		live.Arrivals*live.Load.Run.Seconds() > float64(p.Workers*p.WorkerSlots)
}

// causes says what to do about a replay that doesn't match what happened.
func (p *Replay) causes() string {
	if p.Workers > 0 && p.makesUpForMiss(p.demand.Waits(p.withWorkers(p.Workers+1), p.question.Load.Confidence).Long) {
		return "The difference is small, but your workers have missed the goal, so plan for one more worker than the replay suggests."
	}
	return "The cause can be a recent change of your workers or limits, other work that uses the same slots, or a slow " +
		"database or queue. To leave out an unusual time, choose a shorter period with --since and --until."
}

// makesUpForMiss reports whether the lane has only narrowly missed its goal, and a replayed wait still meets it if the real
// one is that much longer again. More workers don't achieve that if deliveries are waiting for their order or for a poll.
func (p *Replay) makesUpForMiss(wait float64) bool {
	measured, replayed := p.Today.Measured, p.Today.Replayed
	return p.isClose(measured, replayed) && wait+measured-replayed <= p.Goal
}

// misses reports whether the given or running slots miss the goal.
func (p *Replay) misses() bool {
	return p.LongWait > p.Goal || (p.Today != nil && p.question.Load.Workers == 0)
}

// Inconclusive explains, as the end of a sentence, why a check can neither pass nor fail. It returns "" if it can.
func Inconclusive(r *Report) string {
	switch p := r.Replay; {
	case p == nil && r.Doubt == "":
	case p != nil && p.question.Wait == 0 && p.trace.HasRecent: // only the current load is checked
	case p == nil || p.lacksWork():
		if !r.TooFewSlots() && r.Verdict != TooShort { // more work would only make these worse
			return "some of the work may be missing from the history or the file"
		}
	case p.question.Wait == 0:
	case p.isDoubtful() && !p.isToday() && p.makesUpForMiss(p.LongWait): // a plan that has room for the difference
	case p.isDoubtful() && p.misses() != (p.Today.Measured > p.Goal):
		return "the replay doesn't match the measured wait"
	case p.question.Load.Workers == 0 && !p.misses():
		return "there is nothing to check: pass the slots that you have as --slots"
	case p.other != nil && p.other.misses() && !p.misses():
		return "the result depends on whether the file's times are rounded: pass --interval"
	}
	return ""
}
