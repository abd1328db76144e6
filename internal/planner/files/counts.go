package files

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/text/words"
)

// spreadCounts turns the counts into jobs, and returns the start of the first interval.
func (r *reader) spreadCounts(all *Jobs) (first time.Duration, err error) {
	var spans []span
	var meanings []string
	missing, start := 0, slices.Min(r.due)
	var unseen float64 // the first values of running totals that begin later than the file
	for _, s := range r.sortedSeries() {
		unit, err := s.findUnit(r.CountUnit, r.time.name == cloudWatchTime)
		if err != nil {
			return 0, err
		}
		step, err := r.stepOf(s, unit)
		if err != nil {
			return 0, err
		}
		own, gaps, err := r.spansOf(s, unit, step)
		if err != nil {
			return 0, err
		}
		spans, missing, all.Interval = append(spans, own...), missing+gaps, max(all.Interval, step, unit.window)
		meanings = append(meanings, unit.String())
		r.doubtSeries(all, s, unit, step)
		if unit.isTotal && r.due[s.points[0].row] > start+step && len(r.series.byKey) > 1 {
			unseen += s.points[0].value
		}
	}
	missing = max(missing, len(r.due)-r.series.readings) // the first and the last rows can be blank too
	if r.interval(-1) == 0 {
		all.Interval = 0
		for i := range spans {
			spans[i].To = spans[i].From
		}
	}
	slices.Sort(meanings)
	all.note(true, "The numbers in %s are taken as %s.", list(r.counts), strings.Join(slices.Compact(meanings), " or "))
	all.note(len(r.series.byKey) > 1, "The %d series are added up.", len(r.series.byKey))
	all.note(all.Interval > 0, "The jobs arrive at random within each interval.")
	all.note(missing > 0, "%s a value, so any burst in that time is missing.",
		words.Count(missing, "interval doesn't have", "intervals don't have"))
	if first, err = spread(spans, all); err == nil && all.Runs != nil {
		all.note(true, "The run times are random, with the averages in %s.", r.run.title())
	}
	all.doubt(unseen > float64(len(all.Due))/100, "This answer leaves out %s jobs that new series had already counted "+
		"when they first appeared. To include them, export the sum of the series.", words.Grouped(int(unseen)))
	return first, err
}

// doubtSeries records why a series may not show the jobs as they arrived.
func (r *reader) doubtSeries(all *Jobs, s *series, unit countUnit, step time.Duration) {
	if s.countsFinished() {
		all.Missing = "This file seems to count finished jobs, which hides any burst that your workers couldn't keep up with. " +
			"Export the jobs that arrived instead."
	} else if unit.isGuess && step > time.Second {
		all.doubt(all.Doubts == nil, "This answer is far too low if %s has jobs per second. In that case, pass --count-unit s, "+
			"and if it has the jobs of each interval, confirm that with --count-unit row.", s.column.title())
	}
	// Between two scrapes, Prometheus repeats the last value, so all jobs seem to arrive in the step of the next scrape.
	var rises []time.Duration
	for i := 1; unit.isTotal && i < len(s.points); i++ {
		if s.points[i].value > s.points[i-1].value {
			rises = append(rises, r.due[s.points[i].row])
		}
	}
	g := gridOf(rises)
	all.doubt(all.Doubts == nil && r.Interval == "" && g.isOfChart() && g.isRegular && g.usual >= 2*step && g.usual <= longestScrape,
		"The running total only rises every %s. If that is your scrape interval, this answer is too high: pass --interval %[1]s, "+
			"and otherwise --interval %s.", short(g.usual), short(step))
}

// stepOf returns the length of the intervals of a series.
func (r *reader) stepOf(s *series, unit countUnit) (time.Duration, error) {
	if given := cmp.Or(r.interval(0), s.column.summed); given > 0 {
		return given, nil
	}
	times := make([]time.Duration, len(s.points))
	for i, p := range s.points {
		times[i] = r.due[p.row]
	}
	g := gridOf(times)
	if !g.isRegular || g.gaps < 5 { // a quiet series has few values, so the other rows know better
		if r.grid == nil {
			r.grid = new(gridOf(slices.Sorted(slices.Values(r.due))))
		}
		g = *r.grid
	}
	switch {
	case g.gaps == 0 && (r.Interval == "" || unit.per > 0):
		return 0, errors.New("the file has only one time, so the length of its interval is not clear: pass --interval")
	case g.isRegular || unit.isTotal || (unit.per > 0 && g.divisor < 5*time.Second):
		return g.usual, nil
	case g.divisor < time.Second && r.Interval == "":
		return 0, fmt.Errorf("the times in %s aren't evenly spaced: pass --interval with the time that a row covers, "+
			"or 0 if its jobs arrived together; if each row is one job, pass --count-unit none", r.time.title())
	}
	return g.divisor, nil // intervals without jobs are left out
}
