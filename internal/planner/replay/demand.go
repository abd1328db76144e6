package replay

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/flow/limit"
	"github.com/waybill-go/waybill/internal/flow/share"
)

// Demand is a trace as it reaches the slots: after growth, order and limits.
//
// Order and limits are applied once, as if slots were always free. That keeps their wait apart from the wait for a slot.
type Demand struct {
	trace   *Trace
	jobs    []Job   // by the time at which they are ready
	scale   float64 // how many runs a job stands for
	minutes []float64
	work    []float64 // of each of the minutes
	meanRun float64
	atBest  bool // a pause costs no more than its length, and no key's job is delayed
}

// mostCopies limits the jobs after growth. Beyond it, the slots and limits shrink instead, which has the same effect.
const mostCopies = 300_000

// Demand multiplies the traffic by growth, and limits it to a rate per second unless that is 0. Each burst grows alike.
// If keys have an order or a limit, the additional deliveries have keys of their own, except with waybill.OnMany.
func (t *Trace) Demand(growth, rate float64) *Demand {
	copies := min(growth, max(1, math.Floor(mostCopies/float64(len(t.Jobs)))))
	if growth < 2 {
		copies = growth
	}
	d := &Demand{trace: t, scale: growth / copies}
	var calls []Job
	jobs, recorded := t.withoutOutages(), 0.0
	d.jobs = jobs[:0]
	for _, job := range jobs {
		if job.ready, recorded = job.Due, recorded+job.Run; t.isCall(&job) {
			calls = append(calls, job)
		} else {
			d.jobs = append(d.jobs, job)
		}
	}
	d.limitKeys()
	if copies != 1 {
		d.copyJobs(copies)
	}
	for _, call := range t.regather(calls, growth) {
		call.Run /= d.scale // it only stands for itself
		d.jobs = append(d.jobs, call)
	}
	for i := range d.jobs {
		d.meanRun += d.jobs[i].Run / float64(len(d.jobs))
	}
	if calls != nil && recorded > 0 { // they don't grow like the events
		growth = d.scale * d.meanRun * float64(len(d.jobs)) / recorded
	}
	for i, runs := range t.Minutes {
		d.minutes, d.work = append(d.minutes, growth*runs), append(d.work, growth*t.Work[i])
	}
	if work := sum(t.Work); work > 0 { // the jobs are from the heaviest periods
		d.meanRun = work / max(1, sum(t.Minutes))
	}
	d.limitReceivers(rate)
	return d
}

func (d *Demand) copyJobs(copies float64) {
	grown := make([]Job, 0, int(copies*float64(len(d.jobs)))+1)
	for i, job := range d.jobs {
		rules := &d.trace.Receivers[job.Receiver].Rules
		for float64(len(grown)) < copies*float64(i+1) {
			if grown = append(grown, job); rules.Ordered || !rules.PerKey.None() {
				job.Key = 0
			}
		}
	}
	d.jobs = grown
}

// asItHappened returns the demand that the workers really had. Expired deliveries never took a slot, and each period
// began with a backlog.
func (t *Trace) asItHappened() *Demand {
	d := &Demand{trace: t, jobs: slices.Clone(t.Jobs), scale: 1}
	for i := range d.jobs {
		job := &d.jobs[i]
		job.ready = job.Due
		switch started := job.Due + job.Waited; job.Kind {
		case Expired:
			job.Run = 0
		case Earlier:
			for _, period := range t.Periods {
				if period.From <= started+job.Run {
					job.ready = max(job.Due, min(period.From, started))
				}
			}
		}
	}
	t.waitOutStalls(d.jobs)
	d.limitKeys()
	d.limitReceivers(0)
	return d
}

func (d *Demand) limitKeys() {
	byKey := map[int32][]*Job{}
	for i := range d.jobs {
		job := &d.jobs[i]
		rules := &d.trace.Receivers[job.Receiver].Rules
		if job.Key != 0 && (rules.Ordered || !rules.PerKey.None() || rules.Limit.Concurrency > 0) {
			byKey[job.Key] = append(byKey[job.Key], job)
		}
	}
	for _, jobs := range byKey {
		rules := d.trace.Receivers[jobs[0].Receiver].Rules
		g := gate{Limit: rules.PerKey}
		if rules.Ordered {
			g.Concurrency = 1
		} else if whole := rules.Limit.Concurrency; whole > 0 {
			g.Concurrency = min(share.Most(whole), cmp.Or(g.Concurrency, whole))
		}
		// The real order keeps a key's deliveries behind one that waits for its retry.
		startOf := func(job *Job) float64 { return math.Round(1e6 * (job.Due + job.Waited)) }
		slices.SortFunc(jobs, func(a, b *Job) int {
			return cmp.Or(cmp.Compare(startOf(a), startOf(b)), cmp.Compare(a.Due, b.Due))
		})
		for _, job := range jobs {
			g.pass(job)
		}
	}
}

