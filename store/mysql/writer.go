package mysql

import (
	"database/sql"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"weak"
)

// writer is what all calls in one transaction share, even if they come through different stores.
type writer struct {
	// id marks the transaction's rows in the column session_id. The id of the connection wouldn't do, because a
	// proxy can make that up, and a restarted server uses it again while it is still rolling back the rows that have it.
	id         int64
	hasWritten atomic.Bool
	savepoints atomic.Int64 // how many are open
}

var writers sync.Map // by weak.Pointer[sql.Tx]

func writerOf(tx *sql.Tx) *writer {
	key := weak.Make(tx)
	found, isKnown := writers.LoadOrStore(key, &writer{id: rand.Int64() | 1<<62}) // above all ids of connections
	if !isKnown && tx != nil {
		runtime.AddCleanup(tx, writers.Delete, any(key))
	}
	return found.(*writer)
}

// writtenBy stands for @writer in a list of rows.
var writtenBy writerColumn

type writerColumn struct{}

// markWrite returns the value of @writer.
func (d *database) markWrite() int64 {
	if d.bound == nil {
		return 0
	}
	d.bound.writer.hasWritten.Store(true)
	return d.bound.writer.id
}
