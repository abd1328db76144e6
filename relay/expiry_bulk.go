package relay

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/waybill-go/waybill/store"
)

// An ordinary claim gives an expired row the place of a live one: its key's turn, or its room in the queue. If rows
// expire faster than such claims can follow each other, the relay never reaches a row that is worth running. So once it
// has cancelled a row, it lets the next claims pass over hundreds of them.
//
// Such a claim shares a transaction with its cancellations. A row that is cancelled early hasn't expired yet, so if the
// relay were killed between the two steps, a worker would run it after later rows of its key.

const (
	// droppingFor is how long after a cancellation the relay expects more.
	droppingFor = 2 * time.Second
	// largestStaleClaim keeps a transaction short, because it blocks all other writers of SQLite.
	largestStaleClaim = 500
)

var errNotCancelled = errors.New("the store has left expired deliveries claimed")

func (e *expiring) isDropping() bool { return time.Since(e.droppedAt) < droppingFor }

func (e expiry) hasJustFailed() bool { return time.Since(e.failedAt) < droppingFor }

func (e expiry) dropsInBulk() bool {
	for _, receiver := range e.receivers {
		if receiver.isDropping() {
			return !e.refused
		}
	}
	return false
}

// noteStale takes the rows of a claim. It only counts those of receivers without order and limits, because the store
// passes over the others by itself.
func (e *expiry) noteStale(rows []store.Claimed, limit int) {
	e.stale = 0
	if len(rows) == limit && !slices.ContainsFunc(rows, func(row store.Claimed) bool { return row.TooLate || !e.isTooLate(row) }) {
		e.stale = limit
	}
}

// claimAndCancel is a claim inside a transaction. It returns at most room rows, apart from those that it has cancelled.
func (r *Relay) claimAndCancel(ctx context.Context, in store.Store, room int) (c claim, err error) {
	if r.expiry.minTimeLeft() == nil {
		return r.claim(ctx, in, room)
	}
	if c, err = r.claim(ctx, in, max(room, min(4*r.expiry.stale, largestStaleClaim))); err != nil {
		return c, err
	}
	if c.rows, c.cancelled, err = r.cancel(ctx, in, c.rows); err != nil {
		return c, err
	}
	if slices.Contains(c.cancelled.results, store.Busy) {
		return c, errNotCancelled
	}
	if len(c.rows) > room { // the claim has reached the end of the stale rows
		_, err = in.Release(ctx, store.ReleaseRequest{Claims: messagesOf(c.rows[room:])})
		c.rows = c.rows[:room]
	}
	return c, err
}
