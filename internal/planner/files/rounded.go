package files

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/text/words"
)

var withoutSeconds = regexp.MustCompile(`(?:^|[ T])\d\d?:\d\d(?:$|[^:\d])`)

// spreadRounded moves each job to a random moment of the minute or second that its time was rounded to. Otherwise the
// jobs of a minute would all arrive at once, and seem to need many times the slots.
//
// But jobs from cron really do arrive at once, and spreading those would advise too few slots. So the times stay as they
// are if the file looks like a schedule, and in both cases the planner also gets the other reading.
func (r *reader) spreadRounded(all *Jobs) {
	g, jobs := gridOf(all.Due), len(all.Due)
	times := g.gaps + 1
	const busySecond, fewestSeconds = 5, 30
	onTheMinute := g.gaps > 0 && g.divisor%time.Minute == 0 && 10*times < 9*jobs
	isCut := r.time.has(func(text string) bool { return withoutSeconds.MatchString(text) })
	keepsSeconds := r.started != nil && !r.run.isRoundedTo(time.Minute) // so the export hasn't rounded its times
	isSchedule := !isCut && ((r.time.is(scheduledName) && r.time.sample != nil) || keepsSeconds)
	switch {
	case r.Interval != "":
		all.Interval = r.interval(0)
	case onTheMinute && (isSchedule || g.divisor > time.Minute):
		all.Rounding, all.OtherDue = g.divisor, spreadOver(g.divisor, all.Due)
		all.note(true, "The jobs arrive in groups that are whole minutes apart, as they do from cron. If the export has only "+
			"rounded their times, this answer is too high: pass --interval %s.", short(g.divisor))
	case onTheMinute:
		all.Interval, all.Rounding, all.OtherDue = time.Minute, time.Minute, all.Due
		all.note(true, "The times are whole minutes, so each minute's jobs (%s on average) were spread over it at random. "+
			"If they really arrive together, as they do from cron, you need more slots: pass --interval 0.", words.Grouped(jobs/times))
	case g.divisor == time.Second && g.usual == time.Second && times >= fewestSeconds && jobs >= busySecond*times:
		all.Interval = time.Second
		all.note(true, "The times are whole seconds, so each second's jobs were spread over it at random. "+
			"If they really arrive together, pass --interval 0.")
	}
	if all.Interval > 0 {
		all.Due = spreadOver(all.Interval, all.Due)
	}
}

// spreadOver returns new times. The jobs of one time are already in random order, so they can keep their run times.
func spreadOver(interval time.Duration, rounded []time.Duration) []time.Duration {
	random, due := rand.New(rand.NewPCG(2, 2)), slices.Clone(rounded)
	for i := range due {
		due[i] += time.Duration(random.Int64N(int64(interval)))
	}
	slices.Sort(due)
	return due
}

// isRoundedTo reports whether the first times of a column are all whole seconds or minutes.
func (c *column) isRoundedTo(step time.Duration) bool {
	return !slices.ContainsFunc(c.sample, func(text string) bool {
		at, err := c.moment(text)
		return err == nil && !at.Truncate(step).Equal(at)
	})
}
