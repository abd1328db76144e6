package waybilltest

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

// Run calls one receiver with an event and returns its error, without a database. For an OnEach receiver, pass a target
// too. If the receiver has a Flow.Key, the event's key is used as the target.
//
// The event can be anything that Fire accepts, and is encoded and decoded as it would be in production. If the receiver
// needs a store or a transaction, use [Deliver] instead.
func Run(t testing.TB, reg *waybill.Registry, key string, event any, target ...string) error {
	t.Helper()
	if err := reg.Err(); err != nil {
		t.Fatalf("run %s: %v", key, err)
	}
	receiver := reg.Receiver(key)
	keyed := receiver != nil && receiver.Flow != nil && receiver.Flow.Key != nil
	wantTargets := 0
	if receiver != nil && receiver.Targets != nil && !keyed {
		wantTargets = 1
	}
	switch {
	case receiver == nil:
		t.Fatalf("run %s: no receiver has this key", key)
	case receiver.RunTx != nil:
		t.Fatalf("run %s: the receiver needs a transaction: fire the event and call Deliver", key)
	case len(target) != wantTargets:
		t.Fatalf("run %s: got %d targets: pass one if the receiver is declared with targets, else none",
			key, len(target))
	}
	d := deliveryOf(t, reg, receiver, event)
	if len(target) > 0 {
		d.Target = target[0]
	}
	ctx, cancel := context.WithTimeoutCause(t.Context(), receiver.Timeout, waybill.ErrTimeout)
	defer cancel()
	return receiver.Run(d.Context(ctx, newLogger(t)), d)
}

// deliveryOf encodes an event and finds its key, as Fire would.
func deliveryOf(t testing.TB, reg *waybill.Registry, receiver *waybill.Receiver, event any) *waybill.Delivery {
	t.Helper()
	plan, err := reg.Plan(waybill.Suppress(t.Context(), "a test runs one receiver"), event)
	if err == nil {
		err = receiver.Accepts(plan.Event)
	}
	targets := []waybill.Target{{}}
	if err == nil && receiver.Flow != nil && receiver.Flow.Key != nil {
		targets, err = receiver.Targets(t.Context(), plan.Event)
	}
	if err != nil {
		t.Fatalf("run %s: %v", receiver.Key, err)
	}
	d := newDelivery(receiver, plan.Event)
	d.Target = targets[0].Name
	return d
}

// newDelivery returns the first attempt of a delivery, as a receiver gets it.
func newDelivery(receiver *waybill.Receiver, event *waybill.Event) *waybill.Delivery {
	now := time.Now().UTC().Truncate(time.Microsecond)
	event.ID, event.RecordedAt = 1, now
	event.CorrelationID = cmp.Or(event.CorrelationID, "1")
	if event.OccurredAt.IsZero() {
		event.OccurredAt = now
	}
	return &waybill.Delivery{
		ID: 1, Event: event, Receiver: receiver.Key, Attempt: 1, MaxAttempts: receiver.MaxAttempts,
		DueAt: now, EnqueuedAt: now, ClaimedBy: "waybilltest", ClaimedAt: now, Lease: receiver.Lease,
	}
}
