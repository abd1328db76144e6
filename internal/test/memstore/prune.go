package memstore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// tallyKept is how long the figures of a minute are kept.
const tallyKept = 7 * 24 * time.Hour

func (s *Store) Prune(ctx context.Context, request store.PruneRequest) (store.Pruned, error) {
	if err := request.Check(); err != nil {
		return store.Pruned{}, err
	}
	return do(ctx, s, "Prune", request, func(t *statement) (pruned store.Pruned, err error) {
		t.pruneTallies()
		limit := cmp.Or(request.Limit, 1000)
		events := t.oldEvents(request)
		if len(events) >= limit {
			events = events[:limit]
			pruned.Next = events[limit-1].ID
		}
		owed := t.owedEvents()
		for _, event := range events {
			if !owed[event.ID] && t.lock(eventKey(event.ID)) {
				t.prune(event, request.Keep, &pruned)
			}
		}
		return pruned, nil
	})
}

// oldEvents returns the events that a prune looks at, in the order of their ids.
func (t *statement) oldEvents(request store.PruneRequest) (old []event) {
	for _, e := range t.events.all() {
		age := t.now.Sub(e.RecordedAt)
		if e.ID > request.After && (age > request.Keep || e.hasPayloadToPrune() && age > e.keep) {
			old = append(old, e)
		}
	}
	slices.SortFunc(old, func(a, b event) int { return cmp.Compare(a.ID, b.ID) })
	return old
}

func (e event) hasPayloadToPrune() bool { return e.keep > 0 && e.Payload != nil }

func (t *statement) owedEvents() map[int64]bool {
	owed := map[int64]bool{}
	for _, row := range t.deliveries.all() {
		owed[row.EventID] = true
	}
	return owed
}

// prune deletes an old event that is not owed, or only its payload.
func (t *statement) prune(e event, keep time.Duration, pruned *store.Pruned) {
	settledAt, failed := e.RecordedAt, false
	var deliveries []int64
	for id, attempts := range t.history.all() {
		if attempts[0].EventID != e.ID {
			continue
		}
		deliveries = append(deliveries, id)
		last, _ := t.settled(id)
		settledAt = latest(settledAt, last.endedAt)
		failed = failed || last.outcome == string(waybill.Failed)
	}
	age := t.now.Sub(settledAt)
	switch {
	case age > max(keep, e.keep):
		for _, id := range deliveries {
			attempts, _ := t.history.get(id)
			pruned.Attempts += int64(len(attempts))
			t.history.delete(id)
		}
		if e.dedupeKey != "" {
			t.dedupe.delete(e.dedupeKey)
		}
		t.events.delete(e.ID)
		pruned.Events++
	case e.hasPayloadToPrune() && age > e.keep && !failed:
		without := *e.Event
		without.Payload = nil
		e.Event = &without
		t.events.put(e.ID, e)
		pruned.Payloads++
	}
}

// pruneTallies deletes the figures of old minutes, except each receiver's newest success.
func (t *statement) pruneTallies() {
	successes := t.lastSuccesses()
	for key := range t.tallies.all() {
		if t.now.Sub(key.minute) > tallyKept && successes[key.receiver] != key.minute {
			t.tallies.delete(key)
		}
	}
}
