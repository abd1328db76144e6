package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// Replay creates the deliveries that a receiver has missed, the oldest events first, and
// returns how many. A second call changes nothing. Without a limit in the filter it looks at
// all events until now. A scheduled delivery is due as if it had been fired with its event.
//
// It returns the number also beside an error. The error is a *store.SkippedError if only the
// receiver's Targets function has failed, for some events.
func Replay(
	ctx context.Context, st store.Store, receiver string, filter store.EventFilter, action Action,
) (created int, err error) {
	did, err := ReplayAll(ctx, st, ReplayRequest{Receivers: []string{receiver}, Events: filter}, action)
	return did.Added, err
}

// ReplayRequest says what ReplayAll does.
type ReplayRequest struct {
	Receivers []string // defaults to all that this program declares
	// Events selects the events. Its limit counts deliveries, but never splits a receiver's targets of one event.
	Events store.EventFilter
	// NewTargets calls the Targets function also for events that the receiver has a delivery of. It
	// adds a delivery for each target without one.
	NewTargets bool
	// Reopen also sends the settled deliveries of the current targets again, with all their attempts.
	// It includes NewTargets. Events must not be empty.
	Reopen bool
}

// Replayed counts the deliveries of a replay.
type Replayed struct {
	Added    int `json:"added"`
	Reopened int `json:"reopened"`
}

// ReplayAll is Replay for several receivers, later targets and settled deliveries. It never changes
// a delivery that is owed.
func ReplayAll(ctx context.Context, st store.Store, request ReplayRequest, action Action) (Replayed, error) {
	request.Receivers = currentKeys(st.Info().Registry, request.Receivers)
	if err := cmp.Or(request.check(ctx, st), action.Set.check("replay")); err != nil {
		return Replayed{}, fmt.Errorf("replay: %w", err)
	}
	r := &replay{
		ReplayRequest: request, action: action, left: cmp.Or(request.Events.Limit, math.MaxInt),
		batches: batches{store: st, row: "replay event"},
	}
	err := r.replay(ctx)
	action.Set.fill("replay", r.found)
	if err == nil {
		err = checkEvents(ctx, st, request.Events.IDs)
	}
	if err == nil {
		return r.did, r.skipped.OrNil()
	}
	return r.did, errors.Join(err, r.skipped.OrNil())
}

// currentKeys returns each of the named receivers once, or all if none is named.
func currentKeys(reg *waybill.Registry, named []string) (keys []string) {
	keys = slices.Clone(named)
	if len(keys) == 0 {
		for _, receiver := range reg.Receivers("") {
			keys = append(keys, receiver.Key)
		}
	}
	for i, key := range keys {
		keys[i] = reg.Keys(key)[0]
	}
	return sortedSet(keys)
}

func (r ReplayRequest) check(ctx context.Context, st store.Store) error {
	events := r.Events
	events.Limit = 0 // these three select no events
	events.NoPayload = false
	events.Replay = store.ReplayOptions{}
	switch {
	case len(r.Receivers) == 0:
		return errors.New("this program declares no receiver: " +
			"add their file with --receivers, or use the program that declares them in Go")
	case r.Reopen && reflect.ValueOf(events).IsZero():
		return errors.New("this would send every recorded event again: select events by id, name or time")
	}
	for _, receiver := range r.Receivers {
		if err := checkReplay(ctx, st, receiver); err != nil {
			return err
		}
	}
	return checkLimit(r.Events.Limit)
}

func checkReplay(ctx context.Context, st store.Store, receiver string) error {
	if st.Info().Registry.Receiver(receiver) != nil {
		return nil
	}
	now, err := readReport(ctx, st)
	if err != nil {
		return err
	}
	for _, process := range now.Processes {
		if slices.Contains(process.Receivers, receiver) {
			return fmt.Errorf("receiver %s is not declared in this program, but in %s %s: "+
				"use the replay command of that program, or add its file with --receivers",
				receiver, process.Kind, process.ID)
		}
	}
	return fmt.Errorf("receiver %q is not declared in this program: "+
		"correct the name, add its file with --receivers, or use the program that declares it in Go", receiver)
}

// NotReplayed says why Replay creates no delivery of an event for a receiver.
func NotReplayed(ctx context.Context, st store.Store, receiver string, id int64) (string, error) {
	event, err := Event(ctx, st, id, false)
	if err != nil {
		return "", err
	}
	if event.PayloadBytes == 0 { // first, because it also keeps a settled delivery from being reopened
		return "its payload is deleted, because the event's Keep is over", nil
	}
	for _, delivery := range event.Deliveries {
		if slices.Contains(st.Info().Registry.Keys(receiver), delivery.Receiver) {
			return fmt.Sprintf("delivery %d: %s", delivery.ID, delivery.Text), nil
		}
	}
	declared := st.Info().Registry.Receiver(receiver)
	if declared != nil && declared.Accepts(&waybill.Event{Name: event.Name}) != nil {
		return fmt.Sprintf("its name is %s, and %s receives %s", event.Name, receiver, names(eventsOf(declared))), nil
	}
	return "it was suppressed, or the receiver has no target for it", nil
}
