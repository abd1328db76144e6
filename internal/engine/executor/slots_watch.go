package executor

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/share"
	"github.com/waybill-go/waybill/store"
)

// A party that has used up its share holds up its lane, because the next message may be its own. That does no harm while
// another worker has room. So the worker watches the database, and only passes that party, and fetches for its spare
// slots, when work that could use them has been left waiting.

const (
	// readEvery is how often a worker reads the state of a lane that is held up.
	readEvery = 400 * time.Millisecond
	// mostListed is for how many queued deliveries it reads the keys. With more, it assumes that any key may wait.
	mostListed = 50
)

// reading is the state of a lane in the database.
type reading struct {
	store.Lane
	// waiting has the receivers with queued or due deliveries, and those deliveries if they are known.
	waiting map[*receiverShare][]store.Delivery
	isStuck bool // no worker has come for them
	at      time.Time
}

// watchLanes ticks while any slot is in use, until the worker stops.
func (e *Executor) watchLanes() {
	for e.slots.used.Wait(e.stopping, time.Hour) && clock.Sleep(e.stopping, slowAfter) {
		for _, l := range e.slots.tick() {
			found := l.reading.Load()
			if found == nil || time.Since(found.at) >= readEvery || (len(found.waiting) > 0 && !found.isStuck) {
				found = e.readLane(l)
				l.reading.Store(found)
			}
			e.slots.pass(l, found, e.config.ShortLeases)
		}
		for _, l := range e.slots.queues {
			if tables := e.driver.Tables(); l.handedBack.Swap(false) && tables != nil {
				ctx, cancel := context.WithTimeout(e.stopping, share.BlockingRun)
				_ = tables.WriteAndNotify(ctx, l.name) // otherwise relays find the released rows when they poll
				cancel()
			}
		}
	}
}

// tick returns the lanes that only wait for parties without room.
func (s *slots) tick() (heldUp []*lane) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.queues {
		if l.backlog > 0 && s.startable(l) > l.taking {
			l.backlog--
		}
		if l.held() > 0 || l.backlog > 0 {
			s.used.Send()
		}
		hasConsumer := l.hasGate || len(l.fetched) > 0
		if hasConsumer && l.running > 0 && l.taking == 0 && !s.mayTake(l) && s.roomOf(l, 0, 0).fitsAll(l, (*runs).standsStill) {
			heldUp = append(heldUp, l)
		}
	}
	s.assign()
	return heldUp
}

// readLane assumes that every receiver waits if the database doesn't answer.
func (e *Executor) readLane(l *lane) *reading {
	ctx, cancel := context.WithTimeout(e.stopping, share.BlockingRun)
	defer cancel()
	state, _ := e.store.Lane(ctx, l.name)
	found := &reading{Lane: state, waiting: map[*receiverShare][]store.Delivery{}, at: time.Now()}
	if state.Queued > 0 {
		now, err := e.store.Now(ctx)
		found.isStuck = err != nil || now.Sub(state.FirstQueued).Abs() >= slowAfter
	} else if last := l.reading.Load(); last != nil { // a local queue leaves its backlog pending, and the state has no age for that
		found.isStuck = len(last.waiting) > 0 && time.Since(last.at) < 2*share.BlockingRun
	}
	for _, declared := range e.registry.Receivers(l.name) {
		name, r := declared.Key, e.slots.receivers[declared.Key]
		isPaused := slices.ContainsFunc(state.Pauses, func(p store.Pause) bool { return p.Receiver == name })
		if r == nil || isPaused || slices.Contains(state.Idle, name) {
			continue
		}
		var queued []store.Delivery
		if r.keys != nil && found.isStuck && state.DueIn > 0 && state.Queued <= mostListed {
			queued, _ = e.store.Deliveries(ctx, store.Filter{Receiver: name, Status: waybill.Queued, Limit: state.Queued})
		}
		found.waiting[r] = append(found.waiting[r], queued...)
	}
	return found
}

// hasWorkFor reports whether a delivery may be waiting that could start in that room.
func (found *reading) hasWorkFor(room room) bool {
	for r, known := range found.waiting {
		fits := func(d store.Delivery) bool { return r.keys[d.Target] == nil || room.fitsKey(r, r.keys[d.Target].count) }
		if room.fitsReceiver(r) && (known == nil || slices.ContainsFunc(known, fits)) {
			return true
		}
	}
	return false
}

// pass lets a lane fetch despite its parties without room. A receiver with a backlog is only passed once it is slow enough
// to be paused, because its messages would just go to the back of the queue.
func (s *slots) pass(l *lane, found *reading, hasShortLeases bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	room := s.roomOf(l, 0, 0)
	if !found.isStuck || (!found.hasWorkFor(room) && !l.hoards(found.Lane, hasShortLeases)) {
		return
	}
	for _, r := range l.receivers {
		if _, waits := found.waiting[r]; !room.fitsReceiver(r) && (r.slow() || !waits) {
			r.passedAt = time.Now()
		}
		for _, key := range r.keys {
			if !room.fitsKey(r, key.count) && key.slow() {
				key.passedAt = time.Now()
			}
		}
	}
	s.assign()
}

// hoards reports whether an adapter without a gate has fetched messages that would start sooner if they went through the
// queue again. That isn't so during a backlog, whose length shows in how long the newest run has waited.
func (l *lane) hoards(state store.Lane, hasShortLeases bool) bool {
	if len(l.fetched) == 0 {
		return false
	}
	waited := time.Since(l.fetched[0].arrived)
	hasBacklog := state.Queued > len(l.fetched) && !state.FirstQueued.After(state.TakenAt)
	return waited >= share.BlockingRun && (hasShortLeases || !hasBacklog || waited >= state.TakenAt.Sub(state.EnqueuedAt))
}

// waitFor makes a lane wait for a party again, because the message that it has fetched was that party's own.
func (s *slots) waitFor(l *lane, party *runs) {
	s.mu.Lock()
	defer s.mu.Unlock()
	party.passedAt, party.contestedUntil = time.Time{}, time.Time{}
	l.reading.Store(nil)
}

// notePause lets a lane pass a receiver as soon as it is slow, for as long as one pause follows another.
func (s *slots) notePause(party *runs, length time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	party.contestedUntil = time.Now().Add(length + share.LongRun)
}

// handedBack has the watch tell the relays about a released row.
func (s *slots) handedBack(l *lane) {
	l.handedBack.Store(true)
	s.used.Send()
}
