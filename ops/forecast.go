package ops

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/store"
)

// rateSpan is the time that rates are measured over.
const rateSpan = 5 * time.Minute

// Forecast says how fast a receiver works, and when it will be done.
type Forecast struct {
	// InPerMinute is null until relays have counted the deliveries twice.
	InPerMinute   *float64 `json:"in_per_minute"`
	DonePerMinute float64  `json:"done_per_minute"` // successful deliveries
	// DoneIn is when nothing will wait at these rates, and each retry has had its next attempt. It is 0 if that is unknown.
	DoneIn float64 `json:"done_in_seconds"`
	// State is why there is no DoneIn: grows, down, paused, blocked or the kind of a problem. It is
	// empty if the receiver works.
	State string `json:"state"`
}

// forecast sets the rates and DoneIn. database has the minutes in which relays counted all
// deliveries.
func (r *Receiver) forecast(now time.Time, database []store.Tally) {
	begin := now.Add(-rateSpan).Truncate(time.Minute)
	counted := since(database, begin)
	recent := since(r.tallies, begin)
	first := now
	for _, tally := range slices.Concat(counted, recent) {
		first = clock.EarliestSet(first, tally.Minute)
	}
	minutes := max(now.Sub(first), 10*time.Second).Minutes()
	settled := 0.0 // per minute: what leaves the backlog
	for _, tally := range recent {
		r.DonePerMinute += float64(tally.Succeeded) / minutes
		settled += float64(tally.Succeeded+tally.Failed) / minutes
	}
	if len(counted) > 1 {
		in := max(0, settled+backlogGrowth(recent, counted[0].Minute, counted[len(counted)-1].Minute))
		r.InPerMinute = &in
	}
	r.settled = settled
	r.forecastEnd()
}

// forecastEnd sets DoneIn or State from the averages.
func (r *Receiver) forecastEnd() {
	waiting := r.backlog()
	settled := r.settled
	r.DoneIn, r.State = 0, ""
	switch {
	case waiting == 0 || settled == 0:
	case waiting <= settled, r.InPerMinute == nil: // a short queue is never empty while deliveries arrive
		r.DoneIn = waiting / settled * 60
	case *r.InPerMinute >= settled:
		r.State = "grows"
	default:
		r.DoneIn = waiting / (settled - *r.InPerMinute) * 60
	}
}

// forecastRetries lets the work end no sooner than the last backoff. It runs after the problems are found,
// because one retry in an hour does not make a backlog late.
func (r *Receiver) forecastRetries(now time.Time) {
	onlyRetries := r.Waiting == 0 && r.Running == 0
	if r.DoneIn > 0 || onlyRetries { // otherwise the time for the others is unknown
		r.DoneIn = max(r.DoneIn, r.retriesUntil.Sub(now).Seconds())
	}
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

// growth returns by how many bytes the database grows in a day, from the sizes of the last
// hour. It is 0 if they are less than ten minutes apart, because tables grow in steps.
func growth(tallies []store.Tally) int64 {
	sized := slices.DeleteFunc(slices.Clone(tallies), func(tally store.Tally) bool { return tally.Bytes == 0 })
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
