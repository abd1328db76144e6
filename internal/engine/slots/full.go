package slots

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/flow/share"
)

// A row that has been taken can't wait in the worker, because it uses up its lease and no longer counts against a burst.
// But if it were only released, the relay would send it again at once, and the messages of others would stay behind its
// backlog. So the row of a slow key is delayed, which makes claims send fewer rows of the key. A slow receiver without
// keys is paused instead.

// Full is a receiver or key that has all the slots that it may have.
type Full struct {
	Runs   int
	Length time.Duration // of those runs

	receiver *receiver
	party    *party // only its isKey may be read without the lock
	blocks   bool   // it is slow, and there is no reason to think that another worker has room
}

// findFull returns nil if a delivery has room.
func (s *Slots) findFull(r *receiver, name string) *Full {
	room := s.roomOf(r.lane)
	key := r.keys[name]
	switch {
	case !room.fitsReceiver(r):
		return s.describe(r, &r.party, s.isSlow(&r.party))
	case key == nil || room.fitsKey(r, key.count):
		return nil
	case !r.lane.hasGate:
		return s.describe(r, key, true)
	}
	// Another worker may soon have room, unless the key hangs.
	wasJustPassed := s.since(key.passedAt) < share.BlockingRun
	full := s.describe(r, key, wasJustPassed)
	hangsFor := s.since(key.began) - share.LongRun
	full.Length = min(full.Length, max(ReadEvery, hangsFor))
	return full
}

func (s *Slots) describe(r *receiver, p *party, blocks bool) *Full {
	return &Full{Runs: p.count, Length: max(p.took, s.since(p.began)), receiver: r, party: p, blocks: blocks}
}

// Relief is how to get a full party's messages out of the way of its lane. With the zero value, the row is just released.
type Relief struct {
	Delay time.Duration // of the row
	Pause time.Duration // of its receiver
}

// Relieve decides what happens to a row that Start has refused. It may read the lane.
func (s *Slots) Relieve(ctx context.Context, full *Full) Relief {
	if full.blocks && full.party.isKey { // until the row is due, claims send one row less of the key
		return Relief{Delay: share.KeyDelay(full.Length)}
	}
	isInTheWay := full.blocks && s.othersWait(ctx, full.receiver)
	s.lock()
	defer s.mu.Unlock()
	p := full.party
	if isInTheWay { // the lane passes it as soon as it is slow, for as long as one pause follows another
		pause := share.Pause(full.Length)
		p.contestedUntil = s.now.Add(pause + share.LongRun)
		return Relief{Pause: pause}
	}
	// Passing it has helped nobody, so the lane waits for it again.
	p.passedAt = time.Time{}
	if s.isSlow(p) {
		p.contestedUntil = time.Time{}
	}
	full.receiver.lane.reading = nil
	return Relief{}
}

// othersWait reports whether other receivers of the same lane may have queued or due deliveries.
func (s *Slots) othersWait(ctx context.Context, r *receiver) bool {
	found := s.world.Read(ctx, []string{r.lane.name})[0]
	for name := range found.Waiting {
		if s.receivers[name] != r {
			return ctx.Err() == nil
		}
	}
	return false
}
