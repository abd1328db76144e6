package sqldb

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// An action such as a replay locks many rows, and the application's transaction can need several of them in any order.
// So no order of locks keeps the two out of a deadlock, and the server may then end the application's transaction. And
// while the action waits for one long transaction, all others would wait for the rows that it already holds. Therefore an
// action yields: it waits for a lock only long enough for a relay or worker to commit, and otherwise rolls back and starts
// again. It has to end its whole transaction, because MySQL keeps its locks after a rollback to a savepoint.

type yieldKey struct{}

// Yields reports whether ctx is that of an action in Yield. A store then limits its waits for locks.
func Yields(ctx context.Context) bool { return ctx.Value(yieldKey{}) != nil }

// Yield calls an action until it meets no lock, or until limit has passed. After an error, the action must have changed
// nothing. If the store is inside a transaction, only its owner can start again, so Yield just calls the action.
func Yield[T any](
	ctx context.Context, st interface{ InTransaction() bool }, limit time.Duration, action func(context.Context) (T, error),
) (T, error) {
	if st.InTransaction() || Yields(ctx) {
		return action(ctx)
	}
	ctx = context.WithValue(ctx, yieldKey{}, true)
	const firstPause, longestPause = 10 * time.Millisecond, 400 * time.Millisecond
	for pause, end := firstPause, time.Now().Add(limit); ; pause = min(2*pause, longestPause) {
		result, err := action(ctx)
		if kind := KindOf(err); kind != LockTimeout && kind != Deadlock {
			return result, err
		}
		if !time.Now().Before(end) {
			return result, fmt.Errorf("%w: %w", err, context.DeadlineExceeded)
		}
		select {
		case <-time.After(pause/2 + rand.N(pause/2)): // two actions that have met must not start together again
		case <-ctx.Done():
			return result, fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}
