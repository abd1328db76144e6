package asynq

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
)

// header is the header of an event that has the options of its task.
const header = "waybill-asynq"

// event returns what is fired for a task.
func (r *recorded) event(info *asynq.TaskInfo) (waybill.Envelope, error) {
	payload, encoding := store.EncodeBytes(info.Payload)
	r.Encoding = encoding
	r.Trace = maps.Clone(info.Headers)
	maps.DeleteFunc(r.Trace, func(name, _ string) bool { return !isTraceHeader(name) })
	options, err := json.Marshal(r)
	if err != nil {
		return waybill.Envelope{}, fmt.Errorf("asynq: encode the options of task %s: %w", info.Type, err)
	}
	headers := maps.Clone(info.Headers)
	if headers == nil {
		headers = map[string]string{}
	}
	for _, copied := range []string{layout.DeliveryHeader, layout.ClaimedByHeader, layout.ClaimedAtHeader, layout.StampHeader} {
		delete(headers, copied)
	}
	headers[header] = string(options)
	event := waybill.Event{Name: stored.AsynqOutbox(info.Queue), Payload: payload, Headers: headers}
	return waybill.Envelope{Event: event, DedupeKey: stored.TaskLabel(r.ID)}, nil
}

func isTraceHeader(name string) bool {
	return strings.EqualFold(name, "traceparent") || strings.EqualFold(name, "tracestate")
}

// taskHeaders returns the headers of an event's task. A task without trace headers gets those of the
// context in which it was enqueued.
func (r *recorded) taskHeaders(event *waybill.Event) map[string]string {
	headers := maps.Clone(event.Headers)
	delete(headers, header)
	if len(r.Trace) > 0 {
		maps.DeleteFunc(headers, func(name, _ string) bool { return isTraceHeader(name) })
		maps.Copy(headers, r.Trace)
	}
	return headers
}

// eventPayload returns the payload of a task as its event has it.
func (r *recorded) eventPayload(payload []byte) json.RawMessage {
	if r.Encoding != "json" {
		payload, _ = store.EncodeBytes(payload)
	}
	return payload
}

// recordedIn returns the options of the task of an event.
func recordedIn(event *waybill.Event) (*recorded, error) {
	r := &recorded{}
	if err := json.Unmarshal([]byte(event.Headers[header]), r); err != nil {
		return nil, fmt.Errorf("asynq: read the options of the task of event %d: %w", event.ID, err)
	}
	return r, nil
}

// targetOf plans the delivery of a task. Its target is its Key. Without one it is the type of the
// task, so that operators can select by it.
func targetOf(_ context.Context, event *waybill.Event) ([]waybill.Target, error) {
	r, err := recordedIn(event)
	if err != nil {
		return nil, err
	}
	target := waybill.Target{Name: cmp.Or(r.Key, r.Type), DueAt: r.ProcessAt, MaxAttempts: min(r.MaxRetry, maxRetry) + 1}
	if r.IDKey+r.UniqueKey != "" {
		target.UniqueKeys = []string{r.IDKey, r.UniqueKey}
	}
	return []waybill.Target{target}, nil
}

// maxRetry is the most that a delivery can have. One attempt follows it.
const maxRetry = 999_999
