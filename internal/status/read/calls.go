package read

import "github.com/waybill-go/waybill/internal/flow"

// Backlogs and tallies count deliveries, but slots and limits count runs. The two differ with waybill.OnMany.

// TakesMany reports whether a run of the receiver can have several deliveries.
func (r *Receiver) TakesMany() bool { return r.Flow != nil && r.Flow.Rules.MaxEvents > 1 }

// RestsAfterErrors reports whether a key of the receiver can also be deferred because a whole call has failed.
func (r *Receiver) RestsAfterErrors() bool { return r.TakesMany() && !r.Flow.Rules.Ordered }

func (r *Receiver) mostPerRun() float64 {
	if !r.TakesMany() {
		return 1
	}
	return float64(r.Flow.Rules.MaxEvents)
}

// RunsFor estimates how many runs some of the due deliveries need: full calls, and a smaller one for each waiting key.
func (r *Receiver) RunsFor(deliveries int64) int64 {
	if !r.TakesMany() {
		return deliveries
	}
	keys := max(1, r.Keys(flow.Turn)+r.Keys(flow.Share))
	return min(deliveries, keys+(deliveries-keys)/int64(r.Flow.Rules.MaxEvents))
}

// fitsNextCalls reports whether the calls that a rate allows next will take the whole backlog. Such a backlog grows until
// then, which is how a digest works. If the previous calls have left deliveries behind, they can't keep up.
func (b *Backlog) fitsNextCalls(r *Receiver) bool {
	if !r.TakesMany() || r.Waits.Reason != flow.Rate {
		return false
	}
	calls := int64(1)
	if r.Flow.Wait.Reason == "" { // each key has its own rate
		calls = max(1, r.Keys(flow.Rate))
	}
	return r.Waits.Limited <= calls*int64(r.Flow.Rules.MaxEvents) && b.Age(r.WaitsSince) <= r.LongestRateWait()+RestartTime
}
