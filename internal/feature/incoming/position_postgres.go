package incoming

import (
	"math"
	"sync"
	"time"
)

// position is where PostgreSQL begins to read the table. Rows are deleted when they are fired, so with an old
// snapshot each poll and each batch would read the index entries of all of them.
//
// A row that is found late could be overtaken by a later row of its key. So the position passes an id only after all
// transactions have ended that were open when the id had been drawn. One poll a minute reads everything, for rows
// that were written by hand. The zero value begins at the start. It is safe for concurrent use.
type position struct {
	mu         sync.Mutex
	from       start
	checkpoint polled
	wholeAt    time.Time
}

// start has the smallest id of a waiting row, and the earliest next try of a failed row.
type start struct {
	id      int64
	retryAt time.Time
}

// polled is what one statement has found.
type polled struct {
	first           start // the id is none without a waiting row, and the time is now without a due failed row
	drawn           int64 // the last id of the sequence
	nextTransaction int64 // all transactions that had written then have a smaller id
	oldestOpen      int64 // the smallest id of a transaction that was still open
}

const none int64 = math.MaxInt64

const (
	// idMargin covers an insert that has drawn its id and is not a writing transaction yet. It also covers most
	// ids that are used again after a failover.
	idMargin = 10_000
	// retryMargin covers the transaction of an operator's retry.
	retryMargin = time.Minute
	wholeEvery  = time.Minute
)

// current returns the position.
func (p *position) current() start {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.from
}

// beginPoll returns where a poll begins.
func (p *position) beginPoll(now time.Time) start {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.wholeAt) >= wholeEvery {
		p.wholeAt = now
		return start{}
	}
	return p.from
}

// endPoll moves the position.
func (p *position) endPoll(found polled) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case found.drawn < p.checkpoint.drawn || found.nextTransaction < p.checkpoint.nextTransaction: // as after a restore
		p.from.id = 0
		p.checkpoint = found
	case found.oldestOpen >= p.checkpoint.nextTransaction:
		p.from.id = max(p.from.id, p.checkpoint.drawn-idMargin)
		p.checkpoint = found
	}
	p.from.id = min(p.from.id, max(idMargin, found.first.id)-idMargin)
	p.from.retryAt = found.first.retryAt.Add(-retryMargin)
}
