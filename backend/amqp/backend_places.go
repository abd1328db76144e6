package amqp

import (
	"context"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/ambient/gate"
	"github.com/waybill-go/waybill/internal/base/clock"
)

// followGap is the shortest time between two reactions to the work of other lanes.
const followGap = 20 * time.Millisecond

// places decides how many slots are subscribed, because RabbitMQ pushes a message to each one that is. Every change costs
// a request, so the number only grows when all of them are busy, and doesn't shrink while runs are quick.
type places struct {
	gate gate.Gate

	mu                 sync.Mutex
	limit, taken, busy int
	changed            chan struct{} // closed when limit changes or a place is left
}

// follow adjusts the limit until ctx ends.
func (p *places) follow(ctx context.Context) {
	for again := true; again; again = clock.Sleep(ctx, followGap) {
		changed := p.gate.Changed()
		p.addBusy(0)
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// addBusy counts the slots that have a message.
func (p *places) addBusy(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy += n
	room, isQuick := p.gate.Room(p.busy)
	if wanted := p.busy + room; (wanted < p.limit && !isQuick) || (wanted > p.limit && p.busy >= p.limit) {
		p.limit = wanted
		p.announce()
	}
}

// surplus returns how many places are taken beyond the limit.
func (p *places) surplus() (n int, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.taken - p.limit, p.changed
}

func (p *places) announce() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// place is one slot's permission to be subscribed.
type place struct {
	*places
	isTaken bool
}

// keep takes the place or gives it up, as the limit requires.
func (p *place) keep() (isTaken bool, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.isTaken && p.taken < p.limit {
		p.isTaken, p.taken = true, p.taken+1
	} else if p.isTaken && p.taken > p.limit {
		p.isTaken, p.taken = false, p.taken-1
	}
	return p.isTaken, p.changed
}

// occupy counts the slot as busy. If it has just given up its place, it takes that back, or another slot would get it.
func (p *place) occupy() {
	p.mu.Lock()
	if !p.isTaken {
		p.isTaken, p.taken = true, p.taken+1
	}
	p.mu.Unlock()
	p.addBusy(1)
}

// leave passes the place on to a slot of the next session.
func (p *place) leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isTaken {
		p.taken--
		p.announce()
	}
}
