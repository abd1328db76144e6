package turns

import (
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/flow/share"
)

// This file estimates how many rows of a key may be queued or running. Workers decide which key gets a slot,
// but a new key waits behind all queued messages. A short queue alone would solve that. But then workers would
// release the rows of a slow key without end, at 20 to 330 messages for each run. So a claim sends only about as
// many rows of a key as workers can start: enough for most slots, or half a second of work if its runs are short.
// In simulated time, that costs 1 to 5 messages for each run.

// decay moves Ended to the present.
func (k *key) decay() {
	age := max(k.now.Sub(k.WrittenAt), 0)
	k.Ended *= math.Exp(-age.Seconds())
	k.WrittenAt = k.now
}

// estimate sets the share of a key, after some of its rows have ended or were released.
func (k *key) estimate(ended int, released []Row, usual int) {
	// A row that a worker has delayed for lack of room is not replaced until it is due or a run ends,
	// because the next one would find no room either.
	aside := slices.Clone(k.Aside)
	for _, row := range released {
		aside = append(aside, row.At)
	}
	aside = slices.DeleteFunc(aside, func(due time.Time) bool {
		return !due.After(k.now) || isAhead(due, k.now.Add(share.LongRun)) // workers delay no row for longer
	})
	k.Aside = aside[:max(min(len(aside), usual)-ended, 0)]

	k.Ended += float64(ended)
	if k.isLate() {
		k.Ended = 0
	}
	k.share = max(1, usual-len(k.Aside), share.QuickRows(k.Ended))
}

// holdsShare reports whether the key has to leave the rest of the queue, or of its receiver's concurrency,
// to other keys.
func (k *key) holdsShare() bool {
	return (k.share > 0 && len(k.Claimed) >= k.share) || k.holdsConcurrency()
}

// holdsConcurrency reports whether the key holds its part of its receiver's concurrency.
func (k *key) holdsConcurrency() bool {
	held := len(k.Claimed)
	whole := k.all.limit.Concurrency
	return k.Key != unkeyed && held > 0 && whole > 0 && !share.Allows(held, whole-len(k.all.Claimed), whole)
}

// isLate reports whether the key has slowed down, so that its queued rows block the lane.
func (k *key) isLate() bool {
	return len(k.queued) > 0 && k.now.Sub(k.queued[0].At) >= share.BlockingRun
}

// surplus returns the queued rows to release: all of a deferred key, and those above the share of a key
// that has slowed down. A new key would wait behind them.
func (k *key) surplus() (ids []int64) {
	keep := len(k.queued)
	switch {
	case k.isDeferred():
		keep = 0
	case k.share > 0 && k.isLate():
		running := len(k.Claimed) - len(k.queued)
		keep = min(keep, max(k.share-running, 0))
	}
	for _, row := range k.queued[keep:] {
		ids = append(ids, row.ID)
	}
	return ids
}
