package read

import (
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/store"
)

// RateSpan is the time that rates are measured over.
const RateSpan = 5 * time.Minute

// writeEvery is the time between two heartbeats, with which a worker adds its outcomes to the tally.
const writeEvery = heartbeat.Alive / 3

// Rates are averages per minute.
type Rates struct {
	InPerMinute   *float64 // nil until relays have counted the deliveries twice
	DonePerMinute float64  // successful deliveries
	settled       float64  // what leaves the backlog
	growth        *float64 // of the backlog since its oldest delivery came, because a burst does not come again
	outdated      bool     // they are from before the backlog, because workers have hardly reported on it yet
}

// The tally has whole minutes, and workers add their outcomes to it only with each heartbeat. That does not matter for
// steady work. But after a start, a burst or an outage, an average would include the idle time, and the second in which
// the work began would decide the forecast. So the rates of such work are measured from its beginning to the last
// heartbeats. If no process and no delivery shows that beginning, they are measured from the next minute.

// measure sets the rates of a receiver.
func (b *Backlog) measure(r *Receiver) {
	begin := b.At.Add(-RateSpan).Truncate(time.Minute)
	samples, times := since(b.Samples, begin), b.timesOf(r.Lane)
	first := b.At
	for _, tally := range slices.Concat(samples, since(r.Tallies, begin)) {
		first = clock.Earliest(first, tally.Minute)
	}
	span := max(b.At.Sub(b.sampledAt(first, times)), writeEvery).Minutes()
	succeeded, settled := r.settledSince(begin)
	r.Rates = Rates{DonePerMinute: succeeded / span, settled: settled / span}
	began := r.measureSpeedUp(begin, times)
	r.outdated = began.IsZero() && times.written.Sub(r.WaitsSince) < writeEvery/2
	if in, _ := b.arrivals(r, samples, began, times); len(samples) > 1 {
		r.InPerMinute = new(r.withoutNoise(in + b.withdrawnPerMinute(r, samples, began, times)))
	}
	later := Where(samples, func(s store.Tally) bool { return b.sampledAt(s.Minute, times).After(r.WaitsSince) })
	if len(later) > 0 && r.Waiting > 0 && r.owedAt(later[0].Minute) == 0 { // the waiting ones weren't committed yet
		later = later[1:]
	}
	if in, known := b.arrivals(r, later, began, times); known {
		r.growth = new(in - r.settled)
	}
}

// measureSpeedUp looks for the last minute since begin in which the work has begun, or has become a quarter faster.
// It sets the rates since then, and returns when their measurement begins. For steady work it returns the zero time.
func (r *Receiver) measureSpeedUp(begin time.Time, times laneTimes) (began time.Time) {
	for minute := times.written.Truncate(time.Minute); !minute.Before(begin); minute = minute.Add(-time.Minute) {
		succeeded, settled := r.settledSince(minute)
		_, withPrevious := r.settledSince(minute.Add(-time.Minute))
		previous, own := withPrevious-settled, settled
		began = minute.Add(-times.lag)
		start := clock.Latest(times.relays, times.workers, r.backlogBegan(settled, times))
		hasStart := start.After(began) && start.Before(minute.Add(time.Minute))
		if hasStart { // until then, the work went on as in the previous minute
			own, began = own-previous*start.Sub(began).Minutes(), start
		}
		span := times.written.Sub(began)
		rate := own / span.Minutes()
		if rate > 1.25*previous && (r.isMeasurable(own, span) || (hasStart && span >= writeEvery/2)) {
			r.settled = rate
			if !r.WaitsSince.IsZero() && r.WaitsSince.Before(times.written) { // without a backlog, IN/MIN must match
				r.DonePerMinute = rate * succeeded / settled
			}
			return began
		}
	}
	return time.Time{}
}

