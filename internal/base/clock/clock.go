// Package clock waits, and compares times.
package clock

import (
	"context"
	"slices"
	"time"
)

// Sleep waits for a time, or until ctx ends. It reports whether ctx has not ended.
func Sleep(ctx context.Context, length time.Duration) bool { return Signal(nil).Wait(ctx, length) }

// Signal ends the wait of one goroutine. Signals that are sent before its next wait count as one.
type Signal chan struct{}

// NewSignal returns a Signal that is not sent yet.
func NewSignal() Signal { return make(Signal, 1) }

// Send never blocks.
func (s Signal) Send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Wait returns after a signal, after the limit, or when ctx ends. It reports whether ctx has not ended.
func (s Signal) Wait(ctx context.Context, limit time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-s:
	case <-time.After(limit):
	}
	return ctx.Err() == nil
}

// HasPassed reports whether a deadline has passed by the monotonic clock or by the wall clock. The monotonic clock
// alone is not enough, because it stands still while the machine is suspended.
func HasPassed(deadline time.Time) bool {
	now := time.Now()
	return !now.Before(deadline) || !now.Round(0).Before(deadline)
}

// Latest returns the last of the times.
func Latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// Earliest returns the first of the times. The zero time is before all others.
func Earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }

// EarliestSet is Earliest where the zero time means "none". It returns zero only if all times are zero.
func EarliestSet(times ...time.Time) (first time.Time) {
	for _, t := range times {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	return first
}
