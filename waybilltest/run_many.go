package waybilltest

import (
	"context"
	"slices"
	"strconv"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/many"
)

// RunMany is [Run] for one call of a waybill.OnMany receiver. It returns an error for each event, which is nil if the
// event has succeeded. An error of the whole call is returned for all of them, and with Flow.Ordered, the first failure
// is also returned for the events behind it.
func RunMany[T any](t testing.TB, reg *waybill.Registry, key string, events ...T) []error {
	t.Helper()
	if err := reg.Err(); err != nil {
		t.Fatalf("run %s: %v", key, err)
	}
	receiver := reg.Receiver(key)
	switch {
	case receiver == nil || receiver.MaxEvents == 0:
		t.Fatalf("run %s: no OnMany receiver has this key", key)
	case len(events) == 0 || len(events) > receiver.MaxEvents:
		t.Fatalf("run %s: got %d events: pass between 1 and %d", key, len(events), receiver.MaxEvents)
	}
	var all []*waybill.Delivery
	for i, event := range events {
		d := deliveryOf(t, reg, receiver, event)
		d.ID, d.Event.ID, d.Event.UID = int64(i+1), int64(i+1), strconv.Itoa(i+1)
		if all = append(all, d); d.Target != all[0].Target {
			t.Fatalf("run %s: the events have the keys %q and %q: pass those of one key", key, all[0].Target, d.Target)
		}
	}
	ctx, cancel := context.WithTimeoutCause(t.Context(), receiver.Timeout, waybill.ErrTimeout)
	defer cancel()
	err := receiver.Run(many.With(all[0].Context(ctx, newLogger(t)), all), all[0])
	errs := slices.Repeat([]error{err}, len(all))
	if failed, ok := err.(*many.Failures); ok {
		for i := range errs {
			if errs[i] = failed.ByIndex[i]; receiver.Flow.Ordered && i > 0 && errs[i-1] != nil {
				errs[i] = errs[i-1]
			}
		}
	}
	return errs
}
