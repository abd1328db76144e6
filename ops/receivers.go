package ops

import (
	"context"
	"maps"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// Declaration is how a program declares a receiver. Its times are in seconds. Reported returns
// only the receiver, its lane, its flow and Subscribe.
type Declaration struct {
	Receiver    string  `json:"receiver"`
	Event       string  `json:"event,omitempty"`
	Lane        string  `json:"lane,omitempty"`
	Delay       float64 `json:"delay_seconds,omitempty"`
	Lease       float64 `json:"lease_seconds,omitempty"`
	Timeout     float64 `json:"timeout_seconds,omitempty"`
	MaxAttempts int     `json:"max_attempts,omitempty"`
	// AttemptsSpan is the time between the first and the last attempt, if each fails at once.
	// Up to a fifth is added at random.
	AttemptsSpan float64 `json:"attempts_span_seconds,omitempty"`
	// Events has all names if there are several. It is a pointer, so that declarations are comparable.
	Events    *[]string `json:"events,omitempty"`
	Flow      *Flow     `json:"flow,omitempty"`
	Subscribe bool      `json:"subscribe,omitempty"`  // it also gets the events of programs that do not declare it
	OnFailure string    `json:"on_failure,omitempty"` // the name of its failure event
}

// Declarations returns the receivers of a program, in the order of their declaration.
func Declarations(registry *waybill.Registry) []Declaration {
	declarations := []Declaration{}
	for _, receiver := range registry.Receivers("") {
		if receiver.RenamedTo() != "" {
			continue
		}
		span := 0.0
		for attempt := 1; attempt < receiver.MaxAttempts; attempt++ {
			span += receiver.Backoff.Step(attempt).Seconds()
		}
		var events *[]string
		if len(receiver.Events) > 0 {
			events = new(read.EventsOf(receiver))
		}
		declarations = append(declarations, Declaration{
			Receiver: receiver.Key, Event: receiver.Event, Lane: receiver.Lane, Delay: receiver.Delay.Seconds(),
			Lease: receiver.Lease.Seconds(), Timeout: receiver.Timeout.Seconds(),
			MaxAttempts: receiver.MaxAttempts, AttemptsSpan: span, Events: events, Flow: flowOf(flow.Declared(receiver)),
			Subscribe: receiver.Subscribe, OnFailure: receiver.OnFailure,
		})
	}
	return declarations
}

// Reported returns the receivers that running processes declare or that have a subscription, by key. The lane
// is empty if no relay serves it.
func Reported(ctx context.Context, st store.Store) ([]Declaration, error) {
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return nil, err
	}
	subscriptions, err := read.Subscriptions(ctx, st)
	if err != nil {
		return nil, err
	}
	subscribes := map[string]bool{} // has all receivers
	for _, process := range now.Processes {
		for _, key := range process.Receivers {
			subscribes[now.Renames.Current(key)] = false
		}
	}
	for _, subscription := range subscriptions {
		subscribes[now.Renames.Current(subscription.Receiver)] = true
	}
	reported := []Declaration{}
	for _, key := range slices.Sorted(maps.Keys(subscribes)) {
		reported = append(reported, Declaration{Receiver: key, Lane: now.LaneOf(key), Subscribe: subscribes[key]})
	}
	states, err := read.Flows(ctx, st, now)
	for i, d := range reported {
		if state := states[d.Receiver]; state != nil {
			reported[i].Flow = flowOf(state.Declared)
		}
	}
	return reported, err
}
