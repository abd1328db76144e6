package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/storage/flow"
)

// expiryOf returns when a delivery that was just taken expires, or zero. The database's clock gives the time that is left.
func expiryOf(receiver *waybill.Receiver, d *waybill.Delivery) time.Time {
	switch {
	case receiver.ExpiresAfter == 0:
		return time.Time{}
	case flow.TooLate(receiver.ExpiresAfter, d.DueAt, d.EnqueuedAt):
		return time.Now()
	}
	return time.Now().Add(d.DueAt.Add(receiver.ExpiresAfter).Sub(d.ClaimedAt))
}

// skipIfLate skips the run if the delivery has expired, or if its lease has ended, as after a freeze. Another worker may
// then already have run the delivery and the later ones of its key.
func (r *result) skipIfLate(ctx context.Context) bool {
	if !r.expires.IsZero() && !time.Now().Before(r.expires) {
		r.expired = true
		r.err = fmt.Errorf("expired: it did not succeed within %s after it became due", r.receiver.ExpiresAfter)
		return true
	}
	// The deadline alone is not enough, because the worker extends the lease once ctx has ended.
	late := clock.HasPassed(r.lease.Deadline()) || errors.Is(context.Cause(ctx), waybill.ErrLeaseLost)
	if late {
		r.skip(fmt.Errorf("the lease of %s ended before the run could start: declare a longer one", r.delivery.Lease))
	}
	return late
}
