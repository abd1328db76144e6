package files

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/text/words"
)

// job counts from reader.first. Its run is negative if it is unknown.
type job struct{ due, run time.Duration }

// sortJobs gives the same result for any order of the rows. It shuffles jobs with the same time, because the waits would
// be too short if the short runs came first, and too long if they came last.
func sortJobs(jobs []job) {
	slices.SortFunc(jobs, func(a, b job) int { return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.run, b.run)) })
	random, first := rand.New(rand.NewPCG(1, 1)), 0
	for i := range jobs {
		if jobs[i].due != jobs[first].due {
			first = i
		}
		other := first + random.IntN(i-first+1)
		jobs[i], jobs[other] = jobs[other], jobs[i]
	}
}

// listJobs takes each row as one job, and returns the time of the first.
func (r *reader) listJobs(all *Jobs) (first time.Duration) {
	jobs := make([]job, len(r.due))
	for i, due := range r.due {
		if jobs[i] = (job{due, -1}); r.run != nil {
			jobs[i].run = r.runs[i]
		}
	}
	sortJobs(jobs)
	first, all.Due = jobs[0].due, r.due
	for i, j := range jobs {
		all.Due[i] = j.due - first
	}
	all.doubt((r.time.is(laterName) || r.time.is(startName)) && !r.time.is(arrivalName) && r.TimeColumn == "",
		"If %s is when the jobs ran, it hides their bursts, and you need more slots: pass --time-column with the time "+
			"at which they were enqueued.", r.time.title())
	r.fillRuns(all, jobs)
	r.spreadRounded(all)
	if spare := where(r.unexplained, func(c *column) bool { return c != r.run && c != r.started }); len(spare) > 0 {
		all.Missing = fmt.Sprintf("This file's times are evenly spaced, like those of a chart, but each row was taken as one job. "+
			"If %s has numbers of jobs, pass --count-column %d, and otherwise --count-unit none.", spare[0].title(), spare[0].index+1)
	} else if r.mayCount != nil {
		all.doubt(true, "Each row is taken as one job. If %s is a number of jobs, pass it as --count-column, "+
			"and otherwise pass --count-unit none.", r.mayCount.title())
	}
	return first
}

// fillRuns sets the run times. A job that doesn't have one borrows that of another.
func (r *reader) fillRuns(all *Jobs, jobs []job) {
	var known []time.Duration
	zeros, seconds := 0, 0.0
	for _, j := range jobs {
		if j.run >= 0 {
			known, seconds = append(known, j.run), seconds+j.run.Seconds()
		}
		if j.run == 0 {
			zeros++
		}
	}
	if len(known) == 0 {
		return
	}
	all.Runs = r.runs
	for i, j := range jobs {
		if all.Runs[i] = j.run; j.run < 0 {
			all.Runs[i] = known[i%len(known)]
		}
	}
	if r.started != nil {
		all.note(true, "Each run lasts from column %s to column %s.", r.started.label(), r.run.label())
		isSkewed := r.skew.Seconds() > 0.05*seconds/float64(len(known))
		all.doubt(isSkewed, "Some runs end up to %s before they start, so your clocks differ, and the run times may be too short: "+
			"pass their average as --run.", r.skew)
		all.doubt(!isSkewed && 2*zeros > len(known), "Most runs start and end at the same time, so if these times are rounded, pass --run.")
	} else {
		all.note(true, "The run times are from %s.", r.run.title())
	}
	all.note(len(known) < len(jobs), "%s filled in from other rows.",
		words.Count(len(jobs)-len(known), "missing run time was", "missing run times were"))
}
