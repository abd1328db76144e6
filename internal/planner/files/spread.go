package files

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/text/words"
)

// spread gives each job a random moment in its span. Evenly spaced jobs would never wait for each other, and so need too
// few slots. It returns the start of the first span.
func spread(spans []span, all *Jobs) (first time.Duration, err error) {
	total := 0.0
	for _, s := range spans {
		total += s.jobs
	}
	if total < 1 {
		return 0, errors.New("the counts add up to no job at all: export a time with traffic, or pass another --count-column")
	}
	slices.SortStableFunc(spans, func(a, b span) int { return cmp.Compare(a.From, b.From) })
	first = spans[0].From
	for i := range spans {
		spans[i].From, spans[i].To = spans[i].From-first, spans[i].To-first
	}
	periods := []Period{{0, math.MaxInt64}}
	if total > MaxRows {
		if all.Minutes, err = minutesOf(spans); err != nil {
			return 0, err
		}
		all.Periods = busiest(all.Minutes)
		periods = all.Periods
	}
	known := where(spans, func(s span) bool { return s.run >= 0 && s.jobs > 0 })
	random, owed := rand.New(rand.NewPCG(3, 3)), 0.5 // owed carries fractions of a job over to the next span
	var jobs []job
	for i, s := range spans {
		if s.run < 0 && len(known) > 0 {
			s.run = known[i%len(known)].run
		}
		for _, period := range periods {
			part, share := s.within(period)
			for owed += share * s.jobs; owed >= 1; owed-- {
				due := part.From + time.Duration(random.Float64()*float64(part.To-part.From))
				jobs = append(jobs, job{due, time.Duration(random.ExpFloat64() * float64(s.run))})
			}
		}
	}
	slices.SortStableFunc(jobs, func(a, b job) int { return cmp.Compare(a.due, b.due) })
	for _, j := range jobs {
		if all.Due = append(all.Due, j.due); len(known) > 0 {
			all.Runs = append(all.Runs, j.run)
		}
	}
	return first, nil
}

// within returns the part of a span that lies in a period, and its share of the span's jobs.
func (s span) within(p Period) (part Period, share float64) {
	part = Period{max(s.From, p.From), min(s.To, p.To)}
	switch {
	case s.From == s.To && p.From <= s.From && s.From < p.To:
		return s.Period, 1
	case part.From >= part.To:
		return part, 0
	}
	return part, float64(part.To-part.From) / float64(s.To-s.From)
}

// minutesOf returns the number of jobs in each minute.
func minutesOf(spans []span) ([]float64, error) {
	const longestFile = 400 * 24 * time.Hour
	var minutes []float64
	for _, s := range spans {
		if s.To > longestFile {
			return nil, errors.New("the file covers more than 400 days: export a shorter time")
		}
		for i := s.From / time.Minute; i == s.From/time.Minute || i*time.Minute < s.To; i++ {
			for len(minutes) <= int(i) {
				minutes = append(minutes, 0)
			}
			_, share := s.within(Period{i * time.Minute, (i + 1) * time.Minute})
			minutes[i] += share * s.jobs
		}
	}
	if most := slices.Max(minutes); most > MaxRows {
		return nil, fmt.Errorf("one minute has %.3g jobs, and a replay can have at most %s: check --count-unit, "+
			"or plan from averages with --arrivals", most, words.Grouped(MaxRows))
	}
	return minutes, nil
}

// busiest returns a few periods around the highest peaks, oldest first. Together they have at most MaxRows jobs.
func busiest(minutes []float64) (periods []Period) {
	const mostPeriods, jobsOfPeriod = 5, 200_000
	left, room := slices.Clone(minutes), float64(MaxRows) // a minute that is taken becomes negative
	at := func(i int) float64 {
		if i < 0 || i >= len(left) {
			return -1
		}
		return left[i]
	}
	for len(periods) < mostPeriods {
		from := slices.Index(left, slices.Max(left))
		to, jobs := from+1, left[from]
		if jobs <= 0 || jobs > room {
			break
		}
		for {
			next := max(at(from-1), at(to))
			if next < 0 || jobs+next > min(jobsOfPeriod, room) {
				break
			}
			if jobs += next; next == at(to) {
				to++
			} else {
				from--
			}
		}
		for i := from; i < to; i++ {
			left[i] = -1
		}
		periods, room = append(periods, Period{time.Duration(from) * time.Minute, time.Duration(to) * time.Minute}), room-jobs
	}
	slices.SortFunc(periods, func(a, b Period) int { return cmp.Compare(a.From, b.From) })
	for i := len(periods) - 1; i > 0; i-- {
		if periods[i-1].To == periods[i].From {
			periods[i-1].To = periods[i].To
			periods = slices.Delete(periods, i, i+1)
		}
	}
	return periods
}
