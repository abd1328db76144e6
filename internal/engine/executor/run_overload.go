package executor

import (
	"context"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/engine/record"
)

// While the program holds all connections of a pool that it shares with the store, the spare connection still starts
// runs. Those that need the pool time out through no fault of their own. The worker can't see which receivers use the
// pool, and the others must keep the attempts that they have declared. So a pool that is merely busy changes nothing.

const (
	// longestOverload limits the excuses in a row, because the receiver's own slow queries can be what fills the pool.
	longestOverload = 15 * time.Minute
	// stuckAfter is how long a full pool may go without handing out a connection and still count as busy.
	stuckAfter = 10 * time.Second
)

// poolIsStuck watches a pool for up to a second if it has only just become full, because nothing is known about it yet.
func (e *Executor) poolIsStuck(d *waybill.Delivery) bool {
	for {
		fullSince := e.driver.PoolFullSince()
		if fullSince.IsZero() {
			return false
		}
		if last := e.driver.PoolActivity().HandedOutAt; last.After(fullSince) {
			return time.Since(last) >= stuckAfter
		}
		if time.Since(fullSince) >= min(time.Second, d.Lease/100) || !clock.Sleep(e.stopping, 20*time.Millisecond) {
			return true
		}
	}
}

// excuseTimeout excuses a run that has timed out, if a wait for the pool has timed out since the run began.
func (e *Executor) excuseTimeout(r *result, began time.Time) {
	f := r.failure
	if !f.timedOut || f.Deferred || r.delivery.MaxAttempts == 1 {
		return
	}
	if !e.driver.PoolFullSince().IsZero() {
		// An Outbox doesn't wait for its handler after a timeout, so the pool may not have counted that wait yet.
		time.Sleep(50 * time.Millisecond)
	}
	if e.driver.PoolActivity().TimedOutAt.After(began) {
		f.Text = "the connection pool was full: " + f.Text
		r.deferOverload(f)
	}
}

// deferOnlyAttempt keeps a delivery from starting while the pool is stuck, if it may start only once. An OnTx receiver
// waits for its connection anyway.
func (e *Executor) deferOnlyAttempt(ctx context.Context, r *result) bool {
	if r.delivery.MaxAttempts > 1 || r.receiver.RunTx != nil || e.config.hasTasks(r.receiver.Lane) || !e.poolIsStuck(r.delivery) {
		return false
	}
	if r.skipIfLate(ctx) {
		return true
	}
	f := &failure{Failure: record.Failure{Text: "the connection pool was full, so the only attempt has not started"}}
	if r.deferOverload(f) {
		r.failure = f
	}
	return r.failure != nil
}

// deferOverload excuses f, with a wait that grows. It returns false if the overload has lasted too long.
func (r *result) deferOverload(f *failure) bool {
	var lasted time.Duration
	if d := r.delivery; !d.DeferredAt.IsZero() {
		lasted = d.ClaimedAt.Sub(d.DeferredAt)
	}
	if lasted >= min(longestOverload, r.receiver.GiveUpAfter) {
		return false
	}
	f.excuse()
	f.Wait = max(f.Wait, lasted/4)
	return true
}
