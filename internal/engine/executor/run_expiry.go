package executor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/storage/flow"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// expiryOf returns when a delivery that was just taken expires, or zero. The database's clock gives the time that is left.
func expiryOf(receiver *waybill.Receiver, d *waybill.Delivery) time.Time {
	if receiver.ExpiresAfter == 0 {
		return time.Time{}
	}
	return time.Now().Add(d.DueAt.Add(receiver.ExpiresAfter).Sub(d.ClaimedAt))
}

// skipIfLate skips the run if the delivery has expired, or if its lease has ended, as after a freeze. Another worker may
// then already have run the delivery and the later ones of its key.
func (r *result) skipIfLate(ctx context.Context) bool {
	if !r.expires.IsZero() && (r.mayLackRate(ctx) || !time.Now().Before(r.expires)) {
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

func (r *result) expiry() store.Ack {
	return record.Expiry(r.delivery.Claim(), r.receiver.ExpiresAfter)
}

// knownProcesses is a recent reading of the process table.
type knownProcesses struct {
	mu     sync.Mutex
	readAt time.Time
	all    []store.Process
	err    error
}

// mayLackRate reports whether a relay of 0.9.0 may have enqueued the delivery only to have it cancelled: see
// flow.OldMargin. Under overload, running those would ignore the receiver's rate for as long as a deploy takes.
func (r *result) mayLackRate(ctx context.Context) bool {
	d, st, expiresAfter := r.delivery, store.From(ctx), r.receiver.ExpiresAfter
	if d.EnqueuedAt.Sub(d.DueAt) < expiresAfter-flow.OldMargin(expiresAfter) || port.Of(st).Tables() == nil {
		return false
	}
	known := sqldb.Remembered[knownProcesses](port.Of(st).Tables())
	known.mu.Lock()
	defer known.mu.Unlock()
	if time.Since(known.readAt) >= time.Second {
		known.all, known.err = st.Processes(ctx)
		known.readAt = time.Now()
	}
	return known.err != nil || slices.ContainsFunc(known.all, func(p store.Process) bool {
		isOld := p.Kind == "relay" && p.Queue != nil && !p.Queue.Expiry
		return isOld && slices.Contains(p.Lanes, r.receiver.Lane) && d.EnqueuedAt.Sub(p.SeenAt) < heartbeat.Alive
	})
}
