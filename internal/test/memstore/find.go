package memstore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// searched is how many of the newest events or failed attempts a search looks at.
const searched = 100_000

func (s *Store) Matching(ctx context.Context, filter store.Filter) (int, error) {
	filter.Limit = -1
	return do(ctx, s, "Matching", filter, func(t *statement) (int, error) { return len(t.find(filter)), nil })
}

func (s *Store) Errors(ctx context.Context, since time.Time) ([]store.ErrorCount, error) {
	return do(ctx, s, "Errors", since, func(t *statement) ([]store.ErrorCount, error) {
		type key struct{ receiver, error string }
		counts := map[key]store.ErrorCount{}
		for _, a := range t.failedAttempts(since) { // the newest first
			key := key{a.Receiver, a.LastError}
			count, ok := counts[key]
			if !ok {
				count = store.ErrorCount{Receiver: a.Receiver, Error: a.LastError, Last: a.endedAt, Delivery: a.ID}
			}
			count.Attempts++
			count.First = a.endedAt
			if a.outcome == string(waybill.Failed) {
				count.Failed++
			}
			counts[key] = count
		}
		return slices.SortedFunc(maps.Values(counts), func(a, b store.ErrorCount) int {
			return cmp.Or(cmp.Compare(b.Attempts, a.Attempts), cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Error, b.Error))
		}), nil
	})
}

func (t *statement) failedAttempts(since time.Time) (failed []attempt) {
	for _, attempts := range t.history.all() {
		for _, a := range attempts {
			if (a.outcome == "retry" || a.outcome == string(waybill.Failed)) && !a.endedAt.Before(since) {
				failed = append(failed, a)
			}
		}
	}
	slices.SortFunc(failed, func(a, b attempt) int { return cmp.Compare(b.id, a.id) })
	return first(searched, failed)
}

func (s *Store) Routes(ctx context.Context, since time.Time, limit int) ([]store.Route, error) {
	return do(ctx, s, "Routes", since, func(t *statement) (routes []store.Route, err error) {
		receivers := map[int64][]string{}
		for _, row := range t.deliveries.all() {
			receivers[row.EventID] = append(receivers[row.EventID], row.Receiver)
		}
		for _, attempts := range t.history.all() {
			receivers[attempts[0].EventID] = append(receivers[attempts[0].EventID], attempts[0].Receiver)
		}
		events := t.findEvents(store.EventFilter{Limit: -1})
		deliveries := 0
		for _, event := range slices.Backward(events[max(0, len(events)-limit):]) {
			if deliveries += len(receivers[event.ID]); deliveries > 10*limit {
				break
			}
			if event.RecordedAt.Before(since) || event.suppressed || event.Payload == nil {
				continue
			}
			own := append([]string{}, receivers[event.ID]...)
			slices.Sort(own)
			routes = append(routes, store.Route{EventID: event.ID, Event: event.Name, RecordedAt: event.RecordedAt, Receivers: slices.Compact(own)})
		}
		return routes, nil
	})
}

func (s *Store) FindEvents(ctx context.Context, search store.Search) ([]*waybill.Event, error) {
	return do(ctx, s, "FindEvents", search, func(t *statement) (found []*waybill.Event, err error) {
		events := t.findEvents(store.EventFilter{Since: search.Since, Limit: -1})
		slices.Reverse(events)
		if search.Since.IsZero() {
			events = first(cmp.Or(search.Events, searched), events)
		}
		for _, event := range events {
			headers, _ := json.Marshal(event.Headers)
			if search.Headers != "" && bytes.Contains(headers, []byte(search.Headers)) || search.Headers == "" && hasValue(event.Payload, search.Path, search.Value) {
				copied := *event.Event
				found = append(found, &copied)
			}
		}
		return first(search.Limit, found), nil
	})
}

// hasValue reports whether a payload has the value at the path of keys.
func hasValue(payload json.RawMessage, path []string, value string) bool {
	for _, key := range path {
		var object map[string]json.RawMessage
		if json.Unmarshal(payload, &object) != nil {
			return false
		}
		payload = object[key]
	}
	payload = bytes.TrimSpace(payload)
	if !bytes.HasPrefix(payload, []byte(`"`)) {
		return len(payload) > 0 && string(payload) != "null" && string(payload) == value
	}
	var text string
	return json.Unmarshal(payload, &text) == nil && text == value
}
