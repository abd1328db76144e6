// Package relayed describes how a relay fires or plans an event, as opposed to an application. The description travels
// in the context, for the reason that package hint gives. It cannot be a hint, because the root package needs it.
package relayed

import (
	"context"
	"errors"
	"time"

	"github.com/waybill-go/waybill/internal/base/panics"
)

// WriteLockFor is how long functions may run while a relay holds SQLite's write lock. The rest of a second is for
// the rollback.
const WriteLockFor = 800 * time.Millisecond

// WritersPause is the part of each second that PauseForWriters leaves free.
const WritersPause = time.Second / 4

// PauseForWriters returns how long a relay waits before its next transaction on SQLite, so that the last quarter of each
// second is left to other writers. A program that waits for the write lock tries only every 100 ms, so it could miss each
// gap between two transactions. The time of day makes all relays of the file pause together.
func PauseForWriters(now time.Time) time.Duration {
	left := time.Second - time.Duration(now.Nanosecond())
	if left > WritersPause {
		return 0
	}
	return left
}

// Firing is the description. The zero value is a Fire of the application.
type Firing struct {
	// OnBehalf is set if the events' producer can't be given an error, because its transaction has ended or it has only
	// sent a message. A target whose unique key is in use then goes without a delivery, and the event isn't refused.
	OnBehalf bool
	// Subscribed is set for incoming rows. It reports whether a receiver has a subscription to an event.
	Subscribed func(receiver, event string) bool
	// Planned is set for the event after a batch, which the program has planned.
	Planned bool
	// IsFailure is set for a failure event.
	IsFailure bool
	// Deadline ends the wait for key and targets functions, unless it is zero. See Call.
	Deadline time.Time
	// Guard is set for a failure event, and by the RabbitMQ Inbox.
	Guard Guard
	// OwnTransaction is set while Waybill begins and uses a transaction for one of its own steps. Such a transaction
	// doesn't wait for the application's pool, and its acks don't wait for locked rows.
	OwnTransaction bool
}

// Guard surrounds the planning of each receiver that has a key or targets function. Instead of calling plan, it can set
// the receiver aside, which gives that receiver a placeholder.
type Guard func(ctx context.Context, receiver string, plan func(context.Context) error) (setAside bool, err error)

type key struct{}

// With returns a context that has the description.
func With(ctx context.Context, firing Firing) context.Context {
	return context.WithValue(ctx, key{}, firing)
}

// Own returns the context for a transaction of one of Waybill's own steps. It also begins while the application holds all
// connections of the pool.
func Own(ctx context.Context) context.Context { return With(ctx, Firing{OwnTransaction: true}) }

// From returns the description in a context.
func From(ctx context.Context) Firing {
	firing, _ := ctx.Value(key{}).(Firing)
	return firing
}

// ErrSlow is the error of Call at its deadline. The function may still be running, so its transaction must end.
var ErrSlow = errors.New("the key or targets function did not return in time")

// Call calls a function of the program, and stops waiting for it at the deadline. A context would not be enough,
// because a key function has none.
func Call[T any](ctx context.Context, deadline time.Time, f func(context.Context) (T, error)) (T, error) {
	limited, cancel := context.WithDeadline(With(ctx, Firing{}), deadline)
	defer cancel()
	var value, none T
	done := make(chan error, 1)
	go func() {
		err := errors.New("the function ended its goroutine")
		defer func() { done <- err }()
		defer panics.Catch(&err)
		value, err = f(limited)
	}()
	select {
	case err := <-done:
		if err == nil || limited.Err() == nil {
			return value, err
		}
	case <-limited.Done():
	}
	if err := ctx.Err(); err != nil {
		return none, err
	}
	return none, ErrSlow
}
