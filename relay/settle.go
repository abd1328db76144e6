package relay

import (
	"context"
	"fmt"
	"slices"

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
	var crashing []store.Claimed
	var acks []*record.Write
	for _, row := range rows {
		if r.crashes(row) {
			crashing = append(crashing, row)
			acks = append(acks, &record.Write{Ack: store.Ack{
				Message: row.Message, Status: waybill.Failed,
				Error: fmt.Sprintf("%d runs ended without an outcome: the receiver may crash its worker", row.LostRuns),
			}})
		}
	}
	if len(acks) == 0 {
		return rows
	}
	record.Send(context.WithoutCancel(ctx), r.store, acks)
	for i, ack := range acks {
		row := crashing[i]
		if ack.Err != nil {
			r.log.Error("failing deliveries that crash workers did not succeed",
				"delivery_id", row.DeliveryID, "error", ack.Err)
		}
		if ack.Err != nil || ack.Lost {
			continue
		}
		r.log.Error("delivery failed for good",
			"delivery_id", row.DeliveryID, "receiver", row.Receiver, "error", ack.Error)
		r.tally.Add(record.Tally(row.Receiver, ack.Ack))
		if r.config.Hooks.Failed != nil {
			r.config.Hooks.Failed(r.config.Lane, row)
		}
	}
	return slices.DeleteFunc(slices.Clone(rows), r.crashes)
}
