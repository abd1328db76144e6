package relay

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/store"
)

// claim claims up to room rows: first those whose lease has expired, then due ones.
// Expired rows are looked for once per poll interval. With an error it also returns the
// rows that it has claimed.
func (r *Relay) claim(ctx context.Context, from store.Store, room int) (rows []store.Claimed, err error) {
	request := store.ClaimRequest{
		Relay: r.id, Receivers: r.lane.receivers, Limit: room, Lease: r.lease, Slots: r.slots(),
		Again: r.lane.again.add, MinTimeLeft: r.expiry.minTimeLeft(),
	}
	r.lane.again = nextClaim{}
	r.lane.newLimits = false
	claim := func(request store.ClaimRequest) error {
		claimed, err := from.Claim(ctx, request)
		if err != nil {
			return r.databaseError(err)
		}
		if request.Expired && len(claimed) > 0 {
			r.log.Warn("leases expired without an outcome, deliveries are enqueued again",
				"deliveries", len(claimed), "delivery_id", claimed[0].DeliveryID, "receiver", claimed[0].Receiver)
		}
		rows = append(rows, claimed...)
		return nil
	}
	if r.lane.lookExpired && !time.Now().Before(r.lane.expiredFrom) {
		expired := request
		expired.Expired = true
		if r.window != nil && !r.config.Unordered {
			expired.MaxWait = r.window.Hold()
		}
		if err := claim(expired); err != nil || len(rows) == room {
			return rows, err // after a full batch the next claim looks for expired rows again
		}
		r.lane.lookExpired = false
	}
	request.Limit -= len(rows)
	if extra := r.lane.extra.receivers; extra != nil {
		request.Receivers = slices.DeleteFunc(slices.Clone(request.Receivers), func(key string) bool {
			return !slices.Contains(extra, key)
		})
		r.lane.again.add(0) // for the others
	}
	err = claim(request)
	r.lane.extra = r.lane.extra.after(rows)
	r.expiry.follow(rows)
	r.expiry.noteStale(rows, room)
	return rows, err
}

// nextClaim is when order and limits let the relay claim more rows.
type nextClaim struct {
	now bool
	at  time.Time // zero if the store has named no time
}

func (n *nextClaim) add(after time.Duration) {
	n.at = clock.EarliestSet(n.at, time.Now().Add(after))
	n.now = n.now || after <= 0
}

func (n nextClaim) due() bool { return !n.at.IsZero() && !time.Now().Before(n.at) }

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
			crashing, acks = append(crashing, row), append(acks, ack)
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
