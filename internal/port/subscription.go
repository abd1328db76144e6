package port

import (
	"context"
	"fmt"
	"time"
)

// Subscriptions has the receivers that get events from programs that do not declare them. Old tables have none.
type Subscriptions interface {
	// Subscriptions returns those that have not ended, by receiver.
	Subscriptions(ctx context.Context) ([]Subscription, error)
	// EndSubscription ends a subscription until the next start of its relay, and deletes the notes of events
	// that are not planned for it yet. It leaves the deliveries that exist.
	EndSubscription(ctx context.Context, receiver string) (found bool, dropped int64, err error)
	// DeleteEndedNotes deletes the notes of transactions that were open when their subscription ended.
	DeleteEndedNotes(ctx context.Context) error

	// Subscribe writes the subscription of a declared receiver. Only a relay that is starting renews one that
	// has ended. Such a call also gives the notes that have failed their places again.
	Subscribe(ctx context.Context, receiver string, starting bool) (active bool, err error)
	// PlanNotes replaces the next notes of a declared receiver by its deliveries, in one transaction. It does
	// nothing while another call plans for the receiver, or while a replay has locked the events. The caller
	// notifies the relay.
	PlanNotes(ctx context.Context, receiver string) (Planned, error)
}

// Planned is the result of PlanNotes.
type Planned struct {
	Notes  int     // that were replaced
	More   bool    // other notes can be due
	Failed []error // one for each note that stays, and is due again later
}

// Subscription is the row of a receiver with waybill.Options.Subscribe.
type Subscription struct {
	Receiver string
	Events   []string // names and patterns
	Since    time.Time
	ServedAt time.Time // when a relay that declares it with Subscribe last ran, to the hour

	Unplanned      int64 // events for which its relay has not created the deliveries yet
	UnplannedSince time.Time
	Error          string // why one of them could not be planned, or empty
}

func (foreign) Subscriptions(context.Context) ([]Subscription, error) { return nil, nil }

func (foreign) EndSubscription(context.Context, string) (bool, int64, error) { return false, 0, nil }

func (foreign) DeleteEndedNotes(context.Context) error { return nil }

func (f foreign) Subscribe(context.Context, string, bool) (bool, error) {
	const text = "the store %T has no subscriptions: use one of package postgres or sqlite, or a type that embeds one"
	return false, unsupported(fmt.Sprintf(text, f.store))
}

func (foreign) PlanNotes(context.Context, string) (Planned, error) { return Planned{}, nil }
