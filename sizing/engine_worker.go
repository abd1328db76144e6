package sizing

import "time"

// none is the row of an idle worker.
const none = -1

// worker runs one row at a time.
type worker struct {
	life uint32
	message
}

func (e *engine) enqueue(m message) {
	e.queue.push(m)
	e.serve()
	e.result.DeepestQueue = max(e.result.DeepestQueue, len(e.queue))
}

// serve gives messages to idle workers.
func (e *engine) serve() {
	for len(e.idle) > 0 && len(e.queue) > 0 && !e.queueDown {
		last := len(e.idle) - 1
		id := e.idle[last]
		if takes := e.take(e.queue.pop(), int(id)); takes > 0 {
			e.idle = e.idle[:last]
			e.add(e.now+takes, workerFree, int(id), e.workers[id].life)
		}
	}
}

// take takes the row of a message, even if its lease has expired. It returns the time that
// the worker needs.
func (e *engine) take(m message, id int) time.Duration {
	r := &e.rows[m.row]
	if r.claim != m.claim || r.state != queued {
		e.result.StaleMessages++
		e.stale++
		return e.staleCost()
	}
	e.result.LongestWait = max(e.result.LongestWait, (e.now - r.enqueuedAt).Seconds())
	r.state = running
	r.takenAt = e.now
	r.expiresAt = e.now + e.RunLease
	e.newest = *r
	e.moved = e.now
	e.stale = 0
	e.workers[id].message = m
	e.busy++
	e.writes++
	return max(1, e.runTime(m.row))
}

// free settles the worker's row and makes the worker idle.
func (e *engine) free(id int) {
	w := &e.workers[id]
	if w.row != none {
		r := &e.rows[w.row]
		r.state = settled
		w.row = none
		e.moved = e.now
		e.stale = 0
		e.busy--
		e.owed--
		e.writes++
		e.result.Settled++
		if r.hit {
			e.result.Recovery = (e.now - e.faultAt).Seconds()
		}
		if len(e.queue) == 0 && e.isDue() {
			e.result.EmptyQueue++
		}
	}
	e.idle = append(e.idle, int32(id))
	e.serve()
}

// isDue reports whether a row that was never claimed may start.
func (e *engine) isDue() bool { return e.next < len(e.rows) && e.nextDue() <= e.now }

func (e *engine) nextDue() time.Duration { return max(e.dueAt[e.next], e.allowedAt) }
