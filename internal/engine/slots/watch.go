package slots

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/flow/share"
)

// When a receiver or key has all the slots that it may have, we stop fetching for its lane, because we can't see who the
// next message is for. That does no harm while another worker has room. So we watch the database, and only fetch for the
// spare slots once work that could use them has been left waiting. The same reading tells us when a lane needs slots
// from the others.

const (
	// TickEvery is how often a worker calls Tick while its slots are in use.
	TickEvery = share.SlowAfter
	// ReadEvery is how often a worker reads the state of a lane that is held up.
	ReadEvery = 400 * time.Millisecond
	// offerTicks is for how many ticks a lane with a backlog may leave a free slot unused.
	offerTicks = 2
)

// Reading is the state of a lane in the database.
type Reading struct {
	// Waiting has the receivers whose deliveries wait for a slot, with the keys of those deliveries, or nil if they are
	// unknown.
	Waiting map[string][]string
	// Queued is how many messages have been sent, and not been taken yet.
	Queued int
	// HasWaited means that the oldest of them has waited for share.SlowAfter.
	HasWaited bool
	// NewestWait is how long the newest run had waited in the queue, if a message that was queued then is still there.
	NewestWait time.Duration
}

// reading is a Reading with what the worker has concluded from it.
type reading struct {
	Reading
	waiting map[*receiver][]string
	isStuck bool // no worker has come for that work
	at      time.Time
}

// Used is sent whenever there is a reason to call Tick again.
func (s *Slots) Used() clock.Signal { return s.used }

// Tick finds the lanes that are held up, reads them if necessary, and makes way for their work. Don't call it again
// before it has returned.
func (s *Slots) Tick(ctx context.Context) {
	heldUp, unread := s.findHeldUp()
	var found []Reading
	if len(unread) > 0 {
		found = s.world.Read(ctx, unread)
	}
	s.lock()
	defer s.mu.Unlock()
	for i, name := range unread {
		l := s.lane(name)
		l.reading = s.conclude(found[i], l.reading)
	}
	for _, l := range heldUp {
		s.makeWay(l)
	}
}

func (s *Slots) findHeldUp() (heldUp []*lane, unread []string) {
	s.lock()
	defer s.mu.Unlock()
	for _, l := range s.queues {
		switch {
		case s.isIdle(l):
		case s.startable(l) > l.taking:
			l.backlogTicks = max(0, l.backlogTicks-1)
		case s.waitsForOtherLanes(l), s.waitsForFullParty(l):
			heldUp = append(heldUp, l)
			if !s.isCurrent(l.reading) {
				unread = append(unread, l.name)
			}
		}
		if l.held() > 0 || l.backlogTicks > 0 {
			s.used.Send()
		}
	}
	s.assign()
	return heldUp, unread
}

func (s *Slots) isIdle(l *lane) bool {
	if !l.hasGate && len(l.fetched) == 0 {
		return true
	}
	return l.backlogTicks == 0 && s.free() == s.size
}

// waitsForOtherLanes is for a lane without room. It is false if the lane's messages stand in line anyway.
func (s *Slots) waitsForOtherLanes(l *lane) bool {
	othersHoldSlots := s.free()+l.held() < s.size
	return l.hasGate && !s.isQuick(l) && othersHoldSlots
}

// waitsForFullParty reports whether a lane would have room if it passed its parties that stand still.
func (s *Slots) waitsForFullParty(l *lane) bool {
	if l.taking > 0 || s.mayTake(l) {
		return false
	}
	return s.roomOf(l).fitsAllExcept(s.standsStill)
}

// isCurrent is false at once if the next tick has to show whether work is stuck.
func (s *Slots) isCurrent(found *reading) bool {
	if found == nil || s.since(found.at) >= ReadEvery {
		return false
	}
	return found.isStuck || len(found.waiting) == 0
}

// conclude decides whether a lane's work is stuck. last may be nil.
func (s *Slots) conclude(next Reading, last *reading) *reading {
	found := &reading{Reading: next, waiting: map[*receiver][]string{}, isStuck: next.HasWaited, at: s.now}
	if next.Queued == 0 && last != nil { // a local queue leaves its backlog pending, and we don't know the age of that
		found.isStuck = len(last.waiting) > 0 && s.since(last.at) < 2*share.BlockingRun
	}
	for name, keys := range next.Waiting {
		if r := s.receivers[name]; r != nil {
			found.waiting[r] = append(found.waiting[r], keys...)
		}
	}
	return found
}

// makeWay acts on the reading of a lane whose work is stuck. Other lanes then leave it its part of the slots, and it passes
// its full parties. A receiver with a backlog is only passed once it is slow enough to be paused, because its messages
// would just go to the back of the queue.
func (s *Slots) makeWay(l *lane) {
	found := l.reading
	l.backlogTicks = 0
	if found == nil || !found.isStuck {
		return
	}
	if l.hasGate && len(found.waiting) > 0 {
		l.backlogTicks = offerTicks
	}
	room := s.roomOf(l)
	worthPassing := room.fitsWorkOf(found) || s.hoards(l, found)
	if !worthPassing || !s.waitsForFullParty(l) {
		return
	}
	for _, r := range l.receivers {
		_, hasBacklog := found.waiting[r]
		mayBePassed := !hasBacklog || s.isSlow(&r.party)
		if !room.fitsReceiver(r) && mayBePassed {
			r.passedAt = s.now
		}
		for _, key := range r.keys {
			if !room.fitsKey(r, key.count) && s.isSlow(key) {
				key.passedAt = s.now
			}
		}
	}
	s.assign()
}

// fitsWorkOf reports whether a delivery may be waiting that could start in the room.
func (room room) fitsWorkOf(found *reading) bool {
	for r, keys := range found.waiting {
		fits := func(key string) bool { return r.keys[key] == nil || room.fitsKey(r, r.keys[key].count) }
		if !room.fitsReceiver(r) {
			continue
		}
		if keys == nil || slices.ContainsFunc(keys, fits) {
			return true
		}
	}
	return false
}

// hoards reports whether an adapter without a gate has fetched messages that would start sooner if they went through the
// queue again. That isn't so during a backlog, whose length shows in how long the newest run has waited.
func (s *Slots) hoards(l *lane, found *reading) bool {
	if len(l.fetched) == 0 {
		return false
	}
	waited := s.since(l.fetched[0].arrived)
	if waited < share.BlockingRun {
		return false
	}
	queueIsSlower := found.Queued > len(l.fetched) && waited < found.NewestWait
	return s.shortLeases || !queueIsSlower
}
