package memstore

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

func (s *Store) Ack(ctx context.Context, acks []store.Ack) ([]store.AckResult, error) {
	return do(ctx, s, "Ack", acks, func(t *statement) ([]store.AckResult, error) {
		results := make([]store.AckResult, len(acks))
		for i, ack := range acks {
			if t.tx != nil { // an answer of busy would undo the run
				if err := t.wait(ack.DeliveryID); err != nil {
					return nil, err
				}
			}
			results[i] = t.ack(ack)
		}
		return results, nil
	})
}

func (t *statement) ack(ack store.Ack) store.AckResult {
	row, held := t.held("Ack", ack.Message)
	switch {
	case !held && t.tx == nil && t.guards("Ack looks into the history") && t.ended(ack.Message):
		return store.Recorded // by an earlier try; in a transaction, the run would be committed twice
	case !held:
		return store.Lost
	case !t.lock(row.ID):
		return store.Busy
	}
	ran := !row.TakenAt.IsZero()
	switch {
	case ran && !ack.IsAttempt():
		row.Starts--
	case ran:
		row.Attempts++
	}
	row.LastError, row.LeaseExpiresAt = stored.CleanText(ack.Error), time.Time{}
	answer := stored.CleanText(ack.Answer)
	if ack.Status != waybill.Pending {
		t.settle(row, ack.Outcome(), answer)
		return store.Recorded
	}
	if !ack.Deferred {
		row.DeferredAt = time.Time{}
	} else if row.DeferredAt.IsZero() {
		row.DeferredAt = t.now
	}
	t.record(row, ack.Outcome(), answer)
	row.Status, row.AvailableAt = pending, t.now.Add(ack.Wait)
	t.deliveries.put(row.ID, row)
	return store.Recorded
}

// ended reports whether the history has a run under that claim.
func (t *statement) ended(message waybill.Message) bool {
	attempts, _ := t.history.get(message.DeliveryID)
	return slices.ContainsFunc(attempts, func(a attempt) bool { return messageOf(a.Row).Equal(message) })
}

// settle moves a delivery to the history.
func (t *statement) settle(row Row, outcome, answer string) {
	t.record(row, outcome, answer)
	t.deliveries.delete(row.ID)
}

// record writes an ended attempt.
func (t *statement) record(row Row, outcome, answer string) {
	attempts, _ := t.history.get(row.ID)
	ended := attempt{Row: row, id: t.nextID(), outcome: outcome, answer: answer, endedAt: t.now}
	t.history.put(row.ID, append(slices.Clip(attempts), ended))
}
