package store

import (
	"time"

	"github.com/waybill-go/waybill"
)

// Delivery is a delivery as operators see it.
type Delivery struct {
	ID          int64          `json:"id"`
	EventID     int64          `json:"event_id"`
	Event       string         `json:"event" dashboard:"show"`
	Receiver    string         `json:"receiver" dashboard:"show"`
	Target      string         `json:"target,omitempty" dashboard:"show"`
	Status      waybill.Status `json:"status" dashboard:"show"`
	Attempts    int            `json:"attempts"`
	MaxAttempts int            `json:"max_attempts"`
	LostRuns    int            `json:"lost_runs,omitempty"` // ended without an outcome, since it was fired or retried
	DueAt       time.Time      `json:"due_at"`
	AvailableAt time.Time      `json:"available_at,omitzero"` // the next attempt of a pending one
	ClaimedBy   string         `json:"claimed_by,omitempty" dashboard:"show"`
	LeaseEndsAt time.Time      `json:"lease_ends_at,omitzero"` // of a queued or running one
	TakenAt     time.Time      `json:"taken_at,omitzero"`      // when the run began, or the last one of a settled delivery
	SettledAt   time.Time      `json:"settled_at,omitzero"`
	Answer      string         `json:"answer,omitempty" dashboard:"hide"` // of a settled delivery
	LastError   string         `json:"last_error,omitempty" dashboard:"hide"`
	// Unplanned is set by package ops for an event that waits for a subscriber's relay. That relay replaces
	// the row by the deliveries.
	Unplanned bool `json:"unplanned,omitempty"`
	// Batch is set by package ops to the batch that the delivery counts for, or to the newest of several.
	Batch int64 `json:"batch,omitempty"`
	// FailureEvent is set by package ops for a failed or cancelled delivery. It names the failure event that has already
	// fired for it, whose effects a retry won't undo.
	FailureEvent string `json:"failure_event,omitempty" dashboard:"show"`
	// Package ops sets these three for a task of an Asynq Outbox.
	AsynqQueue string `json:"asynq_queue,omitempty" dashboard:"show"`
	TaskType   string `json:"task_type,omitempty" dashboard:"show"`
	TaskID     string `json:"task_id,omitempty" dashboard:"show"`
	// Package ops sets these four for a message of a RabbitMQ Outbox. The default exchange is empty.
	Exchange    string `json:"exchange,omitempty" dashboard:"show"`
	RoutingKey  string `json:"routing_key,omitempty" dashboard:"hide"`
	MessageType string `json:"message_type,omitempty" dashboard:"show"`
	MessageID   string `json:"message_id,omitempty" dashboard:"hide"`
	// PayloadStart has up to 200 characters of the payload. Only lists of the dashboard and of the command set it.
	// It ends with … if the payload is longer. It is only … if the list has left out a large payload.
	PayloadStart string `json:"payload_start,omitempty" dashboard:"hide"`
}

// Attempt is one ended attempt of a delivery.
type Attempt struct {
	DeliveryID int64     `json:"delivery_id"`
	EventID    int64     `json:"event_id"`
	Receiver   string    `json:"receiver" dashboard:"show"`
	Target     string    `json:"target,omitempty" dashboard:"show"`
	Outcome    string    `json:"outcome" dashboard:"show"` // retry, deferred, succeeded, failed or cancelled
	Attempts   int       `json:"attempts"`                 // with this one
	DueAt      time.Time `json:"due_at"`
	EnqueuedAt time.Time `json:"enqueued_at,omitzero"`
	TakenAt    time.Time `json:"taken_at,omitzero"` // zero if it ended without a run
	EndedAt    time.Time `json:"ended_at"`
	Worker     string    `json:"worker,omitempty" dashboard:"show"`
	Answer     string    `json:"answer,omitempty" dashboard:"hide"`
	Error      string    `json:"error,omitempty" dashboard:"hide"`
	Expired    bool      `json:"expired,omitempty"` // it ended without a run, because of Options.ExpiresAfter

	DeferredAs Deferral `json:"deferred_as,omitempty" dashboard:"show"` // snoozed or unavailable; empty for other deferrals
}
