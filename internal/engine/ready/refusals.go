package ready

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// A full disk refuses only the writes that need a new page, and a grant can be missing for one table. No test write
// shows that, so a process remembers the errors of its claims, takes, acks and heartbeats.
const (
	refusedAfter = 15 * time.Second // a switchover is faster
	refusedFor   = 30 * time.Second // after the last error; relays and workers try again sooner
)

// Refusals has the writes that a database has refused to this process. A nil value remembers nothing.
type Refusals struct {
	mu          sync.Mutex
	first, last time.Time
	text        string
}

// Note remembers an error if it is a refusal.
func (r *Refusals) Note(err error) {
	text := refusalIn(err)
	if r == nil || text == "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.last) > refusedFor {
		r.first = time.Now()
	}
	r.last, r.text = time.Now(), text
}

// Current returns the database's error while refusals continue, or "".
func (r *Refusals) Current() string {
	if r == nil {
		return ""
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last.Sub(r.first) < refusedAfter || time.Since(r.last) > refusedFor {
		return ""
	}
	return r.text
}

type (
	postgresError interface {
		error
		SQLState() string
	}
	sqliteError interface {
		error
		Code() int
	}
)

func refusalIn(err error) string {
	states := []string{"25006", "53100", "42501"} // a read-only transaction, a full disk, and a missing grant
	if e, ok := errors.AsType[postgresError](err); ok && slices.Contains(states, e.SQLState()) {
		return e.Error()
	}
	const readOnly, full, failedWrite = 8, 13, 778 // the last one is the result of a limit on the file's size
	e, ok := errors.AsType[sqliteError](err)
	if ok && (e.Code()&0xff == readOnly || e.Code() == full || e.Code() == failedWrite) {
		return e.Error()
	}
	return ""
}
