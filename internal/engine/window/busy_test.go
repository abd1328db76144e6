package window

import (
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

// burst is a lane whose rows are all due at once. It has a clock of its own, so it counts
// and never measures.
type burst struct {
	rows   int
	slots  int
	run    time.Duration // take, run and ack of one message
	claim  time.Duration // claim and enqueue of one batch
	lookup time.Duration

	unordered bool
}

// emptyQueues returns how often a free slot found no message although rows were due, and
// how long all slots were idle because of that.
func (b burst) emptyQueues() (empty int, idle time.Duration) {
	const batch = 100
	now := time.Unix(1e9, 0)
	free := slices.Repeat([]time.Time{now}, b.slots) // when each slot is free
	var claimedAt, enqueuedAt, takenAt []time.Time   // of the rows with the ids 1, 2, …
	work := func() {
		for len(takenAt) < len(enqueuedAt) {
			slot := len(takenAt) % b.slots // all runs take the same time
			at, arrived := free[slot], enqueuedAt[len(takenAt)]
			if at.After(now) {
				return
			}
			if at.Before(arrived) {
				if len(takenAt) >= b.slots { // each slot waits for its first message
					empty++
					idle += arrived.Sub(at)
				}
				at = arrived
			}
			takenAt, free[slot] = append(takenAt, at), at.Add(b.run)
		}
	}
	w := New(now, Rules{Lease: 5 * time.Minute, Unordered: b.unordered})
	for len(claimedAt) < b.rows {
		if !now.Before(w.LookAt(now)) {
			now = now.Add(b.lookup)
			work()
			var rows []waybill.Row
			for _, id := range w.Ask() {
				row := queued(id, claimedAt[id-1])
				if int(id) <= len(takenAt) {
					row = taken(row, takenAt[id-1])
				}
				rows = append(rows, row)
			}
			w.Look(now, rows)
		}
		room := w.Room()
		if room == 0 {
			now = w.LookAt(now)
			continue
		}
		var messages []waybill.Message
		for range min(room, batch, b.rows-len(claimedAt)) {
			claimedAt = append(claimedAt, now)
			messages = append(messages, waybill.Message{DeliveryID: int64(len(claimedAt)), ClaimedAt: now})
		}
		now = now.Add(b.claim)
		enqueuedAt = append(enqueuedAt, slices.Repeat([]time.Time{now}, len(messages))...)
		w.Sent(now, messages)
		work()
	}
	return empty, idle
}

// The window must cost nothing: workers find an empty queue for at most 1 % of a burst,
// and are idle for at most 1 % of its time.
func TestWorkersStayBusy(t *testing.T) {
	t.Parallel()
	const rows = 40_000
	for _, b := range []burst{
		{slots: 10, run: 2 * time.Millisecond},
		{slots: 20, run: 2 * time.Millisecond}, // 10,000 a second
		{slots: 100, run: 10 * time.Millisecond},
		{slots: 500, run: 50 * time.Millisecond},
		{slots: 500, run: 100 * time.Millisecond},
		{slots: 20, run: 2 * time.Millisecond, unordered: true},
		{slots: 500, run: 50 * time.Millisecond, unordered: true},
	} {
		for _, slow := range []bool{false, true} { // the database
			b.rows, b.claim, b.lookup = rows, 6*time.Millisecond, time.Millisecond
			if slow {
				b.claim, b.lookup = 9*time.Millisecond, 5*time.Millisecond
			}
			empty, idle := b.emptyQueues()
			if share := idle.Seconds() / (rows * b.run).Seconds(); empty > rows/100 || share > 0.01 {
				t.Errorf("%d slots with runs of %s, slow database %t: the queue was empty %d times for %d rows, and slots were idle for %.1f%% of the time",
					b.slots, b.run, slow, empty, rows, 100*share)
			}
		}
	}
}
