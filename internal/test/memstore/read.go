package memstore

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func (s *Store) Deliveries(ctx context.Context, filter store.Filter) ([]store.Delivery, error) {
	return do(ctx, s, "Deliveries", filter, func(t *statement) ([]store.Delivery, error) { return t.find(filter), nil })
}

// find returns matching deliveries, newest first.
func (t *statement) find(filter store.Filter) (found []store.Delivery) {
	add := func(row Row, status waybill.Status, answer string, settledAt time.Time) {
		event, _ := t.events.get(row.EventID)
		delivery := store.Delivery{
			ID: row.ID, EventID: row.EventID, Event: event.Name, Receiver: row.Receiver, Target: row.Target, Status: status,
			Attempts: row.Attempts, MaxAttempts: row.MaxAttempts, LostRuns: row.Starts - row.Attempts, DueAt: row.DueAt, ClaimedBy: row.ClaimedBy,
			TakenAt: row.TakenAt, SettledAt: settledAt, Answer: answer, LastError: row.LastError,
		}
		switch status {
		case waybill.Pending:
			delivery.AvailableAt, delivery.TakenAt = row.AvailableAt, time.Time{}
		case waybill.Queued, waybill.Running:
			delivery.LeaseEndsAt = row.LeaseExpiresAt
		}
		if status == waybill.Running {
			delivery.LostRuns--
		}
		if matches(filter, delivery) {
			found = append(found, delivery)
		}
	}
	for _, row := range t.deliveries.all() {
		add(row, statusOf(row), "", time.Time{})
	}
	for id := range t.history.all() {
		if last, ok := t.settled(id); ok {
			add(last.Row, waybill.Status(last.outcome), last.answer, last.endedAt)
		}
	}
	slices.SortFunc(found, func(a, b store.Delivery) int { return cmp.Compare(b.ID, a.ID) })
	return first(filter.Limit, found)
}

func matches(filter store.Filter, d store.Delivery) bool {
	return anyOf(filter.IDs, d.ID) && anyOf(filter.Events, d.EventID) && (filter.Event == "" || filter.Event == d.Event) &&
		(filter.Receiver == "" || filter.Receiver == d.Receiver) && (filter.Target == "" || filter.Target == d.Target) &&
		(filter.Status == "" || filter.Status == d.Status) && strings.Contains(d.LastError, filter.Error) &&
		!d.DueAt.Before(filter.Since) && (filter.Before == 0 || d.ID < filter.Before)
}

// anyOf reports whether the list has the value. A nil list has all.
func anyOf[T comparable](list []T, value T) bool { return list == nil || slices.Contains(list, value) }

// limitOf returns the limit of a request: 0 is the default, and less is none.
func limitOf(limit int) int { return cmp.Or(limit, 100) }

func first[T any](limit int, found []T) []T {
	if limit = limitOf(limit); limit >= 0 && len(found) > limit {
		return found[:limit]
	}
	return found
}

func (s *Store) History(ctx context.Context, filter store.HistoryFilter) ([]store.Attempt, error) {
	return do(ctx, s, "History", filter, func(t *statement) (found []store.Attempt, err error) {
		var ended []attempt
		for id, attempts := range t.history.all() {
			if (filter.Delivery == 0 || filter.Delivery == id) && (filter.Event == 0 || filter.Event == attempts[0].EventID) &&
				anyOf(filter.Receivers, attempts[0].Receiver) {
				ended = append(ended, attempts...)
			}
		}
		slices.SortFunc(ended, func(a, b attempt) int { return cmp.Compare(b.id, a.id) })
		for _, a := range first(filter.Limit, ended) {
			found = append(found, store.Attempt{
				DeliveryID: a.ID, EventID: a.EventID, Receiver: a.Receiver, Target: a.Target, Outcome: a.outcome, Attempts: a.Attempts,
				DueAt: a.DueAt, EnqueuedAt: a.EnqueuedAt, TakenAt: a.TakenAt, EndedAt: a.endedAt,
				Worker: a.ClaimedBy, Answer: a.answer, Error: a.LastError,
			})
		}
		return found, nil
	})
}

