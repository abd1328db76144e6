package executor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/storage/flow"
	"github.com/waybill-go/waybill/store"
)

// expiryOf returns when a delivery that was just taken expires, or zero. The database's clock gives the time that is left.
func (e *Executor) expiryOf(receiver *waybill.Receiver, d *waybill.Delivery) time.Time {
	if receiver.ExpiresAfter == 0 {
		return time.Time{}
	}
	takenAt := time.Now()
	if e.mayLackRate(receiver, d) {
		return takenAt
	}
	return takenAt.Add(d.DueAt.Add(receiver.ExpiresAfter).Sub(d.ClaimedAt))
}

// skipIfLate skips the run if the delivery has expired, or if its lease has ended, as after a freeze. Another worker may
// then already have run the delivery and the later ones of its key.
func (r *result) skipIfLate(ctx context.Context) bool {
	if !r.expires.IsZero() && !time.Now().Before(r.expires) {
		r.expired = true
		r.err = errors.New(r.expiry().Error)
		return true
	}
	// The deadline alone is not enough, because the worker extends the lease once ctx has ended.
	late := clock.HasPassed(r.lease.Deadline()) || errors.Is(context.Cause(ctx), waybill.ErrLeaseLost)
	if late {
		r.skip(fmt.Errorf("the lease of %s ended before the run could start: declare a longer one", r.delivery.Lease))
	}
	return late
}

// untilExpiry shortens a wait, because a longer one would only delay the cancel, and hold up an ordered key.
func (r *result) untilExpiry(wait time.Duration) time.Duration {
	if r.expires.IsZero() {
		return wait
	}
	return min(wait, max(0, time.Until(r.expires)))
}

func (r *result) expiry() store.Ack {
	return record.Expiry(r.delivery.Claim(), r.receiver.ExpiresAfter)
}

// mayLackRate reports whether a relay of 0.9.0 may have enqueued the delivery only to have it cancelled: see
// flow.OldMargin. Under overload, running those would ignore the receiver's rate for as long as a deploy takes.
func (e *Executor) mayLackRate(receiver *waybill.Receiver, d *waybill.Delivery) bool {
	if d.EnqueuedAt.Sub(d.DueAt) < receiver.ExpiresAfter-flow.OldMargin(receiver.ExpiresAfter) {
		return false
	}
	return slices.ContainsFunc(e.readPeers(), func(p store.Process) bool {
		isOld := p.Kind == "relay" && p.Queue != nil && !p.Queue.Expiry
		return isOld && slices.Contains(p.Lanes, receiver.Lane) && d.EnqueuedAt.Sub(p.SeenAt) < heartbeat.Alive
	})
}
