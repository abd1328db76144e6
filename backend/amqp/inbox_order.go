package amqp

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
)

// readReceivers finds out whether another program has added or removed an ordered receiver, unless it has tried within
// that time. An Inbox has to do that itself, because its process may not have a relay.
func (r *inboxRun) readReceivers(ctx context.Context, age time.Duration) error {
	if time.Since(r.receiversAt) < age {
		return nil
	}
	current, err := r.receivers.Refreshed(ctx, r.store.Tables())
	r.receivers, r.receiversAt = cmp.Or(current, r.receivers), time.Now()
	return err
}

// isOrdered reports whether an ordered receiver gets the service's events with that name, or any of them if it is empty.
// The receiver can be in another program.
func (r *inboxRun) isOrdered(event string) bool {
	isDeclared := slices.ContainsFunc(r.store.Info().Registry.Receivers(""), func(own *waybill.Receiver) bool {
		return own.Flow != nil && own.Flow.Ordered && (event == "" || own.Accepts(&waybill.Event{Name: event}) == nil)
	})
	return isDeclared || r.receivers.HasOrdered(event, r.service())
}

// keepsOrder reports whether an ordered receiver may get a message's event.
func (r *inboxRun) keepsOrder(ctx context.Context, m *inboxMessage) bool {
	return r.isOrdered(r.nameOf(ctx, m))
}

// mustResubscribe reports whether the service has got its first ordered receiver, or lost its last one. If the database is
// down, it goes by what it knows, because the next write or probe deals with that.
func (r *inboxReader) mustResubscribe(ctx context.Context, age time.Duration) bool {
	_ = r.readReceivers(ctx, age)
	isOrdered := r.isOrdered("")
	if r.isAlone != isOrdered && r.mustStay(ctx) {
		r.isAlone = isOrdered
	}
	return r.isAlone != isOrdered
}
