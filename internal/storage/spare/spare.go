// Package spare keeps relays and workers going while the application holds all connections of a shared pool.
//
// Without a connection, leases expire, finished runs repeat, and no delivery starts. So a call that waits for a full
// pool also waits for one spare connection outside of it, and takes the first that is free. Heartbeats and checks take
// the same way as the work, because they would otherwise succeed while the work stands still.
//
// Waybill's own transactions, such as the one that fires a schedule, have a second spare connection. They can wait for a
// lock or call a targets function, and the extensions of leases must not wait behind that. A third one is for
// searches that are too slow for the first, such as the count of a large backlog that alerts depend on.
//
// Work that leaves the program's transaction has a fourth, because otherwise requests that all need a second connection
// would wait for each other for ever. If it leaves again, it gets yet another.
//
// All stores and queues on a pool share its spare connections. Each is a pool of size one with the configuration of the
// application's pool, so it has the same hooks.
package spare

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/storage/extraconn"
)

const (
	// firstWait is how long a call waits for a full pool alone, so that a short peak opens no connection.
	firstWait = 100 * time.Millisecond
	// nextWait replaces it while calls keep waiting, because each delivery needs several calls.
	nextWait = 10 * time.Millisecond
	// retryWait follows a failure of the spare connection, as when the server restarts or allows no more connections.
	retryWait = 500 * time.Millisecond
	// keepOpen is how long an unused spare connection stays. An idle worker calls the database every 10 s.
	keepOpen = 15 * time.Second
	// closeCheck is how long the spare connection can outlast the application's pool.
	closeCheck = 100 * time.Millisecond
)

// The extensions of all leases wait behind a call on the spare connection. So each call there has one of these limits.
const (
	// LockLimitSQL is an element of a select list. It ends the waits for locks until the end of the transaction.
	LockLimitSQL = `set_config('lock_timeout', '100ms', true)`
	// BeginSQL begins a transaction with that limit. It needs its own round trip, because pgx prepares all statements of
	// a batch before it runs the first, and preparing waits for locks too.
	BeginSQL = `BEGIN ISOLATION LEVEL READ COMMITTED; SELECT ` + LockLimitSQL
	// Timeout is for calls outside of such a transaction.
	Timeout = time.Second
)

// spare is the spare connection of a pool.
type spare struct {
	pool    *pgxpool.Pool
	asking  chan struct{} // has room for the one call that asks this pool, and guards retryAt
	retryAt time.Time

	activity *activity // of the application's pool

	waiting   int       // calls
	neededAt  time.Time // when the last call stopped waiting
	fullSince time.Time // zero if the last call did not wait
}

// key names one of the spare connections of an application's pool.
type key struct {
	pool    *pgxpool.Pool
	purpose purpose
}

type purpose int

const (
	forCalls purpose = iota
	forTx
	forSlowSearches // greater values are for the depths of AcquireSecond
)

var (
	mu     sync.Mutex // guards spares, and the last three fields of its values
	spares = map[key]*spare{}
)

// Acquire returns a connection of the pool, or else the spare one. It returns only the errors of the pool.
func Acquire(ctx context.Context, pool *pgxpool.Pool) (conn *pgxpool.Conn, isSpare bool, err error) {
	return acquire(ctx, key{pool, forCalls})
}

// AcquireForTx is Acquire with the spare connection for transactions, which needs no limits.
func AcquireForTx(ctx context.Context, pool *pgxpool.Pool) (*pgxpool.Conn, error) {
	conn, _, err := acquire(ctx, key{pool, forTx})
	return conn, err
}

// AcquireForSlowSearch is Acquire with the spare connection for slow searches, which needs no limits either.
func AcquireForSlowSearch(ctx context.Context, pool *pgxpool.Pool) (*pgxpool.Conn, error) {
	conn, _, err := acquire(ctx, key{pool, forSlowSearches})
	return conn, err
}

// AcquireSecond is Acquire for a program that is already holding depth connections, as txchain.Depth counts them.
func AcquireSecond(ctx context.Context, pool *pgxpool.Pool, depth int) (*pgxpool.Conn, error) {
	conn, _, err := acquire(ctx, key{pool, forSlowSearches + purpose(depth)})
	return conn, err
}

