package postgres

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/connect/primary"
)

// FollowPrimary prepares a new pool for failovers. Call it last before pgxpool.NewWithConfig.
// Of several hosts, the pool then uses the one that accepts writes. It closes its connections to a
// silent server once another one accepts writes. NewFromURL and the commands do this themselves.
func FollowPrimary(config *pgxpool.Config) { primary.Follow(config) }

// After a switchover, the connections of the pool can still lead to the old primary, which
// accepts no writes or shuts down. New connections reach the new primary.

// reconnectInterval limits how often the pool's connections are replaced, because every call
// fails during a switchover.
const reconnectInterval = 3 * time.Second

// reconnects is when the connections were last replaced.
type reconnects struct {
	mu   sync.Mutex
	last time.Time
}

func (r *reconnects) allow(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.last.IsZero() && now.Sub(r.last) < reconnectInterval {
		return false
	}
	r.last = now
	return true
}

// reconnectAfter replaces the pool's connections if an error says that the server cannot be
// used. Connections in use are closed when they are returned. This also concerns a pool of the
// application, which could not write through these connections either.
func (o *operations) reconnectAfter(err error) {
	if o.pool != nil && isUnusable(err) && o.reconnects.allow(time.Now()) {
		o.pool.Reset()
	}
}

// isUnusable reports whether the server accepts no writes, or no connections. The end of one
// session (57P01) says nothing about the others.
func isUnusable(err error) bool {
	// 25006 is a read-only transaction. The others are a crash, and a start or shutdown.
	return errors.Is(err, errStandby) || errors.Is(err, errReadOnly) ||
		slices.Contains([]string{"25006", "57P02", "57P03"}, sqlState(err))
}
