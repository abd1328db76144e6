// Package window is only kept for programs that were written against release 0.2.0. Waybill itself no longer uses it.
//
// It decides how many messages a relay should let wait in its queue, which is as many as the workers can start within a
// few seconds. It doesn't use a clock, a store or a queue itself, so the caller drives it like this:
//
//	if !now.Before(w.LookAt(now)) {
//		w.Look(now, rows) // the current rows with the ids w.Ask()
//	}
//	// claim and enqueue at most w.Room(now) rows
//	w.Sent(now, messages)
//
// Deprecated: Use package [relay], or [sizing.Simulate]. They size the window in the same way, and send lost
// messages again before their leases have expired.
//
// [relay]: https://pkg.go.dev/github.com/waybill-go/waybill/relay
// [sizing.Simulate]: https://pkg.go.dev/github.com/waybill-go/waybill/sizing#Simulate
package window

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/engine/window"
	"github.com/waybill-go/waybill/store"
)

// Rules are the properties of a lane and its queue. Only Lease is required.
type Rules struct {
	Lease     time.Duration // how long a message may wait before its row may be claimed again
	MaxWait   time.Duration // how long it should wait at most; defaults to 10s, or a quarter of the lease
	Unordered bool          // the queue is not first in, first out
}

// Window is one relay's window for one queue. It is not safe for concurrent use.
//
// The parameter now is the time of the process. Times of rows and messages are the
// database's. The two are never compared.
type Window struct {
	rules Rules
	sized *window.Window

	passed time.Time // a worker took a message that was enqueued then
	// lost is the value of passed at the last read of the lane. Messages that are much older are lost by now,
	// because a worker takes a message soon after it got it from the queue.
	lost    time.Time
	takenAt time.Time // the newest take in the lane
	invalid time.Time // up to then, passed is wrong: the database's clock was set back

	lookNow bool
	quiet
}

// New returns the window of a relay that has sent nothing yet.
func New(now time.Time, rules Rules) *Window {
	sized := window.New(now, window.Rules{Lease: rules.Lease, MaxWait: rules.MaxWait, Unordered: rules.Unordered})
	return &Window{rules: rules, sized: sized, quiet: quiet{since: now}}
}

// Room returns how many messages may be sent now. A window that is nearly full has no
// room, because full batches cost less.
func (w *Window) Room(now time.Time) int {
	switch {
	case !w.full():
		return w.sized.Room()
	case w.Probe(now):
		return 1
	}
	return 0
}

func (w *Window) full() bool { return w.sized.Room() == 0 }

// Sent adds messages that are in the queue, or may be.
func (w *Window) Sent(now time.Time, messages []waybill.Message) {
	if len(messages) == 0 {
		return
	}
	if messages[0].ClaimedAt.Before(w.passed) {
		w.invalid = w.passed
		w.passed, w.lost = time.Time{}, time.Time{}
	}
	w.quiet.sent(now, w.Waiting() == 0, w.rules.Lease)
	w.sized.Sent(now, messages)
}

// Forget removes all messages and returns the ids of their deliveries, oldest first. It is for
// messages that are enqueued again.
func (w *Window) Forget() []int64 {
	return w.sized.Forget(func(time.Time) bool { return true })
}

// Waiting returns how many messages may still wait in the queue.
func (w *Window) Waiting() int { return w.sized.Waiting() }

// Size returns how many messages may wait at most.
func (w *Window) Size() int { return w.sized.Size() }

// Drain returns how many messages workers start per second while there are enough. Zero
// is unknown.
func (w *Window) Drain() float64 { return w.sized.Drain() }

const (
	longestMargin = 5 * time.Second // longer than it takes to send a batch

	// longestHold is how long a message may wait for workers before its row is claimed
	// again in any case. Probes find lost messages much earlier.
	longestHold = 24 * time.Hour
)

// LookAt returns when the next look is due.
func (w *Window) LookAt(now time.Time) time.Time {
	if w.lookNow {
		return time.Time{}
	}
	return w.sized.LookAt(now)
}

// Ask returns the ids of the rows that Look needs, or none if nothing waits.
func (w *Window) Ask() []int64 { return w.sized.Ask() }

