package sqlite

import (
	"context"
	"database/sql/driver"
	"errors"

	"github.com/waybill-go/waybill/store/internal/join"
)

// A call that has left its program's transaction would wait for the write lock until it times out, and so would all other
// writers. But that transaction may only be reading, so its connection has to say whether it has the lock.

var errLeft = errors.New("SQLite only has one writer, and the transaction that this call has left with " +
	"waybill.WithTx(ctx, nil) is still open: make the call after that transaction has ended, " +
	"or in a goroutine with context.Background()")

// lockProbe is an argument that the connections of this package refuse with a lockAnswer.
type lockProbe struct{}

type lockAnswer bool

func (lockAnswer) Error() string { return "the connection has answered whether it has the write lock" }

// refuseLeft returns errLeft if the context has left a transaction that has the write lock.
func refuseLeft(ctx context.Context, pool join.SQLPool) error {
	for _, tx := range pool.Left(ctx) {
		if _, err := tx.Exec(`SELECT 1`, lockProbe{}); errors.Is(err, lockAnswer(true)) {
			return errLeft
		}
	}
	return nil
}

// runBesideLeft is runScript that doesn't wait for such a transaction. Only SQLite can tell whether a statement writes.
func runBesideLeft[T any](
	ctx context.Context, c *conn, text string, args []driver.NamedValue,
	run func(context.Context, string, []driver.NamedValue) (T, error),
) (result T, err error) {
	if c.isInTx || refuseLeft(ctx, c.connector.pool) == nil || c.setBusyTimeout(0) != nil {
		return runScript(ctx, c, text, args, run)
	}
	defer c.setBusyTimeout(c.connector.timeout)
	if result, err = runScript(ctx, c, text, args, run); isBusy(err) {
		err = errLeft
	}
	return result, err
}
