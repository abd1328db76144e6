package turns

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
)

// A task that returns Defer pauses its Key, and is due again when that pause ends. A key's rows start in the order
// of their ids, so the same task would be the first to run. If a few tasks keep deferring, they take all slots after
// each pause, and no other task of their key ever runs.
//
// So a task that has run before the end of a pause goes to the back of the line, as a retry does in Asynq: it makes way for
// the rows that were already waiting when it ran. The line has no other order than the ids, so the claim doesn't hold the
// row until those have started, and instead makes it due a little later.

// A row makes way for a tenth of the time since its last run, within these limits, so that a long wait needs few writes.
const shortestDetour, longestDetour = time.Second, time.Minute

func (c *claim) hasTasks() bool { return stored.AsynqQueue(c.receiver) != "" }

// mayHaveToMakeWay reports whether a key needs a look before the claim holds its rows.
func (c *claim) mayHaveToMakeWay(k *key) bool {
	return k.hasTasks && !k.Deferred.IsZero() && slices.ContainsFunc(k.pending, Row.hasRun)
}

// endOfTaskPause returns when the last pause that a task has asked for ends or has ended. It is zero if there was none.
func (k *key) endOfTaskPause() time.Time {
	if !k.hasTasks || k.ordered {
		return time.Time{}
	}
	return k.Deferred
}

// makeWay moves the rows that have to wait for others from k.pending to k.detours. held are the key's first held rows.
func (k *key) makeWay(held []Row) {
	pauseEnds := k.endOfTaskPause()
	if pauseEnds.IsZero() {
		return
	}
	line := slices.Concat(k.queued, held, k.pending)
	k.detours = map[int64]time.Time{}
	k.pending = slices.DeleteFunc(k.pending, func(row Row) bool {
		ranBeforePauseEnded := row.hasRun() && row.LastSent.Before(pauseEnds)
		waitsLonger := func(other Row) bool { return other.wasWaitingAt(row.LastSent) }
		if !ranBeforePauseEnded || !slices.ContainsFunc(line, waitsLonger) {
			return false
		}
		detour := min(max(k.now.Sub(row.LastSent)/10, shortestDetour), longestDetour)
		k.detours[row.ID] = k.now.Add(detour)
		return true
	})
}
