package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// DeliveryDetails is a delivery with all that happened to it.
type DeliveryDetails struct {
	store.Delivery
	RecordedAt time.Time       `json:"event_recorded_at"`
	Text       string          `json:"text"`            // one sentence, for a ticket
	Fix        string          `json:"fix,omitempty"`   // the command that helps
	Pause      *store.Pause    `json:"pause,omitempty"` // of its receiver or lane
	History    []store.Attempt `json:"history"`         // ended attempts, oldest first
	// Only Delivery returns these two, and the payload only if it was asked for.
	Done    []Done          `json:"done,omitempty"` // by operators, oldest first
	Payload json.RawMessage `json:"payload,omitempty"`
	// BlockedBy is the failed delivery that blocks its ordered key. It can be this one.
	BlockedBy int64 `json:"blocked_by,omitempty"`
	// ReplacedBy is the delivery of a newer event for which this one was cancelled: see waybill.Flow.Latest.
	ReplacedBy int64 `json:"replaced_by,omitempty"`
	// KeyPause is set while the key of a pending or failed delivery is paused.
	KeyPause *KeyPause `json:"key_pause,omitempty"`

	wait flow.Wait
}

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

// List returns a page of deliveries, newest first. next is Filter.Before for the next page,
// or 0 if this is the last one.
func List(ctx context.Context, st store.Store, filter store.Filter) (page []store.Delivery, next int64, err error) {
	if filter.Event != "" && filter.Since.IsZero() { // a search for a misspelled name takes seconds
		if err := checkEventName(ctx, st, filter.Event); err != nil {
			return nil, 0, err
		}
	}
	limit := cmp.Or(filter.Limit, 100)
	filter.Limit = limit + 1
	page, err = st.Deliveries(ctx, filter)
	if err != nil {
		return nil, 0, err
	}
	if len(page) == 0 {
		return []store.Delivery{}, 0, checkNames(ctx, st, filter) // not null in JSON
	}
	showNotes(page)
	if err := showTasks(ctx, st, page); err != nil {
		return nil, 0, err
	}
	if len(page) > limit {
		page = page[:limit]
		next = page[limit-1].ID
	}
	return page, next, nil
}

