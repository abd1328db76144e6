package ops

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// Slots says what holds the slots of the running workers, and what waits for one.
type Slots struct {
	At        time.Time       `json:"at"`
	Slots     int             `json:"slots"`
	Busy      int             `json:"busy"`
	Receivers []ReceiverSlots `json:"receivers"` // most slots first
	Runs      []Run           `json:"runs"`      // longest first
}

// ReceiverSlots is how many slots a receiver holds, and how many deliveries wait for one.
type ReceiverSlots struct {
	Receiver     string    `json:"receiver"`
	Running      int       `json:"running"`
	RunningSince time.Time `json:"running_since,omitzero"` // its longest run
	Waiting      int64     `json:"waiting"`                // due deliveries
	Estimated    bool      `json:"estimated,omitempty"`    // Waiting, because the backlog is too large to count
	WaitingSince time.Time `json:"waiting_since,omitzero"`
	// Pause is why they wait for no slot. Paused receivers are in the list only if they hold
	// one.
	Pause *store.Pause `json:"pause,omitempty"`
	// Limited says why deliveries wait for no slot: for order, a limit or a failed delivery.
	Limited string `json:"limited,omitempty"`
}

// Run is a delivery that a worker runs.
type Run struct {
	store.Delivery
	// Lost means that the worker has ended, so the run holds no slot. The delivery runs again
	// after its lease.
	Lost bool `json:"lost,omitempty"`
}

// Running returns what the workers run now.
func Running(ctx context.Context, st store.Store) (*Slots, error) {
	now, err := read.BacklogOf(ctx, st, read.Quick)
	if err != nil {
		return nil, err
	}
	return slotsOf(ctx, st, now)
}

// Running is the function Running at the time of the report, so it doesn't count the deliveries again.
func (r *Report) Running(ctx context.Context) (*Slots, error) {
	state, st := read.SourceOf(r)
	return slotsOf(ctx, st, &state.Backlog)
}

func slotsOf(ctx context.Context, st store.Store, now *read.Backlog) (*Slots, error) {
	var running []store.Delivery
	for _, receiver := range now.Receivers {
		running = append(running, receiver.Runs...)
	}
	if err := read.ShowOutboxFields(ctx, st, running); err != nil {
		return nil, err
	}
	slots := &Slots{At: now.At, Receivers: []ReceiverSlots{}, Runs: []Run{}}
	slots.Slots, _ = now.Slots("")
	for _, delivery := range running {
		slots.Runs = append(slots.Runs, Run{Delivery: delivery, Lost: !now.IsAlive(delivery.ClaimedBy)})
	}
	slices.SortStableFunc(slots.Runs, func(a, b Run) int { return a.TakenAt.Compare(b.TakenAt) })
	for _, receiver := range now.Receivers {
		held := ReceiverSlots{Receiver: receiver.Key, Pause: now.PauseOf(receiver.Key), Limited: receiver.WithoutSlots()}
		held.Running = now.Hanging(receiver.Key)
		if receiver.Due > 0 {
			held.Waiting, held.WaitingSince = receiver.Due, cmp.Or(receiver.WaitsSince, receiver.Oldest)
			held.Estimated = receiver.Estimated
		}
		for _, run := range slots.Runs {
			if run.Receiver == receiver.Key && !run.Lost {
				held.Running++
				held.RunningSince = clock.EarliestSet(held.RunningSince, run.TakenAt)
			}
		}
		if held.Running > 0 || (held.Waiting > 0 && held.Pause == nil) {
			slots.Busy += held.Running
			slots.Receivers = append(slots.Receivers, held)
		}
	}
	slots.Busy = min(slots.Busy, slots.Slots) // some runs have ended, and their outcome is not written yet
	slices.SortStableFunc(slots.Receivers, func(a, b ReceiverSlots) int {
		return cmp.Or(cmp.Compare(b.Running, a.Running), cmp.Compare(b.Waiting, a.Waiting))
	})
	return slots, nil
}
