package worker

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
)

// slots gives each free slot to the lane that holds the fewest, as far as the shares allow.
type slots struct {
	mu sync.Mutex
	shares
	alone *ticket // holds all slots, or waits for them
}

// ticket is a message on its way through the worker. It needs a slot for its take, and then for its run.
type ticket struct {
	lane    *lane
	arrived time.Time
	granted chan struct{} // signals the slot
	holds   bool

	delayedOthers bool // messages waited while it had all slots

	// These are set after the take.
	receiver      *receiverShare
	began         time.Time
	othersStarted int // runs of other receivers before this one
}

func (c Config) capacity() int {
	if c.Unlimited && c.Backend == nil {
		return math.MaxInt
	}
	return c.Slots
}

// ask requests a slot for a take. With alone it requests all slots, for one caller at a time.
func (s *slots) ask(l *lane, alone bool) *ticket {
	t := &ticket{lane: l, arrived: time.Now(), granted: make(chan struct{}, 1)}
	s.mu.Lock()
	defer s.mu.Unlock()
	if alone {
		s.alone = t
	} else {
		l.fetched = append(l.fetched, t)
	}
	s.assign()
	return t
}

// exchange frees the slot of a take, and requests one for the run. It reports whether the ticket has it.
func (s *slots) exchange(t *ticket, d *waybill.Delivery) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	receiver := s.receivers[d.Receiver]
	if t == s.alone || receiver == nil && t.lane == s.direct {
		return true
	}
	if receiver == nil { // it has moved to a lane of other workers
		receiver = &receiverShare{lane: t.lane}
		s.receivers[d.Receiver] = receiver
	}
	t.lane.taking--
	t.lane, t.receiver, t.holds = receiver.lane, receiver, false
	t.lane.taken = append(t.lane.taken, t)
	s.assign()
	return t.holds
}

// leave frees the slot of a ticket, or ends its wait.
func (s *slots) leave(t *ticket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case t == s.alone:
		s.alone, t.delayedOthers = nil, slices.ContainsFunc(s.lanes, func(l *lane) bool { return len(l.fetched) > 0 })
	case !t.holds:
		t.lane.fetched, t.lane.taken = without(t.lane.fetched, t), without(t.lane.taken, t)
	case t.receiver == nil:
		t.lane.taking--
	default:
		s.end(t)
	}
	t.holds = false
	s.assign()
}

func (s *slots) assign() {
	for t := s.next(); t != nil; t = s.next() {
		switch {
		case t == s.alone:
		case t.receiver == nil:
			t.lane.fetched = without(t.lane.fetched, t)
			t.lane.taking++
		default:
			t.lane.taken = without(t.lane.taken, t)
			s.start(t)
		}
		t.holds = true
		t.granted <- struct{}{}
	}
}

// next returns the ticket that gets a slot now, or nil.
func (s *slots) next() (next *ticket) {
	u := s.usage()
	for _, l := range s.lanes {
		if t := s.nextOf(l, u); t != nil && (next == nil || t.before(next)) {
			next = t
		}
	}
	if next == nil && s.alone != nil && !s.alone.holds && u.free == s.size {
		return s.alone
	}
	return next
}

func (s *slots) nextOf(l *lane, u usage) *ticket {
	for _, t := range l.taken {
		if s.mayRun(t, u) {
			return t
		}
	}
	if len(l.fetched) > 0 && s.alone == nil && s.mayTake(l, u) {
		return l.fetched[0]
	}
	return nil
}

func (t *ticket) before(other *ticket) bool {
	if mine, others := t.lane.held(), other.lane.held(); mine != others {
		return mine < others
	}
	return t.arrived.Before(other.arrived)
}

// held returns how many slots are in use.
func (s *slots) held() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.size - s.usage().free
}

// waiting returns how many tickets wait after their take.
func (s *slots) waiting() (taken int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.lanes {
		taken += len(l.taken)
	}
	return taken
}

// await reports whether a ticket gets its slot in time, and before ctx ends or the worker stops.
func (w *Worker) await(ctx context.Context, t *ticket, wait time.Duration) bool {
	if len(t.granted) > 0 {
		<-t.granted
		return w.stopping.Err() == nil
	}
	select {
	case <-t.granted:
		return w.stopping.Err() == nil
	case <-w.stopping.Done():
	case <-ctx.Done():
	case <-time.After(wait):
	}
	return false
}

func without(tickets []*ticket, t *ticket) []*ticket {
	if i := slices.Index(tickets, t); i >= 0 {
		return slices.Delete(tickets, i, i+1)
	}
	return tickets
}
