package window

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/store"
)

// A message is lost when a later one has overtaken it. If the queue is silent, nothing can overtake.
// Then the relay sends the last message again, as a probe. A wrong guess costs only a copy, because
// a message that is sent again keeps its claim.
//
// A worker needs a moment between the fetch of a message and the take of its row. So a time passes three
// stages: it is "overtaken" at once, "noticed" at the next check, and "lost" if an older row is still
// queued one Patience later.

const (
	// Patience is how long a worker may need to take the row of a message that it has fetched.
	Patience = time.Second
	// margin is how much later an overtaking message was claimed at least. Relays enqueue side by side.
	margin = 5 * time.Second
	// probeGap is the longest time between two probes of an empty queue.
	probeGap = 10 * time.Second
	// longestHold is how long after its lease a queued row is claimed again in any case.
	longestHold = 24 * time.Hour
)

// losses is the state of that rule. Fields that end in At are times of the process.
type losses struct {
	lane     store.Lane
	lastSent time.Time

	overtaken time.Time // messages that were sent before it have left the queue
	noticed   time.Time // overtaken, as of noticedAt
	noticedAt time.Time
	lost      time.Time // messages that were sent before it have to be sent again; zero when that is done

	takenAt  time.Time // when the silence began
	probe    store.Claimed
	probedAt time.Time
	askedAt  time.Time
	backoff  time.Duration
}

// Lane learns from the rows of the lane, whichever relay has enqueued them.
func (w *Window) Lane(now time.Time, lane store.Lane) {
	if !w.Watching() || lane.TakenAt.After(w.lane.TakenAt) {
		w.takenAt = now
	}
	w.lane = lane
	w.overtake(lane.EnqueuedAt)
}

// Watching reports whether messages wait. Then Lane has to be called once per Patience.
func (w *Window) Watching() bool { return len(w.sent) > 0 || w.anyQueued() }

func (w *Window) anyQueued() bool { return w.lane.Queued > 0 || w.lane.Expired }

// overtake records that a worker took a message that was claimed at that time.
func (w *Window) overtake(claimed time.Time) {
	w.overtaken = clock.Latest(w.overtaken, claimed.Add(-min(margin, w.rules.Lease/4)))
}

// Switched declares all messages lost that were sent so far, because their server is not used any more.
func (w *Window) Switched() { w.lost = w.lastSent.Add(time.Microsecond) }

// Hold returns store.ClaimRequest.MaxWait. An expired lease does not show that a message is lost.
func (w *Window) Hold() time.Duration { return w.rules.Lease + longestHold }

// Lost returns the request for messages that have to be sent again now, if there may be any. The caller
// adds Relay and Receivers, and passes the rows to Resent. depth is called only if it is needed.
func (w *Window) Lost(now time.Time, limit int, depth func() backend.Depth) (request store.ClaimRequest, due bool) {
	if now.Sub(w.noticedAt) >= Patience {
		if w.anyQueued() && w.lane.FirstQueued.Before(w.noticed) {
			w.lost = clock.Latest(w.lost, w.noticed.Add(-w.disorder(depth)))
		}
		w.noticed, w.noticedAt = w.overtaken, now
	}
	request = store.ClaimRequest{Expired: true, Lost: true, Lease: w.rules.Lease}
	if !w.lost.IsZero() {
		request.Passed = w.lost
		request.MaxWait = w.Hold()
		request.Limit = limit
		return request, true
	}
	request.Silent = Patience
	request.Limit = 1
	return request, w.silent(now, depth)
}

// disorder returns how long an overtaken message may still wait in the queue.
func (w *Window) disorder(depth func() backend.Depth) time.Duration {
	if !w.rules.Unordered {
		return 0
	}
	switch queue := depth(); {
	case queue.Ready != nil && *queue.Ready == 0:
		return 0
	case queue.Oldest != nil:
		return *queue.Oldest
	}
	return w.rules.Lease
}

// silent reports whether a probe is due. A queue that shows waiting messages gets none, so it does
// not grow while workers are busy or stopped.
func (w *Window) silent(now time.Time, depth func() backend.Depth) bool {
	silence := now.Sub(clock.Latest(w.takenAt, w.probedAt))
	if !w.Watching() || silence < max(Patience, min(w.backoff, probeGap)) || now.Sub(w.askedAt) < Patience {
		return false
	}
	w.askedAt = now
	queue := depth()
	if queue.Ready == nil {
		return silence >= w.backoff && (w.lane.TakenAt.IsZero() || silence >= probeGap)
	}
	onlyNewer := queue.Oldest != nil && *queue.Oldest < silence-margin // such as the program's own tasks
	return *queue.Ready == 0 || onlyNewer
}

// Resent is called with the answer to a request of Lost, before the rows are enqueued.
func (w *Window) Resent(now time.Time, request store.ClaimRequest, rows []store.Claimed) {
	if len(rows) < request.Limit {
		w.lost = time.Time{}
	}
	if len(rows) == 0 {
		return
	}
	w.lastSent = rows[0].ResentAt
	if request.Silent > 0 {
		w.probe, w.probedAt = rows[0], now
		w.backoff = min(max(2*w.backoff, Patience), w.rules.Lease)
	}
	again := make(map[int64]bool, len(rows))
	for _, row := range rows {
		again[row.DeliveryID] = true
	}
	w.sent = slices.DeleteFunc(w.sent, func(message sent) bool { return again[message.id] })
	for _, row := range rows {
		w.sent = append(w.sent, sent{id: row.DeliveryID, claimedAt: row.ClaimedAt, again: true})
	}
}

// checkProbe learns from the probe's row. The probe was the last message, so either copy of it
// overtakes all others.
func (w *Window) checkProbe(row waybill.Row) {
	if w.probe.ResentAt.IsZero() || row.Status == waybill.Queued {
		return
	}
	if !row.TakenAt.IsZero() {
		w.overtaken = clock.Latest(w.overtaken, w.probe.ResentAt)
		w.backoff = 0
		// The silence was the wait, so Lost may act at once. Lost messages go before new ones.
		w.noticed, w.noticedAt = w.overtaken, time.Time{}
	}
	w.probe = store.Claimed{}
}

// Stalled reports whether workers take nothing for much longer than usual.
func (w *Window) Stalled(now time.Time) bool {
	usual := w.rules.Lease
	if w.drain > 0 && w.share <= 0 {
		usual = max(5*Patience, time.Duration(10/w.drain*float64(time.Second)))
	}
	return len(w.sent) > 0 && now.Sub(w.takenAt) > usual
}