// limitReceivers applies each receiver's limit. A rate above 0 replaces their rates with one for all of them.
func (d *Demand) limitReceivers(rate float64) {
	gates, shared := make([]gate, len(d.trace.Receivers)), gate{Limit: limit.Limit{Rate: rate / d.scale}}
	shrunk := func(n int) int { return int(math.Ceil(float64(n) / d.scale)) }
	for i, receiver := range d.trace.Receivers {
		l := receiver.Rules.Limit
		gates[i].Concurrency = shrunk(l.Concurrency)
		if rate == 0 {
			gates[i].Rate, gates[i].Burst = l.Rate/d.scale, shrunk(l.Burst)
		}
	}
	d.sort()
	for i := range d.jobs {
		gates[d.jobs[i].Receiver].pass(&d.jobs[i])
	}
	d.sort()
	for i := range d.jobs {
		shared.pass(&d.jobs[i])
	}
}

func (d *Demand) sort() {
	slices.SortFunc(d.jobs, func(a, b Job) int {
		if a.ready != b.ready {
			return cmp.Compare(a.ready, b.ready)
		}
		return cmp.Compare(a.Due+a.Waited, b.Due+b.Waited)
	})
}

// gate lets jobs through a limit, one after the other.
type gate struct {
	limit.Limit
	bucket  limit.Bucket
	running ends
	last    float64 // when the previous job was ready
	used    bool
}

func (g *gate) pass(job *Job) {
	if g.None() {
		return
	}
	if g.used {
		job.ready = max(job.ready, g.last)
	}
	defer func() { g.last, g.used = job.ready, true }()
	if job.Kind == Expired && job.Run == 0 {
		return
	}
	if g.Concurrency > 0 && len(g.running) == g.Concurrency {
		job.ready = max(job.ready, g.running.Pop().at)
	}
	if g.Rate > 0 {
		now := time.UnixMicro(int64(min(job.ready, never) * 1e6))
		wait := g.Until(g.Refill(g.bucket, now), 1)
		now, job.ready = now.Add(wait), job.ready+wait.Seconds()
		g.bucket = g.Spend(g.Refill(g.bucket, now), 1, now)
	}
	if g.Concurrency > 0 {
		g.running.Push(end{at: job.ready + job.Run})
	}
}

// Limited returns how long a share of the deliveries waits for order and limits alone, and whose wait is the longest.
func (d *Demand) Limited(share float64) (wait float64, receiver Receiver) {
	waits, longest := make([]float64, 0, len(d.jobs)), 0.0
	for i := range d.jobs {
		if job := &d.jobs[i]; job.counts() {
			waits = append(waits, job.ready-job.Due)
			if job.ready-job.Due > longest {
				longest, receiver = job.ready-job.Due, d.trace.Receivers[job.Receiver]
			}
		}
	}
	return quantile(waits, share), receiver
}

// AfterLimits returns the demand in which only the wait for a slot counts.
func (d *Demand) AfterLimits() *Demand {
	after := *d
	after.jobs, after.minutes = slices.Clone(d.jobs), nil
	for i := range after.jobs {
		after.jobs[i].Due = after.jobs[i].ready
	}
	return &after
}

// MeanRun returns the average run time.
func (d *Demand) MeanRun() float64 { return d.meanRun }

func (d *Demand) meanRunOfEach() []float64 {
	means, counts := make([]float64, len(d.trace.Receivers)), make([]float64, len(d.trace.Receivers))
	for i := range d.jobs {
		job := &d.jobs[i]
		counts[job.Receiver]++
		means[job.Receiver] += (job.Run - means[job.Receiver]) / counts[job.Receiver]
	}
	return means
}

// Rate returns the average number of runs per second.
func (d *Demand) Rate() float64 {
	return max(sum(d.minutes), d.scale*float64(len(d.jobs))) / max(1, d.trace.Length)
}
