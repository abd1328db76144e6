package turns

import (
	"math"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/limit"
)

const (
	// runWait is the next turn of a key that waits for a run. It matters only if the ack leaves no
	// note, as that of a killed worker or of an earlier release.
	runWait = 5 * time.Second
	// shortestWait is between two claims that have nothing to do at once.
	shortestWait = 10 * time.Millisecond
	// rateBatch is the time for which a high rate gathers its runs, because each claim has a cost.
	rateBatch = 20 * time.Millisecond
)

// allowance applies a limit to the state of a key or a receiver.
type allowance struct {
	*State
	limit  limit.Limit
	now    time.Time
	queued []Row // among Claimed, oldest first
	added  int   // by this claim
}

// count forgets the rows that no longer count against the limit. It returns how many have ended.
func (a *allowance) count(rows map[int64]Row) (ended int) {
	a.Bucket = a.limit.Refill(a.Bucket, a.now)
	var claimed []int64
	for _, id := range a.Claimed {
		switch row := rows[id]; {
		case row.Status == waybill.Queued && !a.limit.None():
			claimed, a.queued = append(claimed, id), append(a.queued, row)
		case row.Status == waybill.Running && a.limit.Concurrency > 0:
			claimed = append(claimed, id)
		default:
			ended++
		}
	}
	a.Claimed = claimed
	return ended
}

// room returns how many rows may be claimed. Queued rows count against the burst, because they can
// start together.
func (a *allowance) room() int {
	room := math.MaxInt
	if a.limit.Concurrency > 0 {
		room = a.limit.Concurrency - len(a.Claimed)
	}
	if a.limit.Rate > 0 {
		room = min(room, a.limit.Free(a.Bucket), a.limit.Size()-len(a.queued)-a.added)
	}
	return max(room, 0)
}

func (a *allowance) spend(id int64) {
	a.Bucket = a.limit.Spend(a.Bucket, 1, a.now)
	if a.added++; !a.limit.None() {
		a.Claimed = append(a.Claimed, id)
	}
}

// wait says why there is no room, and when to look again.
func (a *allowance) wait() (flow.Reason, time.Time) {
	if a.limit.Concurrency > 0 && len(a.Claimed) >= a.limit.Concurrency {
		return flow.Concurrency, a.now.Add(runWait)
	}
	batch := max(1, min(a.limit.Size()/2, int(a.limit.Rate*rateBatch.Seconds())))
	wait := a.limit.Until(a.Bucket, batch)
	if len(a.queued)+a.added >= a.limit.Size() { // a take leaves no note
		wait = max(wait, shortestWait)
		if len(a.queued) > 0 {
			wait = max(wait, min(a.now.Sub(a.queued[0].At)/2, runWait))
		}
	}
	return flow.Rate, a.now.Add(wait)
}
