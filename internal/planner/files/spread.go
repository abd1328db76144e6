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
	all.Period = Period{0, math.MaxInt64}
	if total > MaxRows {
		if all.Minutes, err = minutesOf(spans); err != nil {
			return 0, err
		}
		all.Period = busiest(all.Minutes)
	}
	known := where(spans, func(s span) bool { return s.run >= 0 && s.jobs > 0 })
	random, owed := rand.New(rand.NewPCG(3, 3)), 0.5 // owed carries fractions of a job over to the next span
	var jobs []job
	for i, s := range spans {
		if s.run < 0 && len(known) > 0 {
			s.run = known[i%len(known)].run
		}
		part, share := s.within(all.Period)
		for owed += share * s.jobs; owed >= 1; owed-- {
			due := part.From + time.Duration(random.Float64()*float64(part.To-part.From))
			jobs = append(jobs, job{due, time.Duration(random.ExpFloat64() * float64(s.run))})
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

// busiest returns the period around the highest peak. It stops well short of MaxRows, so that a replay stays quick.
func busiest(minutes []float64) Period {
	from := slices.Index(minutes, slices.Max(minutes))
	to := from + 1
	for jobs := minutes[from]; jobs < MaxRows/4 && to-from < len(minutes); {
		if from == 0 || (to < len(minutes) && minutes[to] >= minutes[from-1]) {
			jobs, to = jobs+minutes[to], to+1
		} else {
			jobs, from = jobs+minutes[from-1], from-1
		}
	}
	return Period{time.Duration(from) * time.Minute, time.Duration(to) * time.Minute}
}
