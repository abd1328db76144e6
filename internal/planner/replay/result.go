package replay

import (
	"cmp"
	"math"
	"slices"
)

// never is the longest wait that is reported, as in package sizing.
const never = 100 * 365 * 24 * 3600

// Meets reports whether a share of the deliveries starts within a wait.
func (d *Demand) Meets(slots Slots, share, wait float64) bool {
	counted := 0
	for i := range d.jobs {
		if d.jobs[i].counts() {
			counted++
		}
	}
	mayBeLate := counted - rank(counted, share)
	for job, start := range d.starts(slots) {
		if job.counts() && start-job.Due > wait {
			if mayBeLate--; mayBeLate < 0 {
				return false
			}
		}
	}
	return d.coarseQuantile(d.coarse(slots), share) <= wait
}

// Waits is the result of a replay.
type Waits struct {
	Median, Long   float64 // Long is for the share that was asked for
	Worst, WorstAt float64 // the longest wait, and when that delivery became due
}

// Waits replays the demand.
func (d *Demand) Waits(slots Slots, share float64) (w Waits) {
	note := func(at, wait float64) {
		if wait > w.Worst {
			w.Worst, w.WorstAt = min(wait, never), at
		}
	}
	waits := make([]float64, 0, len(d.jobs))
	for job, start := range d.starts(slots) {
		if job.counts() {
			waits = append(waits, start-job.Due)
			note(job.Due, start-job.Due)
		}
	}
	coarse := d.coarse(slots)
	for _, s := range coarse {
		note(s.at, s.wait)
	}
	w.Median = max(quantile(waits, 0.5), d.coarseQuantile(coarse, 0.5))
	w.Long = max(quantile(waits, share), d.coarseQuantile(coarse, share))
	return w
}

// Comparison has the real and the replayed wait of the same deliveries.
type Comparison struct {
	Deliveries         int
	Measured, Replayed float64
}

// Compare replays what really happened, and compares the waits of the deliveries that became due from a time onwards.
// It leaves out those that an outage has disturbed, unless too few others remain.
func (t *Trace) Compare(slots Slots, share, from float64) Comparison {
	disturbed := t.disturbed()
	if c := t.compare(slots, share, from, disturbed); c.Deliveries >= fewestRuns || disturbed == nil {
		return c
	}
	return t.compare(slots, share, from, nil)
}

// compare also tries the best case, because a lane that has had more luck than the replay is no reason for doubt. It
// returns the wait between the two cases that is closest to the measured one.
func (t *Trace) compare(slots Slots, share, from float64, leftOut []Period) Comparison {
	d := t.asItHappened()
	c := d.compare(slots, share, from, leftOut)
	if c.Replayed > c.Measured {
		d.atBest = true
		c.Replayed = min(c.Replayed, max(c.Measured, d.compare(slots, share, from, leftOut).Replayed))
	}
	return c
}

func (d *Demand) compare(slots Slots, share, from float64, leftOut []Period) Comparison {
	var measured, replayed []float64
	for job, start := range d.starts(slots) {
		if !job.counts() || job.Due < from ||
			slices.ContainsFunc(leftOut, func(p Period) bool { return p.overlaps(Period{job.Due, job.start()}) }) {
			continue
		}
		wait := start - job.Due
		if job.Kind != Started { // nobody knows how much longer it would have waited
			wait = min(wait, job.Waited)
		}
		measured, replayed = append(measured, job.Waited), append(replayed, wait)
	}
	return Comparison{len(measured), quantile(measured, share), quantile(replayed, share)}
}

func (d *Demand) coarseQuantile(waiting []slice, share float64) float64 {
	slices.SortFunc(waiting, func(a, b slice) int { return cmp.Compare(b.wait, a.wait) })
	mayBeLate := (1 - share) * sum(d.minutes)
	for _, s := range waiting {
		if mayBeLate -= s.runs; mayBeLate < 0 {
			return min(s.wait, never)
		}
	}
	return 0
}

// rank returns how many of n values make up a share.
func rank(n int, share float64) int { return int(math.Ceil(share * float64(n))) }

// quantile sorts the waits.
func quantile(waits []float64, share float64) float64 {
	if len(waits) == 0 {
		return 0
	}
	slices.Sort(waits)
	return math.Round(1e6*min(waits[rank(len(waits), share)-1], never)) / 1e6
}
