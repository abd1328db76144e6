package ready

import (
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// A full disk refuses only the writes that need a new page, and a grant can be missing for one table. No test write
// shows that, so a process remembers the results of its own writes.
const (
	refusedAfter = 15 * time.Second // a switchover is faster
	refusedFor   = 30 * time.Second // after the last error; relays and workers try again sooner
)

// Write is a kind of write. One kind can be refused while the others succeed.
type Write int

// The kinds of writes.
const (
	Claim Write = iota
	Take
	Ack
	Heartbeat
	writes
)

// Refusals has the writes that a database has refused to this process. A nil value remembers nothing.
type Refusals struct {
	mu     sync.Mutex
	byKind [writes]refusal

	connections refusal
}

// refusal is a series of errors without a success between them.
type refusal struct {
	first, last time.Time
	text        string
}

func (r *refusal) add(text string) {
	if time.Since(r.last) > refusedFor {
		r.first = time.Now()
	}
	r.last, r.text = time.Now(), text
}

func (r *refusal) continues() bool {
	return r.last.Sub(r.first) >= refusedAfter && time.Since(r.last) <= refusedFor
}

// Note records the result of a write. A claim without rows is no success, because it writes nothing.
func (r *Refusals) Note(kind Write, err error) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	series := &r.byKind[kind]
	if err == nil {
		*series = refusal{}
	} else if answer := sqldb.AnswerIn(err); answer.Kind == sqldb.NoWrites || answer.Kind == sqldb.NoPermission {
		series.add(answer.Text)
	}
}

// Current returns the database's error while refusals continue, or "".
func (r *Refusals) Current() string {
	if r == nil {
		return ""
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, series := range r.byKind {
		if series.continues() {
			return series.text
		}
	}
	return ""
}

// NoteConnectionLimit records that the server has refused a connection because of a limit. A success does not end the
// series, because a server at its limit accepts a connection whenever another one closes.
func (r *Refusals) NoteConnectionLimit(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.connections.add(text)
}

// ConnectionLimit returns the error and its remedy while the server keeps refusing connections, or "".
func (r *Refusals) ConnectionLimit() string {
	if r == nil {
		return ""
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.connections.continues() {
		return r.connections.text
	}
	return ""
}