// Delivery returns a delivery with its history. It has the event's payload only if that is
// asked for.
func Delivery(ctx context.Context, st store.Store, id int64, payload bool) (*DeliveryDetails, error) {
	found, err := st.Deliveries(ctx, store.Filter{IDs: []int64{id}})
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, notFound("delivery", nil, id)
	}
	event, err := findEvent(ctx, st, found[0].EventID)
	_, deleted := errors.AsType[*NotFoundError](err)
	if deleted {
		event = &waybill.Event{}
	} else if err != nil {
		return nil, err
	}
	now, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	explained, err := now.explain(ctx, st, event, found, store.HistoryFilter{Delivery: id})
	if err != nil {
		return nil, err
	}
	details := &explained[0]
	if deleted {
		details.Text += "; its event is deleted, so it cannot run again"
		details.Fix = ""
	} else if event.Payload == nil && details.Status.Settled() {
		details.Text += "; its payload is deleted, so it cannot run again"
		details.Fix = ""
	}
	if payload {
		details.Payload = payloadOf(event)
	}
	details.Done, err = now.doneTo(ctx, st, details)
	return details, err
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
	events, err := st.FindEvents(ctx, search)
	if err != nil {
		return nil, err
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

// FindTask returns the delivery of a task that asynq.Outbox has recorded, by the id that Asynq's
// tools show. Of several tasks with the id it returns the newest one.
func FindTask(ctx context.Context, st store.Store, id string) (delivery int64, err error) {
	events, err := eventsOfTask(ctx, st, id)
	if err != nil {
		return 0, err
	}
	if len(events) > 0 {
		deliveries, err := st.Deliveries(ctx, store.Filter{Events: events})
		if err != nil {
			return 0, err
		}
		if len(deliveries) > 0 {
			return deliveries[0].ID, nil
		}
	}
	number := "ID"
	if _, err := strconv.ParseInt(id, 10, 64); err == nil {
		number = id
	}
	const text = "the newest 100,000 events have no Asynq task with the id %q: correct it, or use `%s`, `%s` or `%s`"
	return 0, &NotFoundError{fmt.Sprintf(text,
		id, command.ShowDelivery(number), command.ShowEvent(number), command.ShowByValue)}
}

// eventsOfTask looks into the index first. Tasks of earlier releases are not in it.
func eventsOfTask(ctx context.Context, st store.Store, id string) ([]int64, error) {
	if rows, err := port.Of(st).TaskRows(nil); err == nil {
		if events, err := rows.Find(ctx, taskrows.Search{ID: id}); err != nil || len(events) > 0 {
			return events, err
		}
	}
	// The header of a recorded task is JSON that begins with its id.
	task, _ := json.Marshal(struct { // cannot fail on text
		ID string `json:"id"`
	}{id})
	header, _ := json.Marshal(strings.TrimSuffix(string(task), "}") + ",")
	events, err := st.FindEvents(ctx, store.Search{Headers: strings.Trim(string(header), `"`), Limit: 1})
	if err != nil || len(events) == 0 {
		return nil, err
	}
	return []int64{events[0].ID}, nil
}

func findEvent(ctx context.Context, st store.Store, id int64) (*waybill.Event, error) {
	events, err := st.Events(ctx, store.EventFilter{IDs: []int64{id}})
	if err != nil {
		return nil, err
	}
	if len(events) == 0 {
		return nil, notFound("event", nil, id)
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
	if payload || event.Name == actionEvent { // the record of an action has nothing confidential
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
	now, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	details.Deliveries, err = now.explain(ctx, st, event, deliveries, store.HistoryFilter{Event: event.ID})
	return details, err
}

// explain adds to the deliveries of an event what happened to them.
func (r *Report) explain(
	ctx context.Context, st store.Store, event *waybill.Event, deliveries []store.Delivery, filter store.HistoryFilter,
) ([]DeliveryDetails, error) {
	filter.Limit = -1
	attempts, err := st.History(ctx, filter)
	if err != nil {
		return nil, err
	}
	history := map[int64][]store.Attempt{} // by delivery, oldest first
	for _, attempt := range slices.Backward(attempts) {
		history[attempt.DeliveryID] = append(history[attempt.DeliveryID], attempt)
	}
	showNotes(deliveries)
	if err := showTasks(ctx, st, deliveries); err != nil {
		return nil, err
	}
	details := make([]DeliveryDetails, len(deliveries))
	waitsRead := 0
	for i, delivery := range deliveries {
		d := &details[i]
		d.Delivery = delivery
		d.RecordedAt = event.RecordedAt
		d.History = append([]store.Attempt{}, history[delivery.ID]...) // not null in JSON
		if n := len(d.History); n > 0 && d.Status.Settled() {
			d.ReplacedBy = replacedBy(d.History[n-1])
		}
		if r.canWaitForKey(delivery) && waitsRead < explainedWaits {
			waitsRead++
			if err := r.readWait(ctx, d); err != nil {
				return nil, err
			}
		}
		d.Text, d.Fix = r.describe(d)
		d.Pause = r.pauseOf(d.Receiver)
		if d.LostRuns > 0 { // the history does not have them
			d.Text += fmt.Sprintf("; %s ended without an outcome, because a worker was killed or lost the database",
				words.Count(d.LostRuns, "earlier run", "earlier runs"))
		}
	}
	return details, nil
}

// replacedBy returns 0 unless a claim has written the attempt. A destination could give the same answer.
func replacedBy(attempt store.Attempt) int64 {
	if attempt.Outcome != string(waybill.Cancelled) {
		return 0
	}
	return stored.ReplacedBy(attempt.Answer)
}
