package ops

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// EventDetails is an event with all its deliveries, oldest first.
type EventDetails struct {
	ID            int64             `json:"id"`
	UID           string            `json:"uid"`
	Name          string            `json:"name"`
	Version       int               `json:"version"`
	RecordedAt    time.Time         `json:"recorded_at"`
	OccurredAt    time.Time         `json:"occurred_at"`
	CorrelationID string            `json:"correlation_id"`
	Headers       map[string]string `json:"headers,omitempty"`
	Cause         *EventName        `json:"cause,omitempty"` // the event whose receiver fired this one
	Effects       []EventName       `json:"effects"`         // the events that its receivers fired
	Deliveries    []DeliveryDetails `json:"deliveries"`
	PayloadBytes  int               `json:"payload_bytes"`     // 0 if the payload is deleted
	Payload       json.RawMessage   `json:"payload,omitempty"` // only if it was asked for
}

// EventName names an event.
type EventName struct {
	ID   int64  `json:"id"`
	Name string `json:"name"`
}

// Event returns an event with its deliveries. It has the payload only if that is asked for.
func Event(ctx context.Context, st store.Store, id int64, payload bool) (*EventDetails, error) {
	event, err := findEvent(ctx, st, id)
	if err != nil {
		return nil, err
	}
	return eventDetails(ctx, st, event, payload)
}

// FindEvents returns the newest events with a value in their payload. They have their
// payloads only if those are asked for.
func FindEvents(ctx context.Context, st store.Store, search store.Search, payload bool) ([]EventDetails, error) {
	if err := read.CheckPeriod(search.Since, search.Until); err != nil {
		return nil, typed(err)
	}
	events, err := st.FindEvents(ctx, search)
	if err != nil {
		return nil, typed(err)
	}
	found := []EventDetails{}
	for _, event := range events {
		details, err := eventDetails(ctx, st, event, payload)
		if err != nil {
			return nil, err
		}
		found = append(found, *details)
	}
	return found, nil
}

func findEvent(ctx context.Context, st store.Store, id int64) (*waybill.Event, error) {
	events, err := st.Events(ctx, store.EventFilter{IDs: []int64{id}})
	if err != nil {
		return nil, err
	}
	if len(events) == 0 {
		return nil, typed(read.NotFound("event", id))
	}
	return events[0], nil
}

// payloadOf returns a damaged payload as a string, because it would fail a whole answer in JSON.
func payloadOf(event *waybill.Event) json.RawMessage {
	if event.Payload == nil || json.Valid(event.Payload) {
		return event.Payload
	}
	text, _ := json.Marshal(string(event.Payload)) // cannot fail on text
	return text
}

func eventDetails(ctx context.Context, st store.Store, event *waybill.Event, payload bool) (*EventDetails, error) {
	details := &EventDetails{
		ID: event.ID, UID: event.UID, Name: event.Name, Version: event.Version,
		RecordedAt: event.RecordedAt, OccurredAt: event.OccurredAt,
		CorrelationID: event.CorrelationID, Headers: event.Headers, PayloadBytes: len(event.Payload), Effects: []EventName{},
	}
	if payload || event.Name == read.ActionEvent { // the record of an action has nothing confidential
		details.Payload = payloadOf(event)
	}
	if event.CausationID != 0 {
		details.Cause = &EventName{ID: event.CausationID} // without its name if it is deleted
		causes, err := st.Events(ctx, store.EventFilter{IDs: []int64{event.CausationID}, NoPayload: true})
		if err != nil {
			return nil, err
		}
		for _, cause := range causes {
			details.Cause.Name = cause.Name
		}
	}
	effects, err := st.Events(ctx, store.EventFilter{CausationID: event.ID, NoPayload: true, Limit: -1})
	if err != nil {
		return nil, err
	}
	for _, effect := range effects {
		details.Effects = append(details.Effects, EventName{effect.ID, effect.Name})
	}
	deliveries, err := st.Deliveries(ctx, store.Filter{Events: []int64{event.ID}, Limit: -1})
	if err != nil {
		return nil, err
	}
	slices.Reverse(deliveries)
	explained, err := explain(ctx, st, event, deliveries, store.HistoryFilter{Event: event.ID})
	details.Deliveries = []DeliveryDetails{} // not null in JSON
	for _, one := range explained {
		details.Deliveries = append(details.Deliveries, detailsOf(one))
	}
	return details, err
}
