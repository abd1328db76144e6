package read

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/store"
)

// RateSpan is the time that rates are measured over.
const RateSpan = 5 * time.Minute

// tallyDelay is the average time until a worker writes an outcome to the tally, which it does with each heartbeat.
const tallyDelay = 5 * time.Second

// Rates are averages per minute.
type Rates struct {
	InPerMinute   *float64 // nil until relays have counted the deliveries twice
	DonePerMinute float64  // successful deliveries
	settled       float64  // what leaves the backlog, with what workers have not written yet
	growth        float64  // of the backlog; known with InPerMinute
}

// ratesSince returns the averages from the minute of begin. samples has the minutes in which relays counted all
// deliveries.
func (r *Receiver) ratesSince(begin, now time.Time, samples []store.Tally) (rates Rates) {
	begin = begin.Truncate(time.Minute)
	counted := since(samples, begin)
	recent := since(r.Tallies, begin)
	first := now
	for _, tally := range slices.Concat(counted, recent) {
		first = clock.EarliestSet(first, tally.Minute)
	}
	span := max(now.Sub(first), 2*tallyDelay)
	var succeeded, settled float64
	for _, tally := range recent {
		succeeded += float64(tally.Succeeded)
		settled += float64(tally.Succeeded + tally.Failed)
	}
	rates.DonePerMinute = succeeded / span.Minutes()
	rates.settled = settled / (span - tallyDelay).Minutes()
	if len(counted) > 1 {
		rates.growth = backlogGrowth(recent, counted[0].Minute, counted[len(counted)-1].Minute)
		in := max(0, settled/span.Minutes()+rates.growth)
		rates.InPerMinute = &in
	}
	return rates
}

// ratesOfBacklog leaves out the minutes up to the oldest delivery that waits. Workers were idle in them, and a
// burst that came then does not come again. So arrivals are unknown in a backlog's first two minutes.
func (r *Receiver) ratesOfBacklog(now time.Time, samples []store.Tally) Rates {
	nextMinute := r.WaitsSince.Add(time.Minute)
	if !nextMinute.After(now.Add(-RateSpan)) {
		return r.Rates
	}
	if later := r.ratesSince(nextMinute, now, samples); later.InPerMinute != nil {
		return later
	}
	return Rates{settled: max(r.settled, r.ratesSince(r.WaitsSince, now, samples).settled)}
}

// forecastEnd sets DoneIn or Grows.
func (r *Receiver) forecastEnd(now time.Time, samples []store.Tally) {
	rates := r.ratesOfBacklog(now, samples)
	minutes := 0.0
	switch waiting := float64(r.Waiting + r.Running + r.Retrying - r.Waits.Held); {
	case waiting == 0 || rates.settled == 0:
	case waiting <= rates.settled, rates.InPerMinute == nil: // a short queue is never empty while deliveries arrive
		minutes = waiting / rates.settled
	case rates.growth >= 0:
		r.Grows = true
		return
	default:
		minutes = waiting / min(rates.settled, -rates.growth)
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
	waiting := float64(r.Waiting - r.Queued - r.Waits.Held)
	switch {
	case minutes > 0:
		return max(minutes, (waiting-float64(whole.Size()))/whole.Rate/60)
	case r.IsLimited() && r.Flow.Wait.Reason != "":
		return max(0, waiting) / whole.Rate / 60
	}
	return 0
}

// backlogGrowth returns by how many deliveries the backlog grew per minute between two minutes
// in which relays counted them.
func backlogGrowth(tallies []store.Tally, from, to time.Time) float64 {
	var grew int64
	for _, tally := range tallies {
		switch owed := max(0, tally.Owed); {
		case tally.Minute.Equal(from):
			grew -= owed
		case tally.Minute.Equal(to):
			grew += owed
		}
	}
	return float64(grew) / to.Sub(from).Minutes()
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
