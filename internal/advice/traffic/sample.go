package traffic

import (
	"context"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/figures"
)

// A large history is divided into seven parts, which by default are days, and only the busiest period of each is read.
//
// The tally helps to find those periods, but it counts a run when it ends, which spreads an import over the hours that
// it took. Its counts of the backlog don't help, because they include work that is scheduled for later. So a few thousand
// evenly spaced rows show how far behind the lane was, and each minute's runs are moved back by that much.

const (
	parts  = 7
	probes = 2000
	// longestSample keeps Trace.Minutes small.
	longestSample = 366 * 24 * time.Hour
)

// sample reads the busiest periods, and sets the trace's Start and Minutes.
func (r *reader) sample(ctx context.Context, ids figures.IDs, unfinished []figures.Work) (all []stretch, err error) {
	if err := r.countMinutes(ctx, ids, unfinished); err != nil {
		return nil, err
	}
	times := r.busiest(ids)
	ranges, err := r.table.Ranges(ctx, times[:len(times)-1]...)
	if err != nil {
		return nil, err
	}
	left := r.budget
	for i := 0; i < len(ranges); i += 2 {
		s, within, toRead := stretch{from: times[i], to: times[i+1]}, ranges[i], (len(times)-i)/2
		limit := left.rows / toRead
		within.To = min(within.To, within.From+left.ids/int64(toRead))
		if s.work, err = r.table.WorkIn(ctx, r.names, within, limit); err != nil {
			return nil, err
		}
		left.rows, left.ids = left.rows-len(s.work), left.ids-within.Len()
		switch isCut := len(s.work) == limit || within != ranges[i]; {
		case isCut && len(s.work) == 0:
			continue
		case isCut:
			s.to = clock.Latest(s.from, s.work[len(s.work)-1].EndedAt)
		case toRead == 1:
			s.work = append(s.work, unfinished...)
		}
		if last := len(all) - 1; last >= 0 && all[last].to.Equal(s.from) {
			all[last].to, all[last].work = s.to, append(all[last].work, s.work...)
		} else {
			all = append(all, s)
		}
	}
	return all, nil
}

// busiest returns two times for each part: where to start reading, and the part's end. Unless the whole part fits the
// budget, a third of that is for the time before its busiest minute.
func (r *reader) busiest(ids figures.IDs) (times []time.Time) {
	minutes := r.trace.Minutes
	rows, affordable := float64(r.rows/parts), int(r.ids/parts*int64(len(minutes))/max(1, ids.Len()))
	begin := 0
	for part := range slices.Chunk(minutes, (len(minutes)+parts-1)/parts) {
		from := 0
		if sum(part) > rows || len(part) > affordable {
			peak := slices.Index(part, slices.Max(part))
			from = peak
			for before := 0.0; from > 0 && peak-from < affordable/3 && before+part[from-1] <= rows/3; from-- {
				before += part[from-1]
			}
		}
		end := clock.Earliest(r.now, r.trace.At(60*float64(begin+len(part))))
		times = append(times, r.trace.At(60*float64(begin+from)), end)
		begin += len(part)
	}
	return times
}

func (r *reader) countMinutes(ctx context.Context, ids figures.IDs, unfinished []figures.Work) error {
	r.since = clock.Latest(r.since, r.now.Add(-longestSample))
	step := ids.Len()/probes + 1
	probed, err := r.table.WorkEvery(ctx, r.names, ids, step)
	if err != nil {
		return err
	}
	counted := clock.Latest(r.since, r.now.Add(-DefaultPeriod)).Truncate(time.Minute) // the tally keeps a week
	tally, err := r.table.Minutes(ctx, r.names, counted, r.now.Truncate(time.Minute).Add(time.Minute))
	if err != nil {
		return err
	}
	if slices.ContainsFunc(r.trace.Receivers, func(r Receiver) bool { return r.Rules.MaxEvents > 1 }) {
		tally = nil // it counts deliveries, whereas the probes only find calls
	}
	runs := func(m figures.Minute) float64 { return float64(m.Succeeded + m.Failed + m.Retried + m.Expired) }
	tally, counted = slices.DeleteFunc(tally, func(m figures.Minute) bool { return runs(m) == 0 }), r.now
	if len(tally) > 0 {
		counted = tally[0].At
	}
	t := &r.trace
	t.Start = clock.Latest(r.since, clock.Earliest(counted, r.firstDue(probed), r.firstDue(unfinished)))
	t.Minutes = make([]float64, max(1, int(math.Ceil(r.seconds(r.now)/60))))

	dueOf := r.lag(probed)
	for _, m := range tally {
		t.spread(runs(m), dueOf(m.At), dueOf(m.At.Add(time.Minute)))
	}
	const smoothed = 20 // probes, because chance decides how many of them hit this lane
	for i := smoothed; i < len(probed) && probed[i].EndedAt.Before(counted); i += smoothed {
		t.spread(float64(smoothed*step), dueOf(probed[i-smoothed].EndedAt), dueOf(probed[i].EndedAt))
	}
	newest := 0.0
	for _, w := range unfinished {
		due := r.seconds(w.DueAt)
		t.spread(1, due, due)
		newest = max(newest, due)
	}
	t.spread(max(0, float64(r.due)-float64(len(unfinished))), newest, r.seconds(r.now))
	return nil
}

// lag returns a function that estimates when the runs that ended at a time became due.
func (r *reader) lag(probed []figures.Work) func(ended time.Time) float64 {
	var ends, dues []float64 // neither ever falls, so that a single late delivery moves nothing
	end, due := math.Inf(-1), math.Inf(-1)
	for _, w := range probed {
		if !w.Repeated && r.seconds(w.DueAt) >= due {
			end, due = max(end, r.seconds(w.EndedAt)), r.seconds(w.DueAt)
			ends, dues = append(ends, end), append(dues, due)
		}
	}
	return func(ended time.Time) float64 {
		at := r.seconds(ended)
		switch i := sort.SearchFloat64s(ends, at); {
		case len(ends) == 0:
			return at
		case i == 0:
			return min(at, dues[0])
		case i == len(ends):
			return at - (end - due)
		default:
			return dues[i-1] + (dues[i]-dues[i-1])*(at-ends[i-1])/(ends[i]-ends[i-1])
		}
	}
}

// spread adds runs that became due evenly between two times.
func (t *Trace) spread(runs, from, to float64) {
	to = max(to, from+0.001)
	for i := max(0, int(from/60)); i < len(t.Minutes) && 60*float64(i) < to; i++ {
		t.Minutes[i] += runs * (min(to, 60*float64(i+1)) - max(from, 60*float64(i))) / (to - from)
	}
}

func sum(values []float64) (total float64) {
	for _, value := range values {
		total += value
	}
	return total
}
