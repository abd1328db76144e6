package slots

import (
	"slices"
	"sort"
	"time"
)

const (
	// moment is how long a lane may stand still before it hands back the messages that it has fetched in vain.
	moment = 250 * time.Millisecond
	// quickAfter is how many messages have to pass through a lane, each within a moment, before it fetches ahead.
	quickAfter = 8
)

// Room returns how many more messages a lane's consumer should fetch while it holds that many, including those that run.
// isQuick means that slots become free so often that a message may wait for one.
func (s *Slots) Room(lane string, held int) (n int, isQuick bool) {
	s.lock()
	defer s.mu.Unlock()
	l := s.lane(lane)
	l.hasGate = true
	if s.isCutOff {
		return 0, false
	}
	most := l.running + s.startable(l)
	if isQuick = s.isQuick(l); isQuick { // otherwise each slot would be idle during a fetch
		most *= 2
	}
	return most - max(held, l.held()+len(l.fetched)), isQuick // with a fallback queue, the lane has two consumers
}

// SetCutOff says whether the worker has lost its database. No lane has room until that is back.
func (s *Slots) SetCutOff(isCutOff bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isCutOff != isCutOff {
		s.isCutOff = isCutOff
		s.announce()
	}
}

// IsCutOff returns the last value of SetCutOff.
func (s *Slots) IsCutOff() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isCutOff
}

// Changed returns a channel that is closed when the room may have changed. Call it before Room.
func (s *Slots) Changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	return s.changed
}

// announce wakes the consumers that wait for a change.
func (s *Slots) announce() {
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

func (s *Slots) isQuick(l *lane) bool {
	return l.quickOnes >= quickAfter && s.since(l.quickAt) < moment
}

// noteLeft takes note of a message that has held a slot since a time.
func (s *Slots) noteLeft(l *lane, since time.Time) {
	held := s.since(since)
	l.turnAt = s.now.Add(held)
	if held >= moment {
		return
	}
	if s.since(l.quickAt) >= moment {
		l.quickOnes = 0
	}
	l.quickOnes, l.quickAt = min(l.quickOnes+1, quickAfter), s.now
}

// startable returns how many more runs a lane could start, including those of its takes. Since no fetched message stands
// in line for a slot, this is also where lanes get equal parts.
func (s *Slots) startable(l *lane) int {
	return sort.Search(s.PerLane()-l.running, func(n int) bool {
		return !s.roomOf(l, n, s.borrowable(l, n)-s.reservedForOthers(l, n)).fitsAnyMessage()
	})
}

// mayGrant reports whether a lane's next fetched message gets a slot. A lane without a gate always has a message ready, so
// it would win every free slot before the others had fetched for it. It has to leave them their parts here instead.
func (s *Slots) mayGrant(l *lane) bool {
	if l.hasGate || s.isQuick(l) {
		return s.mayTake(l)
	}
	return s.roomOf(l, l.taking, -s.reservedForOthers(l, l.taking)).fitsAnyMessage()
}

// lead returns how many more slots than another lane a lane holds once it has started n further runs.
func (s *Slots) lead(l, other *lane, n int) int { return s.weight(l) - l.taking + n - s.weight(other) }

// borrowable counts on one slot of a quick lane that holds more, because that lane never leaves one free.
func (s *Slots) borrowable(l *lane, n int) int {
	lends := func(other *lane) bool { return other != l && s.isQuick(other) && s.lead(l, other, n) < 0 }
	if slices.ContainsFunc(s.lanes, lends) {
		return 1
	}
	return 0
}

// reservedForOthers returns how many free slots a lane leaves to lanes with a backlog, so that they can catch up with it.
// For example, a lane that holds 6 slots leaves 3 to one that holds 3, and a fourth if it is that lane's turn.
func (s *Slots) reservedForOthers(l *lane, n int) (reserved int) {
	for _, other := range s.queues {
		if other == l || !s.lacksSlots(other) {
			continue
		}
		lead := s.lead(l, other, n)
		if other.turnAt.Before(l.turnAt) {
			lead++
		}
		reserved += max(lead, 0)
	}
	return reserved
}

// lacksSlots reports whether a lane has a backlog, and could start more of it. If its keys have runs, it needs two free
// slots for that, because those keys can't use the last one.
func (s *Slots) lacksSlots(l *lane) bool {
	extra := 0
	if slices.ContainsFunc(l.receivers, func(r *receiver) bool { return len(r.keys) > 0 }) {
		extra = 1
	}
	return l.backlog > 0 && s.roomOf(l, l.taking, extra).fitsAnyMessage()
}

// IsSurplus reports whether a message should go to another worker, because the room that it was fetched for is gone. That
// happens when quick runs turn slow, or when two lanes fetch for the same slot.
func (s *Slots) IsSurplus(t *Ticket) bool {
	s.lock()
	defer s.mu.Unlock()
	s.assign() // a party may have become slow
	if t.needs != PromptSlot || t.holds || s.alone != nil {
		return false
	}
	if l := t.lane; l.taking > 0 || s.hasJustGotASlot(l) || s.startable(l) > 0 {
		return false
	}
	return s.since(t.arrived) >= moment || !slices.ContainsFunc(s.queues, s.hasJustGotASlot)
}

func (s *Slots) hasJustGotASlot(l *lane) bool { return s.since(l.grantedAt) < moment }
