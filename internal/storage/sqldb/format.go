package sqldb

import "github.com/waybill-go/waybill/internal/base/stored"

// Format9 is the name to pass to Tables.Knows and Tables.Has for any column of PostgreSQL's format 9, which is format 8
// in SQLite and 4 in MySQL. A store only reports a format once its migration is complete.
const Format9 = "history.has_expired"

// IfFormat9 returns the SQL for tables that have that format, or else the SQL for older ones.
func IfFormat9(db Tables, current, older string) string {
	if db.Knows(Format9) {
		return current
	}
	return older
}

// HasExpired returns the condition for a row of the history that records an expiry.
func HasExpired(db Tables) string {
	// An operator's cancel copies the last error, but doesn't set enqueued_at.
	const byError = `(outcome IN ('cancelled', 'failed') AND enqueued_at IS NOT NULL AND error LIKE '` + stored.Expired + `%')`
	return IfFormat9(db, `COALESCE(has_expired, `+byError+`)`, byError)
}

// BlocksKey returns the condition for a failed row of the history that holds up its ordered key. An expired member of a
// batch can become failed before its key has moved on, but an expiry never blocks a key.
func BlocksKey(db Tables) string { return `NOT ` + HasExpired(db) }

// CancelledSums returns the sums of the three columns in which table tally counts cancelled deliveries.
func CancelledSums(db Tables) string {
	return IfFormat9(db, `sum(expired_deliveries), sum(cancelled), sum(withdrawn)`, `0, 0, 0`)
}

// DeferredAs returns the store.Deferral of a row of the history.
func DeferredAs(db Tables) string { return IfFormat9(db, `COALESCE(deferred_as, '')`, `''`) }

// HasFailed returns the condition for a row of the history that operators see as an error.
func HasFailed(db Tables) string {
	return `(outcome IN ('retry', 'failed')` + IfFormat9(db, ` OR deferred_as = 'unavailable'`, ``) + `)`
}
