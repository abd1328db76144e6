package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/store/internal/quiet"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// pools share Options.MaxConns. One pool would not do, because receivers need the settings of the program's DSN, and
// because a call in the program's transaction must not queue behind calls that are waiting for that transaction.
//
// The pool transactions serves OnTx runs, FireNow, the relay's services and operators' actions, and gets up to about
// three quarters of the limit. The store's own statements run at READ COMMITTED and can share a round trip. Calls from
// inside the program's transaction can always use the reserve, whose statements only look up keys and subscriptions and
// never wait for that transaction's locks. Without MaxConns, OnTx runs don't count towards the limit, and room.go sizes
// their pool.
type pools struct {
	config   *mysql.Config // as the program has given it
	registry *waybill.Registry
	timeout  time.Duration

	steps        *sql.DB // for the store's own statements; it can use whatever transactions doesn't have open
	reserve      *sql.DB // one connection that stays open, so that Fire works even when the server is full
	transactions *sql.DB // with the program's settings
	runs         *sql.DB // for OnTx receivers; it is transactions if the program has set a limit
	session      *sql.DB // one connection for HoldSession

	open     chan struct{} // has an element for each open connection, except for the reserve and unlimited runs
	forSteps chan int      // holds the limit of steps, and serves as its lock
	waiting  chan struct{} // has an element for each FireNow that may wait for a key
	forRuns  atomic.Int64  // the connections of runs; unlike the pool's own count, only those that the server has accepted
	resets   atomic.Int64  // see conn
	refusals ready.Refusals
	quiet    quiet.Gate
}

const (
	defaultConns = 8
	fewestConns  = 6

	// idleTime is below each wait_timeout of the pools, so the server never closes a connection that is about to be used.
	idleTime = 30 * time.Second
	// lifetime makes connections follow an address that has moved to another server.
	lifetime = 10 * time.Minute
	// maxSetting is a time that each setting of each server accepts.
	maxSetting = 20 * 24 * time.Hour
)

// ownSettingsSQL replaces what the server or the DSN has set. wait_timeout ends the transaction of a lost client, which
// would otherwise lock its rows for eight hours. A server keeps running a query after its client has left, so queries
// have a limit too. MariaDB would turn a long list of ids into a join, and MySQL would report yesterday's counters.
const ownSettingsSQL = string(committed) + `;
SET autocommit = 1, completion_type = 0, sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', sql_safe_updates = 0,
    sql_select_limit = 18446744073709551615, innodb_lock_wait_timeout = %[1]d, lock_wait_timeout = %[1]d, wait_timeout = %[2]d
    /*!80000 , max_execution_time = %[3]d000, information_schema_stats_expiry = 0 */
    /*M! , max_statement_time = %[3]d, in_predicate_conversion_threshold = 0 */`

func newPools(config *mysql.Config, reg *waybill.Registry, timeout time.Duration, maxConns int) (*pools, error) {
	if _, err := mysql.NewConnector(config); err != nil { // checks what Configure has set
		return nil, err
	}
	limit := cmp.Or(maxConns, defaultConns)
	own := config.Clone()
	own.MultiStatements, own.ClientFoundRows, own.RejectReadOnly = true, true, false
	patient := own.Clone()
	patient.ReadTimeout, patient.WriteTimeout, patient.CheckConnLiveness = 0, 0, true
	p := &pools{config: config, registry: reg, timeout: timeout, open: make(chan struct{}, limit-1), forSteps: make(chan int, 1)}
	open := func(from connector, size int) *sql.DB {
		pool := sql.OpenDB(from)
		pool.SetMaxOpenConns(size)
		pool.SetMaxIdleConns(size)
		if from.use != asReserve {
			pool.SetConnMaxIdleTime(idleTime)
			pool.SetConnMaxLifetime(lifetime)
		}
		return pool
	}
	long := rows.LongTimeout(timeout)
	settings := func(idle time.Duration) string {
		return fmt.Sprintf(ownSettingsSQL, seconds(timeout), seconds(idle), seconds(long))
	}
	p.forSteps <- limit - 1
	p.steps = open(connector{own, p, forSteps, settings(p.longestIdleStep())}, limit-1)
	p.reserve = open(connector{own, p, asReserve, settings(maxSetting)}, 1)
	p.transactions = open(connector{config, p, forTransactions, ""}, limit-2-max(2, limit/4))
	if p.runs = p.transactions; maxConns == 0 { // workers limit these: see RoomForRuns
		p.runs = open(connector{config, p, forRuns, ""}, math.MaxInt)
	}
	p.session = open(connector{patient, p, forSession, settings(time.Hour)}, 1) // outlasts a cut of the network
	p.waiting = make(chan struct{}, p.transactions.Stats().MaxOpenConnections/2)
	return p, nil
}

func (p *pools) longestIdleStep() time.Duration { return max(rows.LongTimeout(p.timeout), 2*idleTime) }

// seconds rounds up, because settings have whole seconds.
func seconds(length time.Duration) int64 { return int64(math.Ceil(min(length, maxSetting).Seconds())) }

func (p *pools) close() {
	for _, pool := range []*sql.DB{p.steps, p.reserve, p.transactions, p.runs, p.session} {
		_ = pool.Close() // a broken connection is closed too
	}
}

func (d *database) FreeConnection() {
	if d.bound != nil && d.bound.conn != nil {
		_ = d.bound.conn.Close() // it may be closed already
	}
}

// admit waits until another connection fits into the limit. The other pools take their room from steps, and never the
// other way round, so that two busy pools don't keep closing each other's connections.
func (p *pools) admit(ctx context.Context, use connUse) (leave func(), err error) {
	resize := func(by int) {
		if use != forSteps {
			size := <-p.forSteps + by
			p.steps.SetMaxOpenConns(size)
			p.steps.SetMaxIdleConns(size - p.steps.Stats().InUse) // closes the idle ones that no longer fit
			p.steps.SetMaxIdleConns(size)
			p.forSteps <- size
		}
	}
	resize(-1)
	select {
	case p.open <- struct{}{}:
		return func() { <-p.open; resize(+1) }, nil
	case <-ctx.Done():
		resize(+1)
		return nil, ctx.Err()
	}
}

// enterWaiting reports whether it has added an element to waiting.
func (p *pools) enterWaiting(ctx context.Context, patience time.Duration) bool {
	select {
	case p.waiting <- struct{}{}:
		return true
	default:
	}
	select {
	case p.waiting <- struct{}{}:
		return true
	case <-time.After(patience):
	case <-ctx.Done():
	}
	return false
}

func (p *pools) openSteps() int { return p.steps.Stats().OpenConnections }

// connFor returns a connection for a call. Calls from inside a transaction can always fall back on the reserve. Those that
// search try to do without it, because calls with keys would wait for them.
func (p *pools) connFor(ctx context.Context, call callKind) (*sql.Conn, error) {
	const patience = 200 * time.Millisecond
	isFull := func(pool *sql.DB) bool { return pool.Stats().InUse >= pool.Stats().MaxOpenConnections }
	switch {
	case call == ownCall:
		return p.steps.Conn(ctx)
	case call == sideSearch, isFull(p.reserve) && !isFull(p.steps):
		wait, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		if conn, err := p.steps.Conn(wait); err == nil {
			return conn, nil
		}
	}
	conn, err := p.reserve.Conn(ctx)
	if isServerFull(err) && p.steps.Stats().OpenConnections > 0 { // the reserve was lost, as in a restart of the server
		return p.steps.Conn(ctx)
	}
	return conn, err
}
