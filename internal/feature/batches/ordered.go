package batches

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/relayed"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/store"
)

// To keep a receiver's order, Fire needs that receiver's declaration. So a relay leaves a batch to other relays if it
// doesn't declare an ordered receiver of the completion event. But a deploy can rename or remove the receiver while the
// batch is open, and then no relay would ever end it. This file has the two ways out.

const (
	// orderPatience is how long a batch waits for a relay with the right declarations. After that any relay ends it, so
	// that the other receivers get the event, and the status reports the delivery that nobody runs.
	orderPatience = 15 * time.Minute
	// aliveWithin is how recent a heartbeat has to be for its process to count as running.
	aliveWithin = time.Minute
)

// successors returns the ordered receivers that this program has for the completion event, and that the batch doesn't know.
func successors(reg *waybill.Registry, b Batch) (keys []string) {
	for _, r := range reg.Receivers("") {
		isOrdered := flow.Declared(r).Ordered && !r.Subscribe
		if isOrdered && r.Accepts(&waybill.Event{Name: b.Event}) == nil && !slices.Contains(b.Ordered, r.Key) {
			keys = append(keys, r.Key)
		}
	}
	return keys
}

// withoutForeign removes the due batches that this relay should leave to another. It notes in e.renamed which of the
// remaining ones have a receiver that no process declares any more, while this program has a successor.
func (e *Ender) withoutForeign(ctx context.Context, t tables, due []Batch) (own []Batch, err error) {
	reg := e.store.Info().Registry
	clear(e.renamed)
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
	if err != nil {
		return own, err
	}
	processes, err := e.store.Processes(ctx)
	if err := cmp.Or(err, t.readProgress(ctx, foreign)); err != nil {
		return own, err
	}
	isRunning := func(key string) bool {
		return slices.ContainsFunc(processes, func(p store.Process) bool {
			return now.Sub(p.SeenAt) < aliveWithin && slices.Contains(p.Receivers, key)
		})
	}
	for _, b := range foreign {
		e.renamed[b.ID] = len(successors(reg, b)) > 0 && !slices.ContainsFunc(undeclared(reg, b.Ordered), isRunning)
		if e.renamed[b.ID] || now.Sub(b.DueSince()) >= orderPatience {
			own = append(own, b)
		}
	}
	return own, nil
}

// replaceRenamed gives the completion event to the successors instead of the ordered receivers that are gone, as Fire
// would in this release.
func replaceRenamed(ctx context.Context, reg *waybill.Registry, b Batch, plan *waybill.Plan) error {
	ctx = relayed.With(ctx, relayed.Firing{Deadline: time.Now().Add(relayed.WriteLockFor)})
	fresh, err := reg.Plan(ctx, waybill.Envelope{Event: *plan.Event, DueAt: plan.DueAt})
	if err != nil {
		return err
	}
	added := successors(reg, b)
	replaced := append(undeclared(reg, b.Ordered), added...)
	plan.Deliveries = slices.Concat(
		slices.DeleteFunc(plan.Deliveries, func(d waybill.PlannedDelivery) bool { return slices.Contains(replaced, d.Receiver) }),
		slices.DeleteFunc(fresh.Deliveries, func(d waybill.PlannedDelivery) bool { return !slices.Contains(added, d.Receiver) }))
	return nil
}