// Look finds out which messages still wait. rows are the current rows with the ids that
// Ask returned; deleted ones are missing.
func (w *Window) Look(now time.Time, rows []waybill.Row) {
	if taken := w.sized.Look(now, rows); !taken.IsZero() {
		w.passed = clock.Latest(w.passed, taken)
		w.quiet.taken(now, !w.full())
	}
	w.lookNow = false
}

// Lane learns from the rows that workers run now, whichever relay enqueued them. What was
// enqueued well before one of them is lost if no worker took it.
func (w *Window) Lane(now time.Time, lane store.Lane) {
	if lane.TakenAt.After(w.takenAt) {
		w.takenAt = lane.TakenAt
		w.taken(now, !w.full())
	}
	if lane.Expired && !w.expired {
		w.lookNow = true // a probe may be due
	}
	w.expired = lane.Expired
	w.idle++
	if !lane.TakenAt.IsZero() {
		w.idle = 0
	}
	w.lost = w.passed
	if lane.EnqueuedAt.After(w.invalid) {
		w.passed = clock.Latest(w.passed, lane.EnqueuedAt)
	}
	if !w.rules.Unordered {
		w.sized.Forget(w.lostBefore().After)
	}
}

// Hold returns which expired rows must not be claimed yet, because their messages may
// still wait in the queue: see store.ClaimRequest.
func (w *Window) Hold() (maxWait time.Duration, passed time.Time) {
	if w.rules.Unordered {
		return 0, time.Time{}
	}
	return w.rules.Lease + longestHold, w.lostBefore()
}

// lostBefore returns the time before which no enqueued message can still wait.
func (w *Window) lostBefore() time.Time {
	if w.lost.IsZero() {
		return w.lost
	}
	return w.lost.Add(-min(longestMargin, w.rules.Lease/4))
}

// patience is how long no message has to be taken before the relay finds out why.
const patience = time.Second

// quiet is a time in which messages wait and no worker takes any. Workers are away or
// busy, or the queue has lost its messages. Only another message can show which.
type quiet struct {
	since   time.Time
	expired bool // the lane has expired rows that no worker took
	idle    int  // how often in a row the lane had no row that a worker ran
	ready   int  // messages that the queue has for workers; 0 is also unknown
	probeAt time.Time
	gap     time.Duration // between two probes
}

// Quiet reports whether messages wait and no worker has taken one for a second.
func (w *Window) Quiet(now time.Time) bool {
	return (w.Waiting() > 0 || w.expired) && now.Sub(w.since) >= patience
}

// Probe reports whether to send one message, even with a full window. If a worker takes
// it, all messages before it have left the queue. The gaps between probes double up to
// the lease.
func (w *Window) Probe(now time.Time) bool {
	return w.Quiet(now) && w.ready == 0 && !now.Before(w.probeAt)
}

// ProbeExpired reports whether to claim one expired row again although its message may
// still be queued. Then nothing else shows whether the messages of such rows are lost:
// nothing is due, and workers are idle or take very long. One idle look proves nothing, because
// all runs can end at the same moment.
func (w *Window) ProbeExpired(now time.Time) bool {
	return w.expired && w.Probe(now) && (w.idle > 1 || now.Sub(w.since) >= w.rules.Lease)
}

// Ready sets how many messages the queue has for workers. If it has any, no probe is
// needed.
func (w *Window) Ready(messages int) { w.ready = messages }

// Stalled reports whether workers have taken nothing for much longer than usual.
func (w *Window) Stalled(now time.Time) bool {
	usual := w.rules.Lease
	if w.Drain() > 0 {
		usual = max(5*patience, time.Duration(10/w.Drain()*float64(time.Second)))
	}
	return w.Waiting() > 0 && now.Sub(w.since) > usual
}

func (q *quiet) taken(now time.Time, room bool) {
	q.since, q.ready = now, 0
	if room {
		q.gap = 0
	}
}

// sent is called for messages that are enqueued. first says that no others waited.
func (q *quiet) sent(now time.Time, first bool, lease time.Duration) {
	if first && !q.expired {
		q.since = now
		return
	}
	if now.Sub(q.since) >= patience {
		q.gap = min(max(2*q.gap, patience), lease)
		q.probeAt = now.Add(q.gap)
	}
}
