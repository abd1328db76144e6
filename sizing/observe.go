package sizing

import (
	"math"
	"slices"
	"sort"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/store"
)

// Running has the measurements of a running lane.
type Running struct {
	Now        time.Time       // by the database's clock, read last
	Attempts   []store.Attempt // the newest ones of the lane's receivers, in any order
	Counts     []store.Count   // of the lane's receivers; Oldest of queued rows is when it was enqueued, or zero
	Depth      backend.Depth   // of its queue
	Slots      int             // of its workers
	SlotsSince time.Time       // when the newest worker started; the drain before that is not measured
	Arrivals   float64         // per second, including those that haven't run yet; 0 is unknown
}

// Observed is the evaluation of a running lane. Times are in seconds.
type Observed struct {
	// Load has the measured values, and defaults for the rest. Its backlog has only the
	// messages in the queue, because due rows use no queue lease while a window holds them
	// back. Add Due for relays without a window.
	Load   Load `json:"-"`
	Queued int  `json:"queued"`
	Due    int  `json:"due"`
	// LowerBound is true if the queue was often empty, or if workers settled only what arrived.
	// Then they may settle more rows than Load.Drain.
	LowerBound bool    `json:"drain_is_lower_bound"`
	Busy       float64 `json:"busy_seconds"`        // in which work was waiting for a slot
	Arrivals   float64 `json:"arrivals_per_second"` // the steady rate, even if LowerBound is true
	Runs       int     `json:"runs"`
	RunP99     float64 `json:"run_p99_seconds"`
	WaitP50    float64 `json:"queue_wait_p50_seconds"`
	WaitP99    float64 `json:"queue_wait_p99_seconds"`
	OldestWait float64 `json:"oldest_queue_wait_seconds"` // of the oldest message in the queue
	Quiet      float64 `json:"quiet_seconds"`             // since the last start or end of a run, if rows wait
}

// Observe evaluates the measurements of a running lane.
func Observe(r Running) Observed {
	var o Observed
	oldest := o.count(r) // of the rows that wait
	var runs, waits []float64
	var ended []time.Time
	last := oldest
	for _, attempt := range r.Attempts {
		if attempt.TakenAt.IsZero() {
			continue // it ended without a run
		}
		runs = append(runs, attempt.EndedAt.Sub(attempt.TakenAt).Seconds())
		waits = append(waits, max(0, attempt.TakenAt.Sub(attempt.EnqueuedAt).Seconds()))
		ended = append(ended, attempt.EndedAt)
		last = clock.Latest(last, attempt.TakenAt, attempt.EndedAt)
	}
	if !oldest.IsZero() {
		o.Quiet = max(0, r.Now.Sub(last).Seconds())
	}
	slices.Sort(runs)
	slices.Sort(waits)
	o.Runs = len(runs)
	o.RunP99 = quantile(runs, 0.99)
	o.WaitP50, o.WaitP99 = quantile(waits, 0.5), quantile(waits, 0.99)
	o.Load.Workers = r.Slots
	if len(runs) >= minSamples {
		slices.SortFunc(ended, time.Time.Compare)
		o.measure(r, runs, ended, oldest)
	}
	return o
}

// count counts the rows that wait. The oldest one has waited since oldest.
func (o *Observed) count(r Running) (oldest time.Time) {
	for _, count := range r.Counts {
		switch count.Status {
		case waybill.Queued:
			o.Queued += int(count.Rows)
			if !count.Oldest.IsZero() {
				o.OldestWait = max(o.OldestWait, r.Now.Sub(count.Oldest).Seconds())
			}
		case waybill.Pending:
			o.Due += int(count.Rows - count.Later)
		default:
			continue
		}
		oldest = clock.EarliestSet(oldest, count.Oldest)
	}
	if r.Depth.Ready != nil {
		o.Queued = *r.Depth.Ready
	}
	o.Load = NewLoad(o.Queued)
	return oldest
}

// measure calculates the drain from the periods in which workers had work. The oldest row has waited since oldest.
func (o *Observed) measure(r Running, runs []float64, ended []time.Time, oldest time.Time) {
	mean, cv := deviation(runs)
	// Skip the oldest percent, because r.Attempts lacks some attempts of that time.
	since := ended[len(ended)/100]
	o.Arrivals = arrivals(r.Attempts, since, r.Now)
	// The attempts of a lane that has fallen behind describe its past. They lack the arrivals that are still waiting,
	// and if slower runs have caused the backlog, those are outnumbered by the earlier ones.
	if !oldest.IsZero() && r.Now.Sub(oldest) > smallBacklog {
		o.Arrivals = max(o.Arrivals, r.Arrivals)
		from := clock.Latest(oldest, r.Now.Add(-recentRuns))
		if recent := runsSince(r.Attempts, from); isSlower(recent, mean) {
			mean, cv = deviation(recent)
			since = clock.Latest(since, from)
		}
	}
	o.Load.Run, o.Load.CV = max(1, seconds(mean)), cv
	busy, settled := 0.0, 0
	for _, period := range o.busyPeriods(r) {
		from, to := clock.Latest(period.from, since, r.SlotsSince), period.to
		// Workers that were idle settle nothing until their first runs end.
		from = from.Add(2 * o.Load.Run)
		if length := to.Sub(from); length >= max(shortestBusy, 2*o.Load.Run) {
			busy += length.Seconds()
			settled += upTo(ended, to) - upTo(ended, from)
		}
	}
	o.Busy = busy
	if settled >= minSamples {
		o.Load.Drain, o.Load.Samples = float64(settled)/busy, settled
		// With a slow relay or queue, a message is always on its way, although slots are free.
		keepsUp := o.Arrivals >= o.Load.lowDrain() && float64(o.Queued+o.Due) <= o.Load.Drain*smallBacklog.Seconds()
		if !keepsUp {
			o.Load.Arrivals = o.Arrivals
			return
		}
	}
	if recent := ended[upTo(ended, r.SlotsSince):]; len(recent) >= minSamples { // without the outage before them
		ended = recent
	}
	o.LowerBound = true
	o.Load.Samples = len(ended)
	o.Load.Drain = float64(len(ended)-1) / max(ended[len(ended)-1].Sub(ended[0]).Seconds(), 1e-6)
}

