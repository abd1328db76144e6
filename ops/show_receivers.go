package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/flow"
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
	Subscribe bool      `json:"subscribe,omitempty"` // it also gets the events of programs that do not declare it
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
			events = new(eventsOf(receiver))
		}
		declarations = append(declarations, Declaration{
			Receiver: receiver.Key, Event: receiver.Event, Lane: receiver.Lane, Delay: receiver.Delay.Seconds(),
			Lease: receiver.Lease.Seconds(), Timeout: receiver.Timeout.Seconds(),
			MaxAttempts: receiver.MaxAttempts, AttemptsSpan: span, Events: events, Flow: flowOf(flow.Declared(receiver)),
			Subscribe: receiver.Subscribe,
		})
	}
	return declarations
}

func eventsOf(receiver *waybill.Receiver) []string {
	return append([]string{receiver.Event}, receiver.Events...)
}

// Reported returns the receivers that running processes declare or that have a subscription, by key. The lane
// is empty if no relay serves it.
func Reported(ctx context.Context, st store.Store) ([]Declaration, error) {
	now, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	if err := now.readSubscriptions(ctx); err != nil {
		return nil, err
	}
	subscribes := map[string]bool{} // has all receivers
	for _, process := range now.Processes {
		for _, key := range process.Receivers {
			subscribes[now.renames.current(key)] = false
		}
	}
	for _, subscription := range now.subscriptions {
		subscribes[now.renames.current(subscription.Receiver)] = true
	}
	reported := []Declaration{}
	for _, key := range slices.Sorted(maps.Keys(subscribes)) {
		reported = append(reported, Declaration{Receiver: key, Lane: now.laneOf(key), Subscribe: subscribes[key]})
	}
	states, err := now.readFlows(ctx)
	for i, d := range reported {
		if state := states[d.Receiver]; state != nil {
			reported[i].Flow = flowOf(state.Declared)
		}
	}
	return reported, err
}

// Success says when a receiver last succeeded, under any of its keys.
type Success struct {
	Receiver string `json:"receiver"`
	Lane     string `json:"lane,omitempty"`
	// Last is null if no success is known. It can be rounded to the minute.
	Last *time.Time `json:"last_success"`
}

// newestAttempts is how much of the history adds to the figures, which workers write every 10 s.
const newestAttempts = 2000

// LastSuccesses returns the last success of each receiver, by key, also if its events are deleted.
// With quietFor above 0 it returns only those without a success in that time.
//
// The receivers are the subscribers, and those that this program or a running process declares. If there are
// none, they are all that ever succeeded.
//
// The time is exact to a minute. Workers record it every 10 seconds. Until then, or if the worker is killed, a
// success is missing if its event is deleted or if 2,000 later attempts have ended.
func LastSuccesses(ctx context.Context, st store.Store, quietFor time.Duration) ([]Success, error) {
	if quietFor < 0 {
		return nil, fmt.Errorf("list the receivers that are quiet for %s: the time is negative", quietFor)
	}
	r, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	last, err := r.readSuccesses(ctx, st)
	if err != nil {
		return nil, err
	}
	if err := r.readSubscriptions(ctx); err != nil {
		return nil, err
	}
	r.addReceivers(nil)
	r.hideFormerKeys()
	keys := keysOf(r.Receivers)
	if len(keys) == 0 {
		keys = slices.Sorted(maps.Keys(last))
	}
	list := []Success{}
	for _, key := range keys {
		success := Success{Receiver: key, Lane: r.laneOf(key)}
		if found, ok := last[key]; ok {
			if quietFor > 0 && r.At.Sub(found.at)-found.precision < quietFor {
				continue
			}
			success.Last = &found.at
		}
		list = append(list, success)
	}
	return list, nil
}

// lastSuccess is between at and at plus precision.
type lastSuccess struct {
	at        time.Time
	precision time.Duration
}

// readSuccesses returns the last successes by current key.
func (r *Report) readSuccesses(ctx context.Context, st store.Store) (map[string]lastSuccess, error) {
	attempts, err := st.History(ctx, store.HistoryFilter{Limit: newestAttempts})
	if err != nil {
		return nil, err
	}
	tallies, err := st.Tallies(ctx, r.At)
	if err != nil {
		return nil, err
	}
	last := map[string]lastSuccess{}
	add := func(receiver string, found lastSuccess) {
		if key := r.renames.current(receiver); found.at.After(last[key].at) && !r.isAhead(found.at) {
			last[key] = found
		}
	}
	for _, attempt := range attempts {
		if attempt.Outcome == string(waybill.Succeeded) {
			add(attempt.Receiver, lastSuccess{at: attempt.EndedAt})
		}
	}
	for _, tally := range tallies {
		if tally.Succeeded > 0 {
			add(tally.Receiver, lastSuccess{tally.Minute, time.Minute})
		}
	}
	return last, nil
}