func (s *Store) Counts(ctx context.Context) ([]store.Count, error) {
	return do(ctx, s, "Counts", nil, func(t *statement) ([]store.Count, error) {
		counts := map[[2]string]*store.Count{}
		count := func(row Row, status waybill.Status, since time.Time) *store.Count {
			key := [2]string{row.Receiver, string(status)}
			if counts[key] == nil {
				counts[key] = &store.Count{Receiver: row.Receiver, Status: status}
			}
			counts[key].Rows++
			counts[key].Oldest = earliest(counts[key].Oldest, since)
			return counts[key]
		}
		newest := map[string]time.Time{} // next attempts of the receivers, for the last error
		for _, row := range t.deliveries.all() {
			status, since := statusOf(row), row.AvailableAt
			switch {
			case status == waybill.Running:
				since = row.TakenAt
			case status == waybill.Pending && since.After(t.now):
				since = time.Time{}
			}
			found := count(row, status, since)
			if !row.DueAt.After(t.now) {
				found.OwedSince = earliest(found.OwedSince, row.DueAt)
			}
			if status == waybill.Pending && row.AvailableAt.After(t.now) {
				found.Later++
			}
			if status == waybill.Pending && row.LastError != "" {
				found.Retrying++
				if !row.AvailableAt.Before(newest[row.Receiver]) {
					newest[row.Receiver], found.LastError = row.AvailableAt, row.LastError
				}
			}
		}
		for id := range t.history.all() {
			if last, ok := t.settled(id); ok && last.outcome == string(waybill.Failed) {
				found := count(last.Row, waybill.Failed, last.endedAt)
				if !last.endedAt.Before(found.Newest) {
					found.Newest, found.LastError = last.endedAt, last.LastError
				}
			}
		}
		var sorted []store.Count
		for _, count := range counts {
			sorted = append(sorted, *count)
		}
		slices.SortFunc(sorted, func(a, b store.Count) int {
			return cmp.Or(cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Status, b.Status))
		})
		return sorted, nil
	})
}

// earliest returns the earlier time. The zero time is none.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func (s *Store) Events(ctx context.Context, filter store.EventFilter) ([]*waybill.Event, error) {
	return do(ctx, s, "Events", filter, func(t *statement) (events []*waybill.Event, err error) {
		for _, found := range t.findEvents(filter) {
			event := *found.Event
			if filter.NoPayload {
				event.Payload = nil
			}
			events = append(events, &event)
		}
		return events, nil
	})
}

func (t *statement) findEvents(filter store.EventFilter) (found []event) {
	for _, e := range t.events.all() {
		if anyOf(filter.IDs, e.ID) && (filter.Name == "" || filter.Name == e.Name) && e.ID > filter.After && (filter.Before == 0 || e.ID < filter.Before) &&
			(filter.CorrelationID == "" || filter.CorrelationID == e.CorrelationID) &&
			(filter.CausationID == 0 || filter.CausationID == e.CausationID) && !e.RecordedAt.Before(filter.Since) {
			found = append(found, e)
		}
	}
	slices.SortFunc(found, func(a, b event) int { return cmp.Compare(a.ID, b.ID) })
	return first(filter.Limit, found)
}

func (s *Store) Heartbeat(ctx context.Context, process store.Process) error {
	_, err := do(ctx, s, "Heartbeat", process, func(t *statement) (any, error) {
		before, known := t.processes.get(process.ID)
		process.StartedAt, process.SeenAt = t.now, t.now
		if known {
			process.StartedAt = before.StartedAt
		}
		if t.processes.put(process.ID, process); process.Stopped {
			t.processes.delete(process.ID)
		}
		return nil, nil
	})
	return err
}

func (s *Store) Processes(ctx context.Context) ([]store.Process, error) {
	return do(ctx, s, "Processes", nil, func(t *statement) (found []store.Process, err error) {
		for _, process := range t.processes.all() {
			if t.now.Sub(process.SeenAt) < 24*time.Hour {
				found = append(found, process)
			}
		}
		slices.SortFunc(found, func(a, b store.Process) int { return cmp.Compare(a.ID, b.ID) })
		return found, nil
	})
}
