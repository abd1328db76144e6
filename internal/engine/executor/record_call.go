package executor

import (
	"errors"
	"slices"

	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/feature/calls"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// recordCall reports whether it has recorded the first delivery too. If not, the caller does that in the usual way.
//
// The first delivery's success shares the transaction with the others. If they came first, a kill could repeat an old
// event after newer ones, and if they came second, a relay could claim them in between.
func (e *Executor) recordCall(r *run, results []result) bool {
	isUnreported := func(one result) bool { return one.kind == undecided && one.failure != nil }
	if i := slices.IndexFunc(results[1:], isUnreported); i >= 0 { // neither a row nor a middleware has this error
		e.logOf(results[i+1].delivery).Warn("event failed in a call with others, and runs again without using up an attempt",
			"error", results[i+1].failure.Text)
	}
	ending := endingOf(results)
	var recorded calls.Outcomes
	var err error
	refusals := 0
	record.Repeat(e.runs, func() bool {
		var outcomes calls.Outcomes
		if outcomes, err = r.call.End(e.writes, e.store, ending); len(outcomes) > 0 {
			recorded = outcomes // if the commit's answer is lost, the next try finds nothing left
		}
		if err == nil || errors.Is(err, calls.ErrLost) {
			return true
		}
		e.failures.Warn("outcomes of a call not recorded, trying again", "receiver", r.receiver.Key, "error", err)
		if sqldb.KindOf(err).OfRequest() {
			if refusals++; refusals == record.Tries { // the database may be refusing a single row
				ending, recorded = halved(results), nil
			}
		}
		return refusals == 2*record.Tries
	})
	if err != nil && (recorded == nil || !e.hasSucceeded(results[0].delivery)) {
		return false
	}
	for _, one := range results {
		if ack, ok := recorded[one.delivery.ID]; ok {
			e.acked(r, one, ack)
		}
	}
	_, hasFirst := recorded[r.call.Leader.DeliveryID]
	return hasFirst
}

// endingOf leaves out a release and a failure with an event, because those aren't simple acks.
func endingOf(results []result) calls.Ending {
	ending := calls.Ending{Outcomes: calls.Outcomes{}, Limited: map[int][]int64{}, NextLimit: results[0].next, Rejoins: results[0].rejoins}
	for _, one := range results {
		if one.aside > 0 {
			ending.Aside, ending.AsideUntil = append(ending.Aside, one.delivery.ID), results[0].endedAt().Add(one.aside)
		}
		if w := one.write; w != nil && !w.IsRelease() && !w.FiresEvent() {
			ending.Outcomes[one.delivery.ID] = w.Ack
		}
		if one.limit > 0 {
			ending.Limited[one.limit] = append(ending.Limited[one.limit], one.delivery.ID)
		}
	}
	return ending
}

// halved returns an ending that records no outcome, and only makes the next calls smaller.
func halved(results []result) calls.Ending {
	var all []int64
	for _, one := range results {
		all = append(all, one.delivery.ID)
	}
	return calls.Ending{Limited: map[int][]int64{half(results): all}}
}