// arrivals returns the arrivals per minute since the first of the samples: what was settled, plus the growth of the
// backlog. began is the result of measureSpeedUp.
func (b *Backlog) arrivals(
	r *Receiver, samples []store.Tally, began time.Time, times laneTimes,
) (in float64, known bool) {
	if len(samples) == 0 {
		return 0, false
	}
	first, last := samples[0].Minute, samples[len(samples)-1].Minute
	if began.IsZero() {
		return r.settled + (r.owedAt(last)-r.owedAt(first))/max(1, last.Sub(first).Minutes()), len(samples) > 1
	}
	if r.Estimated { // the error of an estimate would look like arrivals, but the samples are exact
		_, sinceFirst := r.settledSince(first)
		_, sinceLast := r.settledSince(last)
		if first.Before(began) && last.After(began) {
			sinceLast -= r.settled * times.lag.Minutes() // ended before the last sample, and written after it
		}
		grown := r.owedAt(last) - r.owedAt(first)
		span := max(last.Sub(b.sampledAt(first, times)), writeEvery)
		return (sinceFirst - sinceLast + grown) / span.Minutes(), span >= time.Minute
	}
	span := max(b.At.Sub(b.sampledAt(first, times)), writeEvery)
	settled := r.settled * span.Minutes()
	if first.Before(began) {
		_, settled = r.settledSince(first)
		settled += r.settled * b.At.Sub(times.written).Minutes() // not written yet
	}
	grown := float64(r.Owed()-r.Unplanned) - r.owedAt(first)
	return (settled + grown) / span.Minutes(), span >= time.Minute || r.isMeasurable(settled, span)
}

// withdrawnPerMinute returns how many waiting deliveries were cancelled between several samples. They have arrived, but
// they don't need a slot, and say nothing about how fast the backlog drains.
func (b *Backlog) withdrawnPerMinute(r *Receiver, samples []store.Tally, began time.Time, times laneTimes) float64 {
	span := samples[len(samples)-1].Minute.Sub(samples[0].Minute)
	if !began.IsZero() { // as in arrivals, so that the cancel of an old backlog adds nothing
		span = max(b.At.Sub(b.sampledAt(samples[0].Minute, times)), writeEvery)
	}
	var withdrawn int64
	for _, tally := range since(r.Tallies, samples[0].Minute) {
		withdrawn += tally.Withdrawn
	}
	return float64(withdrawn) / span.Minutes()
}

// withoutNoise returns the arrivals per minute, or 0 if they are within the error of their measurement. The backlog and
// the outcomes aren't counted at the same moment, so a backlog that only drains seems to get a few arrivals.
func (r *Receiver) withoutNoise(arrivals float64) float64 {
	if arrivals < r.settled/20 {
		return 0
	}
	return arrivals
}

// SteadyArrivals returns how many deliveries arrive for receivers each second, whether or not they have run. A burst
// must not count, so this is the rate that three of the last minutes have reached, and it falls when the traffic stops.
// Until relays have counted the deliveries for that long, it is the rate since the oldest waiting delivery came.
func (b *Backlog) SteadyArrivals(receivers []*Receiver) float64 {
	const steadyMinutes = 3
	samples := since(b.Samples, b.At.Add(-RateSpan).Truncate(time.Minute))
	var rates []float64
	for i := 1; i < len(samples); i++ {
		from, to, arrived := samples[i-1].Minute, samples[i].Minute, 0.0
		for _, r := range receivers {
			_, sinceFrom := r.settledSince(from)
			_, sinceTo := r.settledSince(to)
			arrived += sinceFrom - sinceTo + r.owedAt(to) - r.owedAt(from)
		}
		rates = append(rates, max(0, arrived)/to.Sub(from).Seconds())
	}
	if len(rates) <= steadyMinutes { // the first relay may have started late in the first minute
		perMinute := 0.0
		for _, r := range receivers {
			if r.growth != nil {
				perMinute += r.withoutNoise(r.settled + *r.growth)
			}
		}
		return perMinute / 60
	}
	newest := rates[len(rates)-1]
	slices.Sort(rates)
	return min(rates[len(rates)-steadyMinutes], 2*newest)
}

// isMeasurable reports whether a time had enough outcomes for a rate. All slots can end their runs at once.
func (r *Receiver) isMeasurable(outcomes float64, span time.Duration) bool {
	return span >= 2*writeEvery && outcomes >= float64(max(20, 5*r.Running))
}

// backlogBegan returns when the first of the settled deliveries came, if they came as fast as the running ones. After a
// burst that is when the waiting ones came, but steady arrivals have begun earlier.
func (r *Receiver) backlogBegan(settled float64, times laneTimes) time.Time {
	earlier := r.WaitsSince.Sub(r.Oldest).Minutes() * settled / float64(max(r.Running, 1))
	if earlier <= 0 {
		return r.WaitsSince
	}
	// More have settled since the last heartbeats. If the tally covers a span of the work, they add the share
	// unwritten/span, so this solves span = waited + earlier × (1 + unwritten/span).
	waited := times.written.Sub(r.WaitsSince).Minutes()
	half := (waited + earlier) / 2
	span := half + math.Sqrt(half*half+earlier*max(0, times.unwritten.Minutes()))
	return r.WaitsSince.Add(-time.Duration(min(span-waited, TallySpan.Minutes()) * float64(time.Minute)))
}

