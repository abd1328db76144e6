package window

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill"
)

const (
	lookupRows    = 32  // of an ordered queue
	unorderedRows = 500 // of any other, because each message has to be looked up

	shortestGap = 5 * time.Millisecond // between two looks at a full window
	longestGap  = 250 * time.Millisecond
	roomGap     = 500 * time.Millisecond // while there is room

	quickestTake = 75 * time.Microsecond
)

// LookAt returns when the next look is due.
func (w *Window) LookAt(now time.Time) time.Time {
	switch {
	case !w.full():
		return w.lookedAt.Add(roomGap)
	case w.rules.Sleeps && !w.fitted && now.Sub(w.takenAt) < 2*Patience:
		// The wait includes their sleep, so it does not show how soon the queue is empty again.
		return w.lookedAt.Add(min(max(time.Duration(w.Size())*quickestTake, shortestGap), longestGap))
	case now.Sub(w.takenAt) >= Patience:
		return w.lookedAt.Add(longestGap)
	}
	return w.lookedAt.Add(min(max(w.wait/8, shortestGap), longestGap))
}

// Ask returns the ids of the rows that Look needs, or none if nothing waits.
func (w *Window) Ask() []int64 {
	var ids []int64
	for _, i := range w.asked() {
		ids = append(ids, w.sent[i].id)
	}
	if id := w.probe.DeliveryID; !w.probe.ResentAt.IsZero() && !slices.Contains(ids, id) {
		ids = append(ids, id)
	}
	return ids
}

// asked returns indexes of messages, newest first. In an ordered queue they include the
// newest message of all.
func (w *Window) asked() []int {
	last := len(w.sent) - 1
	step := (len(w.sent) + lookupRows - 1) / lookupRows
	if w.rules.Unordered {
		last = min(len(w.sent), unorderedRows) - 1
		step = 1
	}
	var indexes []int
	for i := last; i >= 0; i -= step {
		indexes = append(indexes, i)
	}
	return indexes
}

// Look finds out which messages still wait. rows are the current rows with the ids that
// Ask returned; deleted ones are missing. It returns the claim of the newest message that a worker
// took, or zero.
func (w *Window) Look(now time.Time, rows []waybill.Row) (taken time.Time) {
	current := make(map[int64]waybill.Row, len(rows))
	for _, row := range rows {
		current[row.DeliveryID] = row
	}
	asked := w.asked()
	border := 0 // messages before the border do not wait
	var waiting []sent
	released := 0
	sizeBefore := w.size
	for _, i := range asked {
		message, row := w.sent[i], current[w.sent[i].id]
		if row.Status == waybill.Queued && row.ClaimedAt.Equal(message.claimedAt) {
			waiting = append(waiting, message)
			continue
		}
		border = max(border, i+1)
		if row.Status == waybill.Pending && row.EnqueuedAt.IsZero() {
			released++
		}
		if taken.IsZero() && !row.TakenAt.IsZero() && !row.EnqueuedAt.After(message.claimedAt) {
			taken = message.claimedAt
			w.takenAt = now
			w.overtake(taken)
			if !message.again {
				w.resize(message, row.TakenAt.Sub(row.EnqueuedAt))
			}
		}
	}
	if 2*released > len(asked)-len(waiting) { // workers release faster than they run, which must not count as speed
		w.size = min(sizeBefore, max(sizeBefore/2, lookupRows))
	}
	if w.rules.Unordered {
		w.sent = append(w.sent[len(asked):], waiting...) // the next look is about the others
	} else {
		w.sent = w.sent[border:]
	}
	w.checkProbe(current[w.probe.DeliveryID])
	w.lookedAt = now
	return taken
}
