// Package ops provides the operations of the command line as functions, for example for a
// dashboard.
package ops

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/store"
)

// Pause pauses a lane or one of its receivers, and replaces an earlier pause. The reason
// is required, because other operators need it.
func Pause(ctx context.Context, st store.Store, request store.PauseRequest) (pause store.Pause, err error) {
	if strings.TrimSpace(request.Reason) == "" {
		return pause, errors.New("pause: the reason is missing: give one for other operators")
	}
	request.Lane, err = laneOf(ctx, st, request.Lane, request.Receiver)
	if err != nil {
		return pause, fmt.Errorf("pause: %w", err)
	}
	keys, err := pausedKeys(ctx, st, request.Receiver)
	if err != nil {
		return pause, fmt.Errorf("pause: %w", err)
	}
	request.Replace = true
	action := Action{By: request.By, Reason: request.Reason}
	err = action.batch(ctx, st, func(ctx context.Context, in store.Store) (_ *recorded, err error) {
		each := request
		for _, each.Receiver = range keys {
			if pause, err = in.Pause(ctx, each); err != nil {
				return nil, err
			}
		}
		pause.Receiver = request.Receiver
		return &recorded{Action: "pause", Filter: paused{pause.Lane, pause.Receiver, pause.Until}}, err
	})
	return pause, err
}

// Resume ends the pause of a lane, or of one of its receivers. It reports whether there
// was one.
func Resume(ctx context.Context, st store.Store, lane, receiver string, action Action) (ended bool, err error) {
	lane, err = laneOf(ctx, st, lane, receiver)
	if err != nil {
		return false, fmt.Errorf("resume: %w", err)
	}
	keys, err := pausedKeys(ctx, st, receiver)
	if err != nil {
		return false, fmt.Errorf("resume: %w", err)
	}
	err = action.batch(ctx, st, func(ctx context.Context, in store.Store) (_ *recorded, err error) {
		for _, key := range keys {
			was, err := in.Resume(ctx, lane, key)
			if err != nil {
				return nil, err
			}
			ended = ended || was
		}
		if !ended {
			return nil, nil
		}
		return &recorded{Action: "resume", Filter: paused{Lane: lane, Receiver: receiver}}, err
	})
	return ended, err
}

// pausedKeys returns the keys that the pause of a receiver covers. That of a lane has the empty key.
func pausedKeys(ctx context.Context, st store.Store, receiver string) ([]string, error) {
	processes, err := st.Processes(ctx)
	return renamesOf(st.Info().Registry, processes).keys(receiver), err
}

// paused is the filter that is recorded with a pause.
type paused struct {
	Lane     string    `json:"lane"`
	Receiver string    `json:"receiver,omitempty"`
	Until    time.Time `json:"until,omitzero"`
}

// laneOf returns the lane of a pause. It refuses names that neither this program nor a
// process nor a pause has, because they are probably misspelled.
func laneOf(ctx context.Context, st store.Store, lane, receiver string) (string, error) {
	pauses, err := st.Pauses(ctx)
	if err != nil {
		return "", err
	}
	processes, err := st.Processes(ctx) // also those that ended today
	if err != nil {
		return "", err
	}
	known, lanes := map[string]bool{}, map[string]string{} // all lanes, and those of receivers
	add := func(lane string, receivers ...string) {
		known[lane] = true
		for _, key := range receivers {
			lanes[key] = lane
		}
	}
	for _, pause := range pauses {
		add(pause.Lane, pause.Receiver)
	}
	slices.SortFunc(processes, func(a, b store.Process) int { return a.SeenAt.Compare(b.SeenAt) }) // receivers can move
	for _, process := range processes {
		for _, name := range process.Lanes {
			add(name)
		}
		if process.Queue != nil && len(process.Lanes) == 1 {
			add(process.Lanes[0], process.Queue.Receivers...)
		}
	}
	for name := range st.Info().Registry.Lanes() {
		add(name)
	}
	for _, declared := range st.Info().Registry.Receivers("") {
		add(declared.Lane, declared.Key)
	}
	delete(lanes, "") // of pauses of whole lanes
	found := lanes[receiver]
	switch {
	case receiver == "" && !known[lane]:
		return "", UnknownLane(lane, slices.Sorted(maps.Keys(known)))
	case receiver == "":
		return lane, nil
	case found == "":
		return "", unknownReceiver(receiver, slices.Sorted(maps.Keys(lanes)))
	case lane != "" && lane != found:
		return "", fmt.Errorf("receiver %q is in lane %s, not in %s: correct or omit the lane", receiver, found, lane)
	}
	return found, nil
}

func unknownReceiver(receiver string, known []string) error {
	if len(known) == 0 {
		return fmt.Errorf("there is no receiver %q, because no running process declares one: start a relay or a worker", receiver)
	}
	return fmt.Errorf("there is no receiver %q: use one of %s", receiver, strings.Join(known, ", "))
}

// UnknownLane returns the error for a lane that is not declared.
func UnknownLane(lane string, known []string) error {
	return &NotFoundError{fmt.Sprintf("there is no lane %q: use one of %s", lane, strings.Join(known, ", "))}
}

// RelayRuns reports whether a relay runs, for any lane.
func RelayRuns(ctx context.Context, st store.Store) (bool, error) {
	now, err := readReport(ctx, st)
	return err == nil && slices.ContainsFunc(now.Processes, func(process Process) bool { return process.Kind == "relay" }), err
}