// laneTimes says which time the tally of a lane covers. Workers add their outcomes with each heartbeat.
type laneTimes struct {
	relays, workers time.Time     // when the first running one started
	written         time.Time     // the workers' last heartbeat, on average
	unwritten       time.Duration // since then
	lag             time.Duration // from their last heartbeat in a minute to its end, on average
}

func (b *Backlog) timesOf(lane string) laneTimes {
	times := laneTimes{written: b.At}
	for _, p := range b.RelaysOfLane(lane) {
		times.relays = clock.EarliestSet(times.relays, p.StartedAt)
	}
	isWorker := func(p store.Process) bool { return p.Kind == "worker" && slices.Contains(p.Lanes, lane) }
	workers := Where(b.Processes, isWorker)
	for _, p := range workers {
		times.workers = clock.EarliestSet(times.workers, p.StartedAt)
		times.written = times.written.Add(-b.Age(p.SeenAt) / time.Duration(len(workers)))
		times.lag += (writeEvery - p.SeenAt.Sub(p.SeenAt.Truncate(writeEvery))) / time.Duration(len(workers))
	}
	times.unwritten = b.At.Sub(times.written)
	return times
}

// sampledAt returns when the deliveries of a minute were counted. The first relay counts them at its start.
func (b *Backlog) sampledAt(minute time.Time, times laneTimes) time.Time {
	isFirst := len(since(b.Samples, minute.Add(-time.Minute))) == len(since(b.Samples, minute))
	if isFirst && times.relays.Truncate(time.Minute).Equal(minute) {
		return times.relays
	}
	return minute
}

func (r *Receiver) settledSince(minute time.Time) (succeeded, settled float64) {
	for _, tally := range since(r.Tallies, minute) {
		succeeded += float64(tally.Succeeded)
		settled += float64(Finished(tally))
	}
	return succeeded, settled
}

// owedAt returns the backlog in a minute with a sample.
func (r *Receiver) owedAt(minute time.Time) float64 {
	if later := since(r.Tallies, minute); len(later) > 0 && later[0].Minute.Equal(minute) {
		return float64(max(0, later[0].Owed))
	}
	return 0
}

// forecastEnd sets DoneIn or Grows.
func (r *Receiver) forecastEnd() {
	minutes := 0.0
	switch waiting := float64(r.Waiting + r.Running + r.Retrying - r.Waits.Held); {
	case r.Grows: // readTrend has seen it before the samples could
		return
	case waiting == 0 || r.settled == 0:
	case waiting > r.settled && r.outdated: // a quiet receiver's average doesn't say how fast it can work
	case waiting <= r.settled, r.growth == nil: // a short queue is never empty while deliveries arrive
		minutes = waiting / r.settled
	case *r.growth >= 0:
		r.Grows = true
		return
	default:
		minutes = waiting / min(r.settled, -*r.growth)
	}
	const longest = 1e8 // minutes; a Duration holds little more
	r.DoneIn = time.Duration(min(r.atLeastTheRate(minutes), longest) * float64(time.Minute))
}

// atLeastTheRate lets no backlog end sooner than the receiver's rate allows. That rate is also
// known if it is new, or too low for a measurement.
func (r *Receiver) atLeastTheRate(minutes float64) float64 {
	if r.Flow == nil || r.Flow.Rules.Limit.Rate == 0 {
		return minutes
	}
	whole := r.Flow.Rules.Limit
	waiting := r.runsUntilDone()
	switch {
	case minutes > 0:
		return max(minutes, (waiting-float64(whole.Size()))/whole.Rate/60)
	case r.IsLimited() && r.Flow.Wait.Reason != "":
		return max(0, waiting) / whole.Rate / 60
	}
	return 0
}

// since returns the tallies of a time and later. They are in order.
func since(tallies []store.Tally, begin time.Time) []store.Tally {
	for i, tally := range tallies {
		if !tally.Minute.Before(begin) {
			return tallies[i:]
		}
	}
	return nil
}

// Growth returns by how many bytes the database grows in a day, from the sizes of the last
// hour. It is 0 if they are less than ten minutes apart, because tables grow in steps.
func (b *Backlog) Growth() int64 {
	sized := Where(b.Samples, func(tally store.Tally) bool { return tally.Bytes != 0 })
	if len(sized) == 0 {
		return 0
	}
	first, last := sized[0], sized[len(sized)-1]
	span := last.Minute.Sub(first.Minute)
	if span < 10*time.Minute {
		return 0
	}
	return int64(float64(last.Bytes-first.Bytes) * float64(24*time.Hour) / float64(span))
}
