package port

import (
	"context"
	"time"
)

// Subscriptions has the receivers that get events from programs that do not declare them. Old tables have none.
type Subscriptions interface {
	// Subscriptions returns all, by receiver.
	Subscriptions(ctx context.Context) ([]Subscription, error)
	// EndSubscription deletes a subscription, and the notes of events that are not planned for it yet. It
	// leaves the deliveries that exist.
	EndSubscription(ctx context.Context, receiver string) (found bool, dropped int64, err error)
}

// Subscription is the row of a receiver with waybill.Options.Subscribe.
type Subscription struct {
	Receiver string
	Events   []string // names and patterns
	Since    time.Time
	ServedAt time.Time // when a relay that declares it last ran, to the hour

	Unplanned      int64 // events for which its relay has not created the deliveries yet
	UnplannedSince time.Time
	Error          string // why one of them could not be planned, or empty
}

func (foreign) Subscriptions(context.Context) ([]Subscription, error) { return nil, nil }

func (foreign) EndSubscription(context.Context, string) (bool, int64, error) { return false, 0, nil }
