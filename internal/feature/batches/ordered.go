package batches

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
)

// To keep a receiver's order, Fire needs that receiver's declaration. So a relay leaves a batch to other relays if it
// doesn't declare an ordered receiver of the completion event, unless that receiver has been removed.

// orderPatience is how long a batch waits for a relay with the right declarations. After that any relay ends it, so that
// the other receivers get the event, and the status reports the delivery that nobody runs.
const orderPatience = 15 * time.Minute

// withoutForeign removes the due batches that this relay should leave to another.
func (e *Ender) withoutForeign(ctx context.Context, t tables, due []Batch) (own []Batch, err error) {
	reg := e.store.Info().Registry
	var foreign []Batch
	for _, b := range due {
		if len(slices.DeleteFunc(undeclared(reg, b.Ordered), owners.Of(e.store.Tables()).Records().IsRemoved)) == 0 {
			own = append(own, b)
		} else if !time.Now().Before(e.foreignAt) {
			foreign = append(foreign, b)
		}
	}
	if len(foreign) == 0 {
		return own, nil
	}
	e.foreignAt = time.Now().Add(retryIn)
	now, err := e.store.Now(ctx)
	if err := cmp.Or(err, t.readProgress(ctx, foreign)); err != nil {
		return own, err
	}
	for _, b := range foreign {
		if now.Sub(b.DueSince()) >= orderPatience {
			own = append(own, b)
		}
	}
	return own, nil
}

// leaveToPlanners replaces the deliveries of receivers by placeholders, as Fire does for those that its program lacks. That
// keeps their order, and if a later Rename gives them to a receiver that has already got the event, it doesn't run again.
func leaveToPlanners(plan *waybill.Plan, receivers []string) {
	if stored.IsPerService(plan.Event.Name) { // nobody plans those
		return
	}
	for _, name := range receivers {
		plan.Deliveries = slices.DeleteFunc(plan.Deliveries, func(d waybill.PlannedDelivery) bool { return d.Receiver == name })
		plan.Deliveries = append(plan.Deliveries, waybill.PlannedDelivery{Receiver: stored.PlaceholderReceiver(name)})
	}
}
