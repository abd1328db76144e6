package turns

import (
	"math"
	"time"

	"github.com/waybill-go/waybill/internal/flow"
)

// A relay that keeps running comes back when its reservation is due, so a small one gives it an equal part. But with
// Relay.Once, a member only comes back in the next round, and whoever is first in that round gets all the other runs. So
// such a member reserves half of what the rate adds between its rounds, less what it got without a reservation. It keeps
// the runs that it can't use yet, so a slow member doesn't cost the others a part of every round.

const (
	// lateAfter tells the next round from a further claim of the same one.
	lateAfter = 5 * time.Second
	// longestAbsence limits how long other members wait behind one reservation, which is half of that time.
	longestAbsence = 5 * time.Minute
)

// noteReturn measures how long a member was away, if it has come back for the reservation that it was waiting for.
func (a *allowance) noteReturn(inRounds bool) {
	if !inRounds { // a relay that keeps running can be late too, but the others must not wait behind it for that
		a.Away, a.ReserveFor = 0, 0
		return
	}
	wasWaiting := a.Waits == flow.Rate && a.Reserved.Runs > 0
	if !wasWaiting || a.Reserved.At.After(a.now) {
		return
	}
	if a.now.Sub(a.Reserved.At) < lateAfter {
		a.ReserveFor = 0
		a.Away /= 2 // not forgotten at once, because a reservation can also become due during a round
		return
	}
	away := min(a.now.Sub(a.WrittenAt), longestAbsence)
	a.ReserveFor = min(away, a.Away) / 2 // one long gap is no schedule yet
	a.Away = away
}

// mostReserved is at most half a burst, because the runs that a member has just queued also count against its burst.
func (a *allowance) mostReserved() int {
	runs := int(math.Round(a.limit.Rate * a.ReserveFor.Seconds()))
	return max(a.batch(), min(runs, a.limit.Size()/2))
}

// FoundSharedRateBusy implements the method of store.Store.
func (rs *Receivers) FoundSharedRateBusy(names []string) (busy bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, name := range names {
		if rs.receiver(name).foundBusy {
			rs.receiver(name).foundBusy = false
			busy = true
		}
	}
	return busy
}
