package relay

import (
	"context"
	"errors"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/store"
)

// A queue in the store's database gets its messages in the transaction that claims their
// rows. So a crash never leaves a row that has no message and waits for its lease.

// jointState says whether claim and enqueue can share a transaction.
type jointState struct {
	otherDatabase bool // they never can
	failures      int  // in a row
	retryAt       time.Time
}

// inTransaction reports whether to claim and enqueue in one transaction.
func (r *Relay) inTransaction() bool {
	possible := r.queue.txEnqueuer != nil && !r.joint.otherDatabase
	// While the pool is full, a transaction can wait behind a slow targets function. Two separate steps don't.
	poolFull := !r.port.PoolFullSince().IsZero()
	return possible && !poolFull && !r.queueDown && !r.expiry.hasJustFailed() && !time.Now().Before(r.joint.retryAt)
}

// moveInTx claims and enqueues in one transaction, for a queue in the same database. If
// the queue refuses, nothing is done, and claim and enqueue have to be two steps. Those
// also show which message is at fault.
func (r *Relay) moveInTx(ctx context.Context, room int) (claimed int, done bool, err error) {
	ctx = context.WithoutCancel(ctx)
	lane := r.lane
	var rows []store.Claimed
	var dropped cancellations
	var refused error
	err = r.port.RelayTransaction(ctx, func(ctx context.Context, tx any, in store.Store) (err error) {
		// The store may call this function again.
		r.lane = lane
		refused = nil
		if rows, dropped, err = r.claimAndCancel(ctx, in, room); err != nil {
			return err
		}
		if healthy, _ := r.splitOffEnding(rows); len(healthy) > 0 {
			ctx, cancel := context.WithTimeout(ctx, enqueueTimeout)
			defer cancel()
			refused = r.queue.txEnqueuer.EnqueueTx(ctx, tx, r.queue.name, messagesOf(healthy))
		}
		return refused
	})
	switch {
	case refused != nil:
		r.lane = lane
		r.jointFailed(refused)
		return 0, false, nil
	case err != nil && r.expiry.minTimeLeft() != nil:
		r.lane = lane
		r.bulkFailed(err)
		return 0, false, nil
	case err != nil:
		return 0, true, r.databaseError(err)
	}
	r.joint.failures = 0
	r.reportCancelled(dropped)
	healthy, ending := r.splitOffEnding(rows)
	var queued []waybill.Message
	if len(healthy) > 0 {
		queued, err = r.sent(ctx, messagesOf(healthy), nil)
	}
	late, lateErr := r.enqueue(ctx, messagesOf(r.cancelExpired(ctx, r.failCrashing(ctx, ending))))
	r.count(append(queued, late...))
	return len(rows) + len(dropped.rows), true, errors.Join(err, lateErr)
}

// splitOffEnding separates the rows that the relay ends itself from those that it enqueues.
func (r *Relay) splitOffEnding(rows []store.Claimed) (healthy, ending []store.Claimed) {
	for _, row := range rows {
		if r.crashes(row) || r.expiry.isTooLate(row) {
			ending = append(ending, row)
		} else {
			healthy = append(healthy, row)
		}
	}
	return healthy, ending
}

// jointFailed delays the next transaction. After the first failure there is no delay,
// because a single message may be at fault.
func (r *Relay) jointFailed(err error) {
	if errors.Is(err, backend.ErrOtherDatabase) {
		r.joint.otherDatabase = true
		r.log.Info("the queue is in another database, so claim and enqueue are separate steps")
		return
	}
	var wait time.Duration
	if r.joint.failures > 0 {
		wait = outageWait(r.joint.failures)
	}
	r.joint.failures++
	r.joint.retryAt = time.Now().Add(wait)
	r.log.Warn("claim and enqueue in one transaction failed, so they are now separate steps",
		"error", err, "again_in", wait.Round(time.Millisecond).String())
}
