package sqldb

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Lock lets one transaction at a time do some work. It tries to take its lock without waiting, and then runs the reads
// with which that work begins. Their results count only if it reports true.
type Lock func(ctx context.Context, db Tables, reads ...Statement) (locked bool, err error)

// AdvisoryLock is PostgreSQL's Lock. The statement returns whether it got the lock, and shares the reads' round trip.
func AdvisoryLock(text string, args ...any) Lock {
	return func(ctx context.Context, db Tables, reads ...Statement) (bool, error) {
		var answers []bool
		err := db.Planned().WriteAndLock(ctx, append([]Statement{Query(&answers, scan.One, text, args...)}, reads...)...)
		return err == nil && answers[0], err
	}
}

// NamedLock is MySQL's Lock. It needs all of the names.
func NamedLock(names ...string) Lock {
	lock := Statement{Steps: func(in Locker, _ func(scan.Row) error) error { return in.LockNames(names) }}
	return func(ctx context.Context, db Tables, reads ...Statement) (bool, error) {
		switch err := db.WriteAndLock(ctx, lock); {
		case IsLocked(db, err):
			return false, nil
		case err != nil:
			return false, err
		}
		return true, db.Read(ctx, reads...)
	}
}

// FileLock is SQLite's Lock. A transaction already holds it, because it excludes all other writers.
func FileLock(ctx context.Context, db Tables, reads ...Statement) (bool, error) {
	return true, db.Read(ctx, reads...)
}

// LockWait says how a transaction waits for the locks of others. It is UsualWait, NoWait or a result of WaitUpTo.
type LockWait struct {
	limit   time.Duration
	givesUp bool
}

var (
	// UsualWait removes an earlier limit.
	UsualWait = LockWait{}

	// NoWait keeps a relay out of deadlocks, in which the server could end the application's transaction: a statement
	// fails if another transaction holds one of its keys. PostgreSQL's INSERT doesn't have NOWAIT, so there it is a limit
	// that is only long enough for the server's own locks, as when a table grows.
	NoWait = LockWait{limit: 5 * time.Millisecond, givesUp: true}
)

// WaitUpTo joins the queue of each lock, which is the only way to get a key that is always in use. The limit is at most
// a second. MySQL always waits for the whole second, because it doesn't have shorter limits.
func WaitUpTo(limit time.Duration) LockWait { return LockWait{limit: limit} }

// Limit returns the longest wait, or 0 for UsualWait.
func (w LockWait) Limit() time.Duration { return w.limit }
