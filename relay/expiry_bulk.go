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
	// beginPatience limits the wait for a transaction. On MySQL the application can hold all connections for those, while
	// an ordinary claim has a pool of its own.
	beginPatience = 500 * time.Millisecond
)

var errNotCancelled = errors.New("the store has left expired deliveries claimed")

func (e *expiring) isDropping() bool { return time.Since(e.droppedAt) < droppingFor }

func (e expiry) hasJustFailed() bool { return time.Since(e.failedAt) < droppingFor }

// dropsInBulk is false while the pool is full, for the reason given in inTransaction.
func (r *Relay) dropsInBulk() bool {
	if r.expiry.refused || r.expiry.hasJustFailed() {
		return false
	}
	for _, e := range r.expiry.receivers {
		if e.isDropping() {
			return r.port.PoolFullSince().IsZero()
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

// dropAndMove claims and cancels in one transaction, and then enqueues the other rows. If the transaction fails, nothing
// is done, and the caller takes the steps one by one.
func (r *Relay) dropAndMove(ctx context.Context, room int) (claimed int, done bool, err error) {
	lane := r.lane
	var rows []store.Claimed
	var dropped cancellations
	begin := context.WithoutCancel(ctx)
	if !r.port.HasOneWriter() { // there, an ordinary claim would wait just as long
		var cancel func()
		begin, cancel = context.WithTimeout(begin, beginPatience)
		defer cancel()
	}
	err = r.port.RelayTransaction(begin, func(ctx context.Context, _ any, in store.Store) (err error) {
		r.lane = lane // the store may call this function again
		rows, dropped, err = r.claimAndCancel(context.WithoutCancel(ctx), in, room)
		return err
	})
	if err != nil {
		r.lane = lane
		r.bulkFailed(err)
		return 0, false, nil
	}
	r.reportCancelled(dropped)
	queued, err := r.enqueue(ctx, messagesOf(r.cancelExpired(ctx, r.failCrashing(ctx, rows))))
	r.count(queued)
	return len(rows) + len(dropped.rows), true, err
}

// claimAndCancel is a claim inside a transaction. It returns at most room rows, apart from those that it has cancelled.
func (r *Relay) claimAndCancel(ctx context.Context, in store.Store, room int) (rows []store.Claimed, c cancellations, err error) {
	if r.expiry.minTimeLeft() == nil {
		rows, err = r.claim(ctx, in, room)
		return rows, c, err
	}
	if rows, err = r.claim(ctx, in, max(room, min(4*r.expiry.stale, largestStaleClaim))); err != nil {
		return nil, c, err
	}
	if rows, c, err = r.cancel(ctx, in, rows); err != nil {
		return nil, c, err
	}
	if slices.Contains(c.results, store.Busy) {
		return nil, c, errNotCancelled
	}
	if len(rows) > room { // the claim has reached the end of the stale rows
		_, err = in.Release(ctx, messagesOf(rows[room:]), 0)
		rows = rows[:room]
	}
	return rows, c, err
}

// bulkFailed doesn't warn, because the separate steps report whatever makes them fail too.
func (r *Relay) bulkFailed(err error) {
	r.expiry.failedAt = time.Now()
	r.log.Debug("expired deliveries not cancelled in bulk, trying again later", "error", err)
}
