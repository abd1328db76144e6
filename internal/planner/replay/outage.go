package replay

import (
	"cmp"
	"slices"
)

// This file keeps an outage from deciding the answer. Its failed runs don't take as long as real ones, and all its
// deliveries come back at once, so enough slots for that moment would be idle ever after. outage_find.go finds them.

// withoutOutages returns the jobs as they would have been if every destination had been up. A delivery whose runs have
// failed in an outage only has its next run, at the time of its first one. A stall needs no change, because it only
// shows in how long the jobs have waited.
func (t *Trace) withoutOutages() []Job {
	if !slices.ContainsFunc(t.Jobs, func(job Job) bool { return job.inOutage }) {
		return slices.Clone(t.Jobs)
	}
	jobs, usual := make([]Job, 0, len(t.Jobs)), make([]float64, len(t.Receivers))
	first := map[int64]int{} // the failed run of a delivery that hasn't had its next one yet
	for _, job := range t.byStart() {
		i, hasFailed := first[job.delivery]
		switch {
		case hasFailed && !job.inOutage:
			jobs[i].Run, jobs[i].Waited = job.Run, job.start()-jobs[i].Due
			delete(first, job.delivery)
		case hasFailed:
		case job.inOutage:
			first[job.delivery], jobs = len(jobs), append(jobs, *job)
			jobs[len(jobs)-1].Run = cmp.Or(usual[job.Receiver], job.Run) // in case the outage isn't over
		default:
			const weight = 0.05 // of the newest run in the average
			before := cmp.Or(usual[job.Receiver], job.Run)
			usual[job.Receiver], jobs = before+weight*(job.Run-before), append(jobs, *job)
		}
	}
	return jobs
}

// aftermath limits how long a lane counts as catching up, in lengths of the outage. A lane that takes longer lacks slots.
const aftermath = 4

// disturbed returns each outage together with the time that the lane took to catch up. New deliveries can start
// promptly again while the failed ones still wait for their backoff, so that time lasts at least until they are back.
func (t *Trace) disturbed() (periods []Period) {
	if len(t.Outages) == 0 {
		return nil
	}
	jobs := t.byStart()
	backoffs := backoffsIn(jobs)
	slices.SortFunc(jobs, func(a, b *Job) int { return cmp.Compare(a.Due, b.Due) })
	for _, outage := range t.Outages {
		p, latest := outage.Period, outage.To+aftermath*(outage.To-outage.From)
		for _, backoff := range backoffs {
			if outage.has(backoff.From) {
				p.To = min(latest, max(p.To, backoff.To))
			}
		}
		i, _ := slices.BinarySearchFunc(jobs, p.From, func(job *Job, at float64) int { return cmp.Compare(job.Due, at) })
		for p.To += promptly; i < len(jobs) && jobs[i].Due <= p.To; i++ {
			if jobs[i].Waited > promptly {
				p.To = min(latest, max(p.To, jobs[i].start()))
			}
		}
		periods = append(periods, p)
	}
	return periods
}

// backoffsIn returns the time from each run that has failed in an outage to its delivery's next run.
func backoffsIn(byStart []*Job) (backoffs []Period) {
	failedAt := map[int64]float64{}
	for _, job := range byStart {
		if at, hasFailed := failedAt[job.delivery]; hasFailed {
			backoffs = append(backoffs, Period{at, job.start()})
			delete(failedAt, job.delivery)
		}
		if job.inOutage {
			failedAt[job.delivery] = job.start()
		}
	}
	return backoffs
}

// waitOutStalls makes the jobs that a stall has held up ready at its end.
func (t *Trace) waitOutStalls(jobs []Job) {
	for _, stall := range t.stalls {
		for i := range jobs {
			if job := &jobs[i]; job.Receiver == stall.receiver && job.start() >= stall.To {
				job.ready = max(job.ready, stall.To)
			}
		}
	}
}

func (t *Trace) byStart() []*Job {
	jobs := make([]*Job, len(t.Jobs))
	for i := range jobs {
		jobs[i] = &t.Jobs[i]
	}
	slices.SortStableFunc(jobs, func(a, b *Job) int { return cmp.Compare(a.start(), b.start()) })
	return jobs
}

func (p Period) has(at float64) bool { return p.From <= at && at <= p.To }
