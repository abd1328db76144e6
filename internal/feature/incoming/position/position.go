// Package position lets relays skip the incoming rows and the placeholders that have already been dealt with.
package position

import (
	"math"
	"sync"
	"time"
)

// Position is where PostgreSQL begins to read such rows. They are deleted once they have been dealt with, so with an old
// snapshot each poll and each batch would read the index entries of all of them.
//
// A row that is found late could be overtaken by a later row of its key. So the position passes an id only after all
// transactions have ended that were open when the id had been drawn. One poll a minute reads everything, for rows
// that were written by hand. The zero value begins at the start. It is safe for concurrent use.
type Position struct {
	mu         sync.Mutex
	from       Start
	drawn      int64  // at the last poll
	checkpoint Polled // has the Drawn of the poll before it, because those ids were drawn before its NextTransaction
	wholeAt    time.Time
}

// Start has the smallest id of a waiting row, and the earliest next try of a failed row.
type Start struct {
	ID      int64
	RetryAt time.Time
}

// Polled is what one statement has found.
type Polled struct {
	First           Start // the id is None without a waiting row, and the time is now without a due failed row
	Drawn           int64 // the last id of the sequence
	NextTransaction int64 // all transactions that had written then have a smaller id
	OldestOpen      int64 // the smallest id of a transaction that was still open
}

// None is the id that a poll finds when no row is waiting.
const None int64 = math.MaxInt64

const (
	// retryMargin covers the transaction of an operator's retry.
	retryMargin = time.Minute
	wholeEvery  = time.Minute
)

// Current returns the position.
func (p *Position) Current() Start {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.from
}

// BeginPoll returns where a poll begins.
func (p *Position) BeginPoll(now time.Time) Start {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.wholeAt) >= wholeEvery {
		p.wholeAt = now
		return Start{}
	}
	return p.from
}

// EndPoll moves the position. It stays a margin of ids behind, for inserts that can draw an id before their transaction has
// written anything.
func (p *Position) EndPoll(found Polled, margin int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case found.Drawn < p.drawn || found.NextTransaction < p.checkpoint.NextTransaction: // as after a restore
		p.from.ID, p.checkpoint = 0, Polled{}
	case found.OldestOpen >= p.checkpoint.NextTransaction:
		p.from.ID = max(p.from.ID, p.checkpoint.Drawn-margin)
		p.checkpoint = Polled{Drawn: p.drawn, NextTransaction: found.NextTransaction}
	}
	p.from.ID, p.drawn = min(p.from.ID, max(margin, found.First.ID)-margin), found.Drawn
	p.from.RetryAt = found.First.RetryAt.Add(-retryMargin)
}

// Forget makes the next reads begin at the start.
func (p *Position) Forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.from, p.drawn, p.checkpoint = Start{}, 0, Polled{}
}
