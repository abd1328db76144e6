package batches

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/many"
)

// passOneContext is the remedy if the events of a waybill.OnMany call need different answers.
const passOneContext = "pass d.Context(ctx, nil), where d is one event's delivery from waybill.DeliveriesFrom"

// currentBatches returns the batches that the running delivery counts for, whether they are open or not.
//
// The deliveries of a call must all have the same ones. Using the batches of all of them instead would make each batch
// count the work of the others, and cancelling one would cancel that work too.
func (c call) currentBatches(ctx context.Context) ([]int64, error) {
	running, all, err := c.runningMembers(ctx)
	if err != nil {
		return nil, err
	}
	byEvent := map[int64][]membership{}
	for _, m := range all {
		byEvent[m.event] = append(byEvent[m.event], m)
	}
	receiver := running[0].Receiver
	ids := batchesOf(all, receiver)
	differs := func(d *waybill.Delivery) bool { return !slices.Equal(batchesOf(byEvent[d.Event.ID], receiver), ids) }
	switch {
	case slices.ContainsFunc(running, differs):
		return nil, many.Doubt(ctx, "the events of this call belong to different batches: "+passOneContext)
	case len(ids) > 0:
		return ids, nil
	case len(all) > 0:
		return nil, waybill.Permanent(fmt.Errorf("%w: add %s to the Receivers of batch %d", ErrNoBatch, receiver, all[0].batch))
	}
	return nil, waybill.Permanent(ErrNoBatch)
}

// runningMembers returns the deliveries that ctx stands for, and the memberships of their events.
func (c call) runningMembers(ctx context.Context) (running []*waybill.Delivery, all []membership, err error) {
	if running = many.Several[waybill.Delivery](ctx); running == nil {
		running = []*waybill.Delivery{waybill.DeliveryFrom(ctx)}
	}
	var events []int64
	for _, d := range running {
		if d == nil || d.Event == nil {
			return nil, nil, errors.New("no delivery is running: pass the context of a member's receiver")
		}
		events = append(events, d.Event.ID)
	}
	all, err = c.memberships(ctx, events)
	return running, all, explainDenial(err)
}

// batchesOf returns the batches for which a receiver counts, in ascending order.
func batchesOf(all []membership, receiver string) (ids []int64) {
	for _, m := range all {
		if m.counts(receiver) {
			ids = append(ids, m.batch)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
