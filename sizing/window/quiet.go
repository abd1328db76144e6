package window

import "time"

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

// Quiet reports whether messages wait and no worker took one for a second.
func (w *Window) Quiet(now time.Time) bool {
	return (w.Waiting() > 0 || w.expired) && now.Sub(w.since) >= patience
}

// Probe reports whether to send one message, also with a full window. If a worker takes
// it, all messages before it have left the queue. The gaps between probes double up to
// the lease.
func (w *Window) Probe(now time.Time) bool {
	return w.Quiet(now) && w.ready == 0 && !now.Before(w.probeAt)
}

// ProbeExpired reports whether to claim one expired row again although its message may
// still be queued. Then nothing else shows whether the messages of such rows are lost:
// nothing is due, and workers are idle or take very long. Once is not idle, because all runs
// can end at the same moment.
func (w *Window) ProbeExpired(now time.Time) bool {
	return w.expired && w.Probe(now) && (w.idle > 1 || now.Sub(w.since) >= w.rules.Lease)
}

// Ready sets how many messages the queue has for workers. If it has any, no probe is
// needed.
func (w *Window) Ready(messages int) { w.ready = messages }

// Stalled reports whether workers take nothing for much longer than usual.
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