func acquire(ctx context.Context, k key) (conn *pgxpool.Conn, isSpare bool, err error) {
	pool, wait := k.pool, firstWait
	if !FullSince(pool).IsZero() && IsFull(pool) {
		wait = nextWait
	}
	ctx, endRace := context.WithCancel(ctx)
	defer endRace()
	var spareConn *pgxpool.Conn
	wasFull, spareDone, poolFailed := false, make(chan struct{}), make(chan bool, 1)
	trySpare := time.AfterFunc(wait, func() {
		defer close(spareDone)
		if wasFull = awaitFull(ctx, pool, wait); !wasFull {
			return
		}
		if spareConn = acquireSpare(ctx, k); spareConn != nil {
			cancelWait(pool, func() bool {
				endRace()
				return <-poolFailed
			})
		}
	})
	conn, err = pool.Acquire(ctx)
	poolFailed <- err != nil
	if !trySpare.Stop() {
		endRace()
		<-spareDone
	}
	switch {
	case conn == nil && spareConn == nil:
		return nil, false, err
	case conn == nil:
		conn, isSpare = spareConn, true
	case spareConn != nil:
		spareConn.Release()
	}
	recordWait(pool, wasFull)
	return conn, isSpare, nil
}

// awaitFull waits until the pool is full, and returns false if ctx ends first. Until then the call only waits for a
// login, and that of the spare connection would be no faster.
func awaitFull(ctx context.Context, pool *pgxpool.Pool, gap time.Duration) bool {
	for !IsFull(pool) {
		if !clock.Sleep(ctx, gap) {
			return false
		}
	}
	return true
}

// IsFull reports whether all connections of a pool are in use.
func IsFull(pool *pgxpool.Pool) bool {
	stat := pool.Stat()
	return stat.AcquiredConns() == stat.MaxConns()
}

// acquireSpare tries until ctx ends, and then returns nil.
func acquireSpare(ctx context.Context, k key) *pgxpool.Conn {
	s, err := join(k)
	if err != nil {
		return nil
	}
	defer s.leave()
	select {
	case s.asking <- struct{}{}:
		defer func() { <-s.asking }()
	case <-ctx.Done():
		return nil
	}
	for clock.Sleep(ctx, time.Until(s.retryAt)) {
		conn, err := s.pool.Acquire(ctx)
		if err == nil || ctx.Err() != nil {
			return conn
		}
		s.retryAt = time.Now().Add(retryWait)
	}
	return nil
}

// join returns the spare of a pool, which stays open until leave is called.
func join(k key) (*spare, error) {
	mu.Lock()
	defer mu.Unlock()
	if spares[k] == nil {
		single, err := extraconn.Single(k.pool)
		if err != nil {
			return nil, err
		}
		spares[k] = &spare{pool: single, asking: make(chan struct{}, 1), activity: newActivity(k.pool)}
		go spares[k].closeAfterUse(k)
	}
	spares[k].waiting++
	return spares[k], nil
}

func (s *spare) leave() {
	mu.Lock()
	defer mu.Unlock()
	s.waiting--
	s.neededAt = time.Now()
}

// closeAfterUse closes the spare connection when no call needs it any more. It polls, because the application's pool
// does not report its Close.
func (s *spare) closeAfterUse(k key) {
	for !s.removeIfUnused(k) {
		time.Sleep(closeCheck)
		Activity(k.pool) // keeps its times current
	}
	s.pool.Close()
}

func (s *spare) removeIfUnused(k key) bool {
	mu.Lock()
	defer mu.Unlock()
	poolClosed := k.pool.Stat().TotalConns() == 0
	if s.waiting > 0 || (!poolClosed && time.Since(s.neededAt) < keepOpen) {
		return false
	}
	delete(spares, k)
	return true
}

func recordWait(pool *pgxpool.Pool, waited bool) {
	mu.Lock()
	defer mu.Unlock()
	switch s := spares[key{pool, forCalls}]; {
	case s == nil:
	case !waited:
		s.fullSince = time.Time{}
	case s.fullSince.IsZero():
		s.fullSince = time.Now()
	}
}

// FullSince returns since when each call has waited for the full pool. It is zero if the last call did not wait.
func FullSince(pool *pgxpool.Pool) time.Time {
	mu.Lock()
	defer mu.Unlock()
	if s := spares[key{pool, forCalls}]; s != nil {
		return s.fullSince
	}
	return time.Time{}
}

// Reset is pool.Reset for a pool and its spare connections.
func Reset(pool *pgxpool.Pool) {
	pool.Reset()
	mu.Lock()
	defer mu.Unlock()
	for k, s := range spares {
		if k.pool == pool {
			s.pool.Reset()
		}
	}
}
