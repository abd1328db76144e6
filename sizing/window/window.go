// Package window decides how many messages a relay lets wait in its queue: as many as
// workers start within a few seconds. The backlog waits in the database.
//
// It has no clock, no store and no queue. A relay does this:
//
//	if !now.Before(w.LookAt(now)) {
//		w.Look(now, rows) // the current rows with the ids w.Ask()
//	}
//	// claim and enqueue at most w.Room(now) rows
//	w.Sent(now, messages)
//
// Waybill itself does not use this package. It stays for programs that were written against commit 95ea729.
//
// Deprecated: Use package relay, or sizing.Simulate. They size the window in the same way, and
// send lost messages again before their leases have expired.
package window

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/window"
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
	// lost is passed when the lane was read last. Messages that are much older are lost by now,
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