// runsSince returns the seconds of each run that ended after a time.
func runsSince(attempts []store.Attempt, from time.Time) (runs []float64) {
	for _, attempt := range attempts {
		if !attempt.TakenAt.IsZero() && attempt.EndedAt.After(from) {
			runs = append(runs, attempt.EndedAt.Sub(attempt.TakenAt).Seconds())
		}
	}
	return runs
}

// isSlower reports whether runs take a tenth longer than usual, by a margin of two standard errors.
func isSlower(runs []float64, usual float64) bool {
	mean, cv := deviation(runs)
	return len(runs) >= minSamples && mean*(1-2*cv/math.Sqrt(float64(len(runs)))) > 1.1*usual
}

type period struct{ from, to time.Time }

const (
	arrival      = 50 * time.Millisecond   // longest time from an idle queue to a worker
	shortestBusy = 1500 * time.Millisecond // some workers poll an empty queue once per second
	smallBacklog = 10 * time.Second        // of work
	recentRuns   = 5 * time.Minute
)

// busyPeriods returns the periods in which at least one row waited in the queue.
//
// The queue in memory only accepts what can start. So if a receiver has a backlog that no limit explains, its waits in the
// database count too, but only for their last two run times, because a longer time without a start can be a pause.
func (o *Observed) busyPeriods(r Running) (joined []period) {
	var all []period
	if o.Queued > 0 && o.OldestWait > 0 {
		all = append(all, period{r.Now.Add(-seconds(o.OldestWait)), r.Now})
	}
	isBehind := map[string]bool{}
	for _, count := range r.Counts {
		if count.Status == waybill.Pending && int(count.Rows-count.Later) > r.Slots && !count.Oldest.IsZero() {
			isBehind[count.Receiver] = r.Now.Sub(count.Oldest) > smallBacklog
		}
	}
	for _, attempt := range r.Attempts {
		from := attempt.EnqueuedAt
		if isBehind[attempt.Receiver] {
			from = clock.EarliestSet(from, clock.Latest(attempt.DueAt, attempt.TakenAt.Add(-2*o.Load.Run)))
		}
		if from = from.Add(arrival); attempt.TakenAt.After(from) {
			all = append(all, period{from, attempt.TakenAt})
		}
	}
	slices.SortFunc(all, func(a, b period) int { return a.from.Compare(b.from) })
	for _, next := range all {
		if n := len(joined); n == 0 || next.from.After(joined[n-1].to) {
			joined = append(joined, next)
		} else if next.to.After(joined[n-1].to) {
			joined[n-1].to = next.to
		}
	}
	return joined
}

// arrivals returns the steady rate at which rows became due. It is the median of eleven parts of the time, so that
// one or two bursts don't count. Bursts that keep coming are the lane's traffic, however idle it is between them.
func arrivals(attempts []store.Attempt, from, to time.Time) float64 {
	const parts = 11
	var counts [parts]int
	length, earlier := to.Sub(from), 0
	for _, attempt := range attempts {
		if at := attempt.DueAt.Sub(from); at > 0 && at <= length {
			counts[min(parts-1, int(float64(at)/float64(length)*parts))]++
		} else if at <= 0 && at > -length/parts {
			earlier++ // the first burst is due before its first run ends
		}
	}
	median := slices.Sorted(slices.Values(counts[:]))[parts/2]
	counts[0] += earlier
	if rows := withRecurringBursts(counts[:]); rows > 0 {
		return float64(rows) / length.Seconds()
	}
	return float64(median) / (length.Seconds() / parts)
}

// withRecurringBursts returns the sum of counts that have at least three separate peaks, and otherwise 0. The largest
// peak counts at most twice as much as the next, because it can still be an import.
func withRecurringBursts(counts []int) (rows int) {
	var peaks []int
	quiet := 2*slices.Min(counts) + 1
	for i, count := range counts {
		rows += count
		if count > quiet && (i == 0 || counts[i-1] <= quiet) {
			peaks = append(peaks, count)
		} else if count > quiet {
			peaks[len(peaks)-1] += count
		}
	}
	if len(peaks) < 3 {
		return 0
	}
	slices.Sort(peaks)
	return rows - max(0, peaks[len(peaks)-1]-2*peaks[len(peaks)-2])
}

// upTo returns the number of sorted times that are not after t.
func upTo(sorted []time.Time, t time.Time) int {
	return sort.Search(len(sorted), func(i int) bool { return sorted[i].After(t) })
}

func quantile(sorted []float64, q float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[int(math.Ceil(q*float64(len(sorted))))-1]
}

// deviation returns the average, and the standard deviation ÷ average.
func deviation(values []float64) (mean, cv float64) {
	for _, v := range values {
		mean += v / float64(len(values))
	}
	variance := 0.0
	for _, v := range values {
		variance += (v - mean) * (v - mean) / float64(len(values)-1)
	}
	if mean == 0 {
		return 0, 0
	}
	return mean, math.Sqrt(variance) / mean
}
