package port

import (
	"math"
	"slices"
)

// OldEvent is an event that a prune may delete. A store reads the oldest events, and also the
// oldest ones for each Keep that events have set. Each of these lists has at most the limit of the request.
type OldEvent struct {
	ID   int64
	Keep int64 // its own in seconds, or 0 for that of the request
	Old  bool  // for this keep
	Last bool  // the events after it are not old
}

// ChooseOld returns the ids of old events in order, at most the limit. next is the last event that
// the prune looks at, or 0 if no more are old.
func ChooseOld(events []OldEvent, limit int) (ids []int64, next int64) {
	next = math.MaxInt64
	seen := map[int64]int{} // events by keep
	for _, event := range events {
		if seen[event.Keep]++; seen[event.Keep] == limit && !event.Last {
			next = min(next, event.ID)
		}
		if event.Old {
			ids = append(ids, event.ID)
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	if len(ids) > limit {
		next = min(next, ids[limit-1])
	}
	ids = slices.DeleteFunc(ids, func(id int64) bool { return id > next })
	if next == math.MaxInt64 {
		next = 0
	}
	return ids, next
}
