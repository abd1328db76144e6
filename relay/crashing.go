package relay

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/store"
)

// crashes reports whether too many runs of the row ended without an outcome. The
// receiver may crash its worker.
func (r *Relay) crashes(row store.Claimed) bool { return row.LostRuns >= r.config.MaxLostRuns }

// failCrashing fails rows whose runs keep ending without an outcome, and returns the
// others. If the database does not answer, these rows wait for their leases.
func (r *Relay) failCrashing(ctx context.Context, rows []store.Claimed) []store.Claimed {
	if !slices.ContainsFunc(rows, r.crashes) {
		return rows
	}
	var crashing []store.Claimed
	var acks []*record.Write
	for _, row := range rows {
		if !r.crashes(row) {
			continue
		}
		ack := &record.Write{Receiver: r.store.Info().Registry.Receiver(row.Receiver), Ack: store.Ack{
			Message: row.Message, Status: waybill.Failed,
			Error: fmt.Sprintf("%d runs ended without an outcome: the receiver may crash its worker", row.LostRuns),
		}}
		if ack.FiresEvent() {
			r.failWithEvent(ctx, row, ack)
		} else {
			crashing = append(crashing, row)
			acks = append(acks, ack)
		}
	}
	record.Send(context.WithoutCancel(ctx), r.store, acks)
	for i, ack := range acks {
		r.failed(crashing[i], ack)
	}
	return slices.DeleteFunc(slices.Clone(rows), r.crashes)
}

// failureEvents are the failures that a relay is recording together with their events.
type failureEvents struct {
	sender  record.Sender
	claims  sync.Map // by their text
	running sync.WaitGroup
}

// failWithEvent works in the background, because a slow event must not stop the lane. Run and Once wait for it.
func (r *Relay) failWithEvent(ctx context.Context, row store.Claimed, ack *record.Write) {
	claim := fmt.Sprint(row.DeliveryID, row.ClaimedAt.UnixMicro())
	if _, busy := r.events.claims.LoadOrStore(claim, true); busy { // a row without a message can look like a lost one
		return
	}
	r.events.running.Go(func() {
		defer r.events.claims.Delete(claim)
		record.Repeat(ctx, func() bool {
			if r.events.sender.Send(ctx, r.store, ack); ack.Done {
				return true
			}
			// Under a new claim, the wait for the event would start again.
			_, err := r.store.Extend(ctx, row.Message, max(r.lease, time.Minute))
			return err != nil // in an outage the row waits for its lease
		})
		r.failed(row, ack)
	})
}

// failed logs and counts the result of an ack.
func (r *Relay) failed(row store.Claimed, ack *record.Write) {
	if ack.Err != nil {
		r.log.Error("could not mark the deliveries that crash workers as failed",
			"delivery_id", row.DeliveryID, "error", ack.Err)
	}
	if ack.Err != nil || ack.Lost {
		return
	}
	r.tally.Add(record.Tally(row.Receiver, ack.Ack))
	if ack.Status == waybill.Cancelled {
		return
	}
	r.log.Error("delivery failed for good", "delivery_id", row.DeliveryID, "receiver", row.Receiver, "error", ack.Error)
	if r.config.Hooks.Failed != nil {
		r.config.Hooks.Failed(r.config.Lane, row)
	}
}
