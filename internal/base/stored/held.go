package stored

import (
	"crypto/sha256"
	"encoding/binary"
	"time"
)

// Key stands for a target. It is also the available_at of the target's held rows, in microseconds.
//
// A due row that may not start yet, because of order or a limit, is held. Claims must skip such rows
// without reading them, and must find the next rows of one key. A column with its own index would do that,
// but would make each write of a delivery more expensive. With a time in the far future,
// the index of due rows has each key's rows together and in order.
//
// Two targets with the same Key share their order and their limits. With Flow.Latest they replace each other's rows.
type Key int64

const (
	// OwnKey is the first instant of the year 5000. It stands for the whole receiver.
	OwnKey Key = 95_617_584_000_000_000
	// EndKey is after all keys.
	EndKey = OwnKey + 1<<56 + 1
)

// KeyOf returns the key of a target: the first 56 bits of its digest, after OwnKey.
func KeyOf(target string) Key {
	return OwnKey + 1 + Key(binary.BigEndian.Uint64(TargetDigest(target))>>8)
}

// TargetDigest stands for a target in indexes, because a target can be longer than an index entry.
func TargetDigest(target string) []byte {
	digest := sha256.Sum256([]byte(target))
	return digest[:]
}

// Time returns the available_at of the key's held rows.
func (k Key) Time() time.Time { return time.UnixMicro(int64(k)).UTC() }

// IsHeld reports whether a pending row is held. A program can schedule a delivery for the same
// years that keys use. Then both times are equal, and the row is not held.
func IsHeld(availableAt, dueAt time.Time) bool {
	return availableAt.After(OwnKey.Time()) && availableAt.Before(EndKey.Time()) && !availableAt.Equal(dueAt)
}

// These are OwnKey, EndKey and IsHeld in SQL. They are literals, because a planner chooses an index by them.
const (
	PostgresOwnKey = `'5000-01-01 00:00:00+00'::timestamptz`
	PostgresEndKey = `'7283-05-31 22:20:37.927937+00'::timestamptz`
	PostgresIsHeld = `(available_at > ` + PostgresOwnKey + ` AND available_at < ` + PostgresEndKey +
		` AND available_at <> due_at)`

	MicrosOwnKey = `95617584000000000`
	MicrosEndKey = `167675178037927937`
	MicrosIsHeld = `(available_at > ` + MicrosOwnKey + ` AND available_at < ` + MicrosEndKey + ` AND available_at <> due_at)`
)

// These expressions are for a row of table delivery.
const (
	// The next attempt is when a pending row is due, even if it is held.
	PostgresNextAttempt = `CASE WHEN ` + PostgresIsHeld + ` THEN due_at ELSE available_at END`
	MicrosNextAttempt   = `CASE WHEN ` + MicrosIsHeld + ` THEN due_at ELSE available_at END`

	// OwedStatus is its waybill.Status. A claimed row is queued until a worker has taken its message.
	OwedStatus = `CASE WHEN status = 'pending' THEN 'pending' WHEN taken_at IS NULL THEN 'queued' ELSE 'running' END`
)
