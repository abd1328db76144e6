package sizing

import (
	"cmp"
	"math"
	"slices"
)

func (e *engine) beginFault(f Fault) {
	e.faultAt = e.now
	switch f.Kind {
	case WorkersDown:
		for id := range f.affected(len(e.workers)) {
			e.killWorker(id)
		}
	case SlowRuns:
		e.slowdown = f.Slowdown
	case QueueLoss:
		e.loseMessages(f)
		e.queueDown = f.For > 0
	case RelaysDown:
		for id := range f.affected(len(e.relays)) {
			e.killRelay(id)
		}
	}
}

func (e *engine) endFault(f Fault) {
	e.moved = e.now
	for id := e.later - 1; e.working(f) < 1 && id >= 0 && e.dueAt[id] > f.At; id-- {
		if e.rows[id].state == due { // it has arrived during the fault, and still waits
			e.hit(&e.rows[id])
		}
	}
	switch f.Kind {
	case WorkersDown:
		for id := range f.affected(len(e.workers)) {
			e.idle = append(e.idle, int32(id))
		}
	case SlowRuns:
		e.slowdown = 1
	case QueueLoss:
		e.queueDown = false
	case RelaysDown:
		for id := range f.affected(len(e.relays)) {
			e.startRelay(id, e.now)
		}
	}
	e.serve()
}

// working returns the share of the workers' speed that is left during a fault.
func (s *Simulation) working(f Fault) float64 {
	switch {
	case f.Kind == WorkersDown:
		return 1 - float64(f.affected(s.Workers))/float64(s.Workers)
	case f.Kind == SlowRuns:
		return 1 / f.Slowdown
	case f.Kind == RelaysDown && f.affected(s.Relays) < s.Relays:
		return 1
	}
	return 0
}

// backlogEnds estimates the seconds until the faults are over and workers have caught up with the arrivals.
func (s *Simulation) backlogEnds() float64 {
	spare := s.drain(1) - s.Arrivals
	end := float64(s.Rows) / spare
	for _, f := range slices.SortedFunc(slices.Values(s.Faults), func(a, b Fault) int { return cmp.Compare(a.At, b.At) }) {
		missed := f.For.Seconds() * (s.drain(1) - s.drain(s.working(f))) // rows
		end = max(max(end, f.At.Seconds())+missed/spare, f.At.Seconds()+f.For.Seconds())
	}
	return end
}

// affected returns the number of affected workers or relays, of n.
func (f Fault) affected(n int) int { return min(n, int(math.Ceil(f.Share*float64(n)))) }

// killWorker kills a worker. Its row stays claimed until the lease expires.
func (e *engine) killWorker(id int) {
	w := &e.workers[id]
	w.life++
	if i := slices.Index(e.idle, int32(id)); i >= 0 {
		e.idle = slices.Delete(e.idle, i, i+1)
	}
	if w.row == none {
		return
	}
	row := &e.rows[w.row]
	third := max(1, e.RunLease/3) // workers extend a lease after each third
	row.state = lost
	row.expiresAt = row.takenAt + (e.now-row.takenAt)/third*third + e.RunLease
	e.hit(row)
	e.busy--
	e.add(row.expiresAt, leaseEnds, int(w.row), w.claim)
	w.row = none
}

// killRelay kills a relay. Its unsent rows stay claimed until their leases expire.
func (e *engine) killRelay(id int) {
	r := &e.relays[id]
	r.life++
	for len(r.unsent) > 0 {
		e.hit(&e.rows[r.unsent.pop().row])
	}
}

func (e *engine) loseMessages(f Fault) {
	random := random(e.Seed, forFaults)
	var kept fifo[message]
	for len(e.queue) > 0 {
		m := e.queue.pop()
		row := &e.rows[m.row]
		if random.Float64() >= f.Share {
			kept.push(m)
		} else if row.claim == m.claim && row.state == queued {
			e.hit(row)
		}
	}
	e.queue = kept
}

func (e *engine) hit(row *row) {
	if !row.hit {
		row.hit = true
		e.result.Hit++
	}
}
