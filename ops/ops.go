// Package ops provides the operations of the command line as functions, for example for a
// dashboard.
package ops

import (
	"context"
	"errors"
	"fmt"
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
	known, err := readDirectory(ctx, st)
	if err != nil {
		return pause, fmt.Errorf("pause: %w", err)
	}
	if request.Lane, err = known.resolve(request.Lane, request.Receiver); err != nil {
		return pause, fmt.Errorf("pause: %w", err)
	}
	request.Replace = true
	action := Action{By: request.By, Reason: request.Reason}
	err = action.batch(ctx, st, func(ctx context.Context, in store.Store) (_ *recorded, err error) {
		for _, key := range known.keys(request.Receiver) {
			each := request
			each.Receiver = key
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
	known, err := readDirectory(ctx, st)
	if err != nil {
		return false, fmt.Errorf("resume: %w", err)
	}
	if lane, err = known.resolve(lane, receiver); err != nil {
		return false, fmt.Errorf("resume: %w", err)
	}
	err = action.batch(ctx, st, func(ctx context.Context, in store.Store) (_ *recorded, err error) {
		for _, key := range known.keys(receiver) {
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

// paused is the filter that is recorded with a pause.
type paused struct {
	Lane     string    `json:"lane"`
	Receiver string    `json:"receiver,omitempty"`
	Until    time.Time `json:"until,omitzero"`
}

func unknownReceiver(receiver string, known []string) error {
	if len(known) == 0 {
		return fmt.Errorf("there is no receiver %q, because no running process declares one: start a relay or a worker",
			receiver)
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
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(now.Processes, func(process Process) bool { return process.Kind == "relay" }), nil
}
