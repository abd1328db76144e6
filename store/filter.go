package store

import (
	"time"

	"github.com/waybill-go/waybill"
)

// Filter selects deliveries. Fields that are set must all match.
type Filter struct {
	IDs      []int64        `json:"ids,omitempty"`
	Events   []int64        `json:"events,omitempty"`
	Event    string         `json:"event,omitempty"` // the event's name
	Receiver string         `json:"receiver,omitempty"`
	Target   string         `json:"target,omitempty"`
	TaskType string         `json:"task_type,omitempty"` // of a task that an Asynq Outbox has recorded
	Status   waybill.Status `json:"status,omitempty"`
	Error    string         `json:"error,omitempty"`  // part of the last error
	Since    time.Time      `json:"since,omitzero"`   // those that have finished since, and unfinished ones that became due since
	Until    time.Time      `json:"until,omitzero"`   // the end of that period, which it includes
	Before   int64          `json:"before,omitempty"` // only smaller ids, to read the next page
	Limit    int            `json:"limit,omitempty"`  // defaults to 100

	// State selects owed deliveries by a word of the command status: "retrying" after a failed or deferred attempt,
	// "scheduled" for later, "waiting" (all others that do not run), "unplanned" (a part of those) or "owed" (all).
	State string `json:"state,omitempty"`

	// Batch selects the deliveries that count for a batch, also after it has ended.
	Batch int64 `json:"batch,omitempty"`
	// Nested extends Batch to the batches that are nested in it at any depth, except for those that were cancelled.
	Nested bool `json:"nested,omitempty"`

	DueBefore time.Time `json:"-"` // only those that were first due before this time

	// These three restrict only settled deliveries. Both times are included.
	SettledSince time.Time `json:"-"`
	SettledUntil time.Time `json:"-"`
	Retriable    bool      `json:"-"` // the payload exists, and the unique keys are free

	Early      bool `json:"-"` // Retry makes scheduled deliveries due now
	AlsoQueued bool `json:"-"` // Cancel takes queued deliveries like pending ones
}

// EventFilter selects events. Fields that are set must all match.
type EventFilter struct {
	IDs           []int64   `json:"ids,omitempty"`
	Name          string    `json:"name,omitempty"`
	CorrelationID string    `json:"correlation_id,omitempty"` // or the ID of the event with that UID
	CausationID   int64     `json:"causation_id,omitempty"`
	Since         time.Time `json:"since,omitzero"`
	Until         time.Time `json:"until,omitzero"`   // included, like Since
	After         int64     `json:"after,omitempty"`  // only larger ids
	Before        int64     `json:"before,omitempty"` // only smaller ids
	Limit         int       `json:"limit,omitempty"`  // defaults to 100
	NoPayload     bool      `json:"-"`                // payloads can be large; Replay ignores this

	Replay ReplayOptions `json:"-"` // only for Replay
}

// Search selects events by a value in their payload, or by their headers.
type Search struct {
	Path    []string // keys in the payload, from the outside
	Value   string   // text, or a number, true or false as JSON writes them
	Headers string   // instead of Path and Value: a part of the headers as json.Marshal writes them
	Events  int      // how many of the newest events to look at, unless Since is set; defaults to 100,000
	Since   time.Time
	Until   time.Time
	Limit   int // defaults to 100
}

// HistoryFilter selects ended attempts. Fields that are set must all match.
type HistoryFilter struct {
	Delivery  int64
	Event     int64
	Receivers []string
	Limit     int // defaults to 100
}

// CountRequest says which deliveries to count, and how far.
type CountRequest struct {
	Filter Filter // its limit is ignored
	// UpTo lets the store stop at this number of owed deliveries, and of settled ones. With 0, it counts them all.
	UpTo int

	// Above lets the store leave out the deliveries up to this id. It is for a filter with a settled status.
	Above int64
}
