package batches

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/tracing"
)

// Any relay can end a batch, even one that does not declare the receivers of the completion event, and the outcome must not
// depend on which one does. So Start plans that event, and stores it with its deliveries. The relay calls no function of
// the program. Subscribers get a placeholder instead, so their own relay plans the event. Ordered receivers are the
// exception, which ordered.go handles.

// following is the column next_event. It is a stored format, so it has its own fields instead of a waybill.Plan.
type following struct {
	Name          string            `json:"name"`
	Version       int               `json:"version"`
	Payload       string            `json:"payload"` // byte for byte; empty if it is the Result
	Headers       map[string]string `json:"headers,omitempty"`
	OccurredAt    time.Time         `json:"occurred_at,omitzero"`
	CorrelationID string            `json:"correlation_id,omitempty"`
	CausationID   int64             `json:"causation_id,omitempty"`
	Service       string            `json:"service,omitempty"`
	DedupeKey     string            `json:"dedupe_key,omitempty"`
	Keep          time.Duration     `json:"keep,omitempty"`
	DueAt         time.Time         `json:"due_at,omitzero"`
	Suppressed    string            `json:"suppressed,omitempty"`
	Deliveries    []delivery        `json:"deliveries,omitempty"`
}

// delivery is a waybill.PlannedDelivery.
type delivery struct {
	Receiver    string        `json:"receiver"`
	Target      string        `json:"target,omitempty"`
	MaxAttempts int           `json:"max_attempts"`
	DueAt       time.Time     `json:"due_at,omitzero"`
	Delay       time.Duration `json:"delay,omitempty"`
	UniqueKeys  []string      `json:"unique_keys,omitempty"`
}

// maxPayload limits the completion event, because a relay has those of endedAtOnce batches in memory.
const maxPayload = 1 << 20

func planFollowing(ctx context.Context, reg *waybill.Registry, then any, name string) (_ following, err error) {
	ctx, span := tracing.Fire(ctx, 1)
	defer func() { span.End(err) }()
	raw, isRaw := then.(waybill.Event)
	getsResult := isRaw && len(raw.Payload) == 0
	if getsResult {
		raw.Payload = json.RawMessage(jsonText(Result{Name: name}))
		then = raw
	}
	plan, err := span.Plan(ctx, reg, then)
	if err != nil {
		return following{}, err
	}
	if _, err := (port.Keys{}).Add(plan); err != nil {
		return following{}, err
	}
	event := plan.Event
	if len(event.Payload) > maxPayload {
		return following{}, fmt.Errorf("the payload of %s has %d bytes: the limit for a completion event is %d",
			event.Name, len(event.Payload), maxPayload)
	}
	next := following{
		Name: event.Name, Version: event.Version, Payload: string(event.Payload), Headers: event.Headers,
		OccurredAt: event.OccurredAt, CorrelationID: event.CorrelationID, CausationID: event.CausationID,
		Service: plan.Service, DedupeKey: plan.DedupeKey, Keep: plan.Keep, DueAt: plan.DueAt, Suppressed: plan.Suppressed,
	}
	if getsResult {
		next.Payload = ""
	}
	for _, d := range plan.Deliveries {
		next.Deliveries = append(next.Deliveries, delivery{d.Receiver, d.Target, d.MaxAttempts, d.DueAt, d.Delay, d.UniqueKeys})
	}
	return next, nil
}

// ordered returns the receivers that have an order. It omits subscribers, whose planner keeps their order.
func (f following) ordered(reg *waybill.Registry) (receivers []string) {
	for _, d := range f.Deliveries {
		if receiver := reg.Receiver(d.Receiver); flow.Declared(receiver).Ordered && !receiver.Subscribe {
			receivers = append(receivers, d.Receiver)
		}
	}
	return slices.Compact(receivers)
}

// plan returns what a relay fires.
func (f following) plan(result Result) waybill.Plan {
	event := &waybill.Event{
		Name: f.Name, Version: f.Version, Payload: json.RawMessage(f.Payload), Headers: map[string]string{},
		OccurredAt: f.OccurredAt, CorrelationID: f.CorrelationID, CausationID: f.CausationID,
	}
	if f.Payload == "" {
		event.Payload = json.RawMessage(jsonText(result))
	}
	maps.Copy(event.Headers, f.Headers)
	result.addTo(event.Headers)

	plan := waybill.Plan{Event: event, Service: f.Service, DedupeKey: f.DedupeKey, Keep: f.Keep, DueAt: f.DueAt, Suppressed: f.Suppressed}
	for _, d := range f.Deliveries {
		plan.Deliveries = append(plan.Deliveries, waybill.PlannedDelivery{
			Receiver: d.Receiver, Target: d.Target, MaxAttempts: d.MaxAttempts,
			DueAt: d.DueAt, Delay: d.Delay, UniqueKeys: d.UniqueKeys,
		})
	}
	return plan
}

// Result is batch.Result.
type Result struct {
	ID        int64  `json:"id"`
	Name      string `json:"name"`
	Succeeded int64  `json:"succeeded"`
	Failed    int64  `json:"failed"`
	Cancelled int64  `json:"cancelled"`
}

const nameHeader = "batch-name"

// numbers returns the fields by the name of their header.
func (r *Result) numbers() map[string]*int64 {
	return map[string]*int64{
		"batch-id": &r.ID, "batch-succeeded": &r.Succeeded, "batch-failed": &r.Failed, "batch-cancelled": &r.Cancelled,
	}
}

func (r Result) addTo(headers map[string]string) {
	headers[nameHeader] = r.Name
	for name, number := range r.numbers() {
		headers[name] = strconv.FormatInt(*number, 10)
	}
}

// resultIn reads the headers of a completion event.
func resultIn(headers map[string]string) (result Result, found bool) {
	result.Name = headers[nameHeader]
	for name, number := range result.numbers() {
		var err error
		if *number, err = strconv.ParseInt(headers[name], 10, 64); err != nil {
			return Result{}, false
		}
	}
	return result, true
}
