package spare

import (
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

// activity notes when the counters of a pool have last changed. A pool doesn't say whose wait has failed, and each call
// that takes a spare connection cancels its own wait, so those have to be left out.
type activity struct {
	mu                      sync.Mutex
	acquired, cancelled     int64
	handedOutAt, timedOutAt time.Time
}

func newActivity(pool *pgxpool.Pool) *activity {
	stat := pool.Stat()
	return &activity{acquired: stat.AcquireCount(), cancelled: stat.CanceledAcquireCount()}
}

// activityOf returns nil unless the pool has recently been full.
func activityOf(pool *pgxpool.Pool) *activity {
	mu.Lock()
	defer mu.Unlock()
	if s := spares[key{pool: pool}]; s != nil {
		return s.activity
	}
	return nil
}

// Activity returns when a full pool has last handed out a connection, and when a caller has last given up waiting for
// one. The times can be late by closeCheck.
func Activity(pool *pgxpool.Pool) (handedOutAt, timedOutAt time.Time) {
	a := activityOf(pool)
	if a == nil {
		return time.Time{}, time.Time{}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	stat := pool.Stat()
	if n := stat.AcquireCount(); n > a.acquired {
		a.acquired, a.handedOutAt = n, time.Now()
	}
	if n := stat.CanceledAcquireCount(); n > a.cancelled {
		a.cancelled, a.timedOutAt = n, time.Now()
	}
	return a.handedOutAt, a.timedOutAt
}

// cancelWait ends one of Waybill's waits for the pool, so that it doesn't count as a timeout. cancel returns once the
// pool has answered, and reports whether the wait has failed.
func cancelWait(pool *pgxpool.Pool, cancel func() bool) {
	a := activityOf(pool)
	if a == nil {
		cancel()
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if cancel() {
		a.cancelled = min(a.cancelled+1, pool.Stat().CanceledAcquireCount())
	}
}
