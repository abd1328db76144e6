package turns

import (
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/flow/limit"
)

const (
	// runWait is the next turn of a key that waits for a run. It matters only if the ack leaves no
	// turn request, as that of a killed worker.
	runWait = 5 * time.Second
	// shortestWait is between two claims that have nothing to do at once.
	shortestWait = 10 * time.Millisecond
	// rateBatch is the time for which a high rate gathers its runs, because each claim has a cost.
	rateBatch = 20 * time.Millisecond
)

// allowance applies a limit to the state of a key or a receiver.
//
// Only a run may spend a rate, but workers do not write states. So a claim spends it and remembers the row.
// If a later claim finds that the row was released without a run, the rate is free again. A row that the relay
// will cancel as expired needs no rate in the first place.
type allowance struct {
	*flowrows.State
	limit  limit.Limit
	once   bool // see store.ClaimRequest
	now    time.Time
	maxAge time.Duration // a row that has been due for this long is too late; 0 is no limit
	queued []Row         // among Claimed, oldest first, without expired ones
	added  int           // by this claim
	spent  int           // the added rows that have not expired
	shared *balance      // nil unless other receivers share the rate
}

func (a *allowance) setLimit(l limit.Limit) {
	if a.limit = l; a.once {
		a.limit = l.Whole()
	}
}

// count forgets the rows that no longer count against the limit. It returns how many have ended, and
// those that were released. These have not run, so their rate is free again.
func (a *allowance) count(rows map[int64]Row) (ended int, released []Row) {
	var claimed []int64
	for _, id := range a.Claimed {
		switch row := rows[id]; {
		case row.Released:
			released = append(released, row)
		case a.limit.None(), row.Status != waybill.Queued && row.Status != waybill.Running:
			ended++
		case row.Status == waybill.Queued && !a.isTooLate(row, row.At):
			claimed = append(claimed, id)
			a.queued = append(a.queued, row)
		default: // a worker can still release it
			claimed = append(claimed, id)
		}
	}
	a.Claimed = claimed
	a.Bucket.Used = max(a.Bucket.Used-float64(len(released)), 0)
	if isAhead(a.Bucket.At, a.now) {
		a.Bucket.At = a.now
	}
	a.refillShared(len(released))
	return ended, released
}

// bucket returns the state of the rate now. Only a claimed row stores it. So a limit that is changed, and
// changed back, leaves the allowance as it was.
func (a *allowance) bucket() limit.Bucket { return a.limit.Refill(a.Bucket, a.now) }

// isAhead reports whether a clock that was wrong has written a time. A small lead is normal, because a
// transaction that began later can commit first.
func isAhead(written, now time.Time) bool { return written.Sub(now) >= time.Second }

// room returns how many rows may be claimed.
func (a *allowance) room() int { return min(a.ownRoom(), a.sharedRoom()) }

// ownRoom is room without a shared rate. Queued rows count against the burst, because they can start together.
func (a *allowance) ownRoom() int {
	room := math.MaxInt
	if a.limit.Concurrency > 0 {
		room = a.limit.Concurrency - len(a.Claimed)
	}
	if a.limit.Rate > 0 {
		room = min(room, a.limit.Free(a.bucket()), a.limit.Size()-len(a.queued)-a.spent)
	}
	return max(room, 0)
}

func (a *allowance) isTooLate(row Row, at time.Time) bool {
	return a.maxAge > 0 && at.Sub(row.DueAt) >= a.maxAge
}

func (a *allowance) spend(row Row) {
	if a.limit.Rate > 0 && !a.isTooLate(row, a.now) {
		a.Bucket = a.limit.Spend(a.bucket(), 1, a.now)
		a.spent++
		a.spendShared()
	}
	a.added++
	if !a.limit.None() {
		a.Claimed = append(a.Claimed, row.ID)
	}
}

// include counts a row that was claimed under other rules.
func (a *allowance) include(id int64) {
	if !slices.Contains(a.Claimed, id) {
		a.Claimed = append(a.Claimed, id)
	}
}

// batch returns how many runs are worth a claim.
func (a *allowance) batch() int {
	return max(1, min(a.limit.Size()/2, int(a.limit.Rate*rateBatch.Seconds())))
}

// wait says why there is no room, and when to look again.
func (a *allowance) wait() (flow.Reason, time.Time) {
	if a.limit.Concurrency > 0 && len(a.Claimed) >= a.limit.Concurrency {
		return flow.Concurrency, a.now.Add(runWait)
	}
	wait := a.limit.Until(a.bucket(), a.batch())
	if len(a.queued)+a.spent >= a.limit.Size() { // a take leaves no turn request
		wait = max(wait, shortestWait)
		if len(a.queued) > 0 {
			wait = max(wait, min(a.now.Sub(a.queued[0].At)/2, runWait))
		}
	}
	return flow.Rate, a.now.Add(wait)
}
