package mysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/ready"
	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// pools are the connections of a store. Each opens them on demand, and closes idle ones.
type pools struct {
	config *mysql.Config // as the program has given it

	// steps runs the store's own statements, at READ COMMITTED and several in one round trip.
	steps *sql.DB
	// side serves calls inside a transaction, which must not wait for a connection behind calls that wait for that
	// transaction. So its statements never wait for one.
	side *sql.DB
	// subscriptions is for the read of each Fire, which must not wait behind the searches of side.
	subscriptions *sql.DB
	// transactions has the settings of the program's DSN, because receivers and targets functions run their queries there.
	// It has no limit, because workers have their slots.
	transactions *sql.DB
	// firing limits the connections that FireNow takes from transactions.
	firing chan struct{}

	refusals *ready.Refusals
}

const (
	stepConns   = 8
	sideConns   = 4
	firingConns = 8

	// idleTime is below each wait_timeout of the pools, so the server never closes a connection that is about to be used.
	idleTime = 30 * time.Second
	// lifetime makes connections follow an address that has moved to another server.
	lifetime = 10 * time.Minute
	// sideLockWait is enough for the statements of other side connections, and for the deletion of old keys.
	sideLockWait = 2 * time.Second
)

// ownSettingsSQL replaces what the server or the DSN has set. wait_timeout ends the transaction of a lost client, which
// would otherwise lock its rows for eight hours. A server keeps running a query after its client has left, so queries
// have a limit too. MariaDB would turn a long list of ids into a join, and MySQL would report yesterday's counters.
const ownSettingsSQL = `
SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED;
SET autocommit = 1, completion_type = 0, sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', sql_safe_updates = 0,
    sql_select_limit = 18446744073709551615, innodb_lock_wait_timeout = %[1]d, lock_wait_timeout = %[1]d, wait_timeout = %[2]d
    /*!80000 , max_execution_time = %[3]d000, information_schema_stats_expiry = 0 */
    /*M! , max_statement_time = %[3]d, in_predicate_conversion_threshold = 0 */`

func newPools(config *mysql.Config, reg *waybill.Registry, timeout time.Duration) (*pools, error) {
	own := config.Clone()
	own.MultiStatements, own.ClientFoundRows = true, true
	ownConns, err := mysql.NewConnector(own)
	if err != nil {
		return nil, err
	}
	programsConns, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	refusals, resets := &ready.Refusals{}, new(atomic.Int64)
	open := func(from driver.Connector, size int, setup string) *sql.DB {
		pool := sql.OpenDB(connector{
			Connector: from, config: config, registry: reg, setup: setup, timeout: timeout, refusals: refusals, resets: resets,
		})
		pool.SetMaxOpenConns(size)
		pool.SetMaxIdleConns(math.MaxInt)
		pool.SetConnMaxIdleTime(idleTime)
		pool.SetConnMaxLifetime(lifetime)
		return pool
	}
	long := rows.LongTimeout(timeout)
	abandoned := seconds(max(long, 2*idleTime))
	return &pools{
		subscriptions: open(ownConns, 1, fmt.Sprintf(ownSettingsSQL, seconds(timeout), abandoned, seconds(long))),
		config:        config,
		steps:         open(ownConns, stepConns, fmt.Sprintf(ownSettingsSQL, seconds(timeout), abandoned, seconds(long))),
		side:          open(ownConns, sideConns, fmt.Sprintf(ownSettingsSQL, seconds(sideLockWait), abandoned, seconds(long))),
		transactions:  open(programsConns, 0, ""),
		firing:        make(chan struct{}, firingConns),
		refusals:      refusals,
	}, nil
}

// longestIdleTx returns after what time without a statement the server may end a transaction.
func longestIdleTx(reg *waybill.Registry) time.Duration {
	const margin = 5 * time.Minute
	var longest time.Duration
	for _, receiver := range reg.Receivers("") {
		if receiver.RunTx != nil {
			longest = max(longest, receiver.Timeout)
		}
	}
	return min(longest, maxSetting) + margin
}

// maxSetting is a time that each setting of each server accepts.
const maxSetting = 20 * 24 * time.Hour

// seconds rounds up, because settings have whole seconds.
func seconds(length time.Duration) int64 { return int64(math.Ceil(min(length, maxSetting).Seconds())) }

func (p *pools) close() {
	for _, pool := range []*sql.DB{p.steps, p.side, p.subscriptions, p.transactions} {
		_ = pool.Close() // a broken connection is closed too
	}
}

// connector runs a statement on each new connection, and explains why none can be made.
type connector struct {
	driver.Connector
	config   *mysql.Config
	registry *waybill.Registry
	setup    string
	timeout  time.Duration
	refusals *ready.Refusals
	resets   *atomic.Int64 // of all pools of the store: see conn
}

func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout) // the pool also connects without a caller
	defer cancel()
	resetsBefore := c.resets.Load()
	opened, err := c.Connector.Connect(ctx)
	if remedy, isLimit := limitRemedies[numberOf(err)]; isLimit {
		c.refusals.NoteConnectionLimit(err.Error() + ": " + remedy)
	}
	if err != nil {
		return nil, connectError(c.config, err)
	}
	inner := opened.(driverConn)
	if c.setup != "" {
		if _, err := inner.ExecContext(ctx, c.setup, nil); err != nil {
			inner.Close()
			return nil, connectError(c.config, err)
		}
	}
	return &conn{driverConn: inner, registry: c.registry, timeout: c.timeout, resets: c.resets, resetsBefore: resetsBefore}, nil
}

// driverConn is what every connection of the driver implements.
type driverConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
	driver.NamedValueChecker
	driver.Pinger
	driver.SessionResetter
	driver.Validator
	Exec(text string, args []driver.Value) (driver.Result, error)
}

// conn gives the transactions of a connection their time limits.
//
// After a failover, only a new connection reaches the new primary. So a refused write or a timeout resets all pools:
// each older connection is closed instead of being used again. Otherwise each would cost its own timeout, and those
// that only read would stay with the old primary. A reset interrupts no statement and no transaction.
type conn struct {
	driverConn
	timeout  time.Duration
	registry *waybill.Registry
	idleTx   time.Duration // its wait_timeout, once it has had a transaction of database/sql

	resets       *atomic.Int64
	resetsBefore int64 // when it was opened
	denied       bool  // a session does not see a later GRANT … ON shop.*, so it must not be used again
}

// hasOpenRows must come before each statement. Otherwise the driver closes the connection, and a receiver's mistake
// would look like an outage. Only Exec tells open rows from a closed connection, and it sends nothing in both cases.
func (c *conn) hasOpenRows() bool {
	if c.driverConn.IsValid() {
		return false
	}
	_, err := c.driverConn.Exec(`DO 0`, nil)
	return errors.Is(err, mysql.ErrBusyBuffer)
}

func (c *conn) PrepareContext(ctx context.Context, text string) (driver.Stmt, error) {
	if c.hasOpenRows() {
		return nil, errConnInUse
	}
	return c.driverConn.PrepareContext(ctx, text)
}

func (c *conn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	if c.hasOpenRows() {
		return nil, errConnInUse
	}
	result, err := c.driverConn.ExecContext(ctx, text, args)
	c.resetAfter(err)
	return result, err
}

func (c *conn) QueryContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	if c.hasOpenRows() {
		return nil, errConnInUse
	}
	result, err := c.driverConn.QueryContext(ctx, text, args)
	c.resetAfter(err)
	return result, err
}

// resetAfter ignores the errors of a connection that is already out of date, because newer ones are not affected.
func (c *conn) resetAfter(err error) {
	if sqldb.KindOf(err) == sqldb.NoWrites || errors.Is(err, context.DeadlineExceeded) {
		c.resets.CompareAndSwap(c.resetsBefore, c.resetsBefore+1)
	}
	const errTableDenied, errColumnDenied = 1142, 1143
	c.denied = c.denied || numberOf(err) == errTableDenied || numberOf(err) == errColumnDenied
}

func (c *conn) IsValid() bool {
	return !c.denied && c.resets.Load() == c.resetsBefore && c.driverConn.IsValid()
}

// ResetSession is called before an idle connection is used.
func (c *conn) ResetSession(ctx context.Context) error {
	if !c.IsValid() {
		return driver.ErrBadConn
	}
	return c.driverConn.ResetSession(ctx)
}

func (c *conn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	if wanted := longestIdleTx(c.registry); wanted != c.idleTx { // a program can declare receivers at any time
		if _, err := c.ExecContext(ctx, fmt.Sprint(`SET wait_timeout = `, seconds(wanted)), nil); err != nil {
			return nil, err
		}
		c.idleTx = wanted
	}
	if _, err := c.driverConn.BeginTx(ctx, options); err != nil {
		return nil, err
	}
	return limitedTx{c}, nil
}

type limitedTx struct{ conn *conn }

func (t limitedTx) Commit() error   { return t.end("COMMIT") }
func (t limitedTx) Rollback() error { return t.end("ROLLBACK") }

// end closes the connection after an error, because it may still be inside the transaction.
func (t limitedTx) end(statement string) error {
	ctx, cancel := context.WithTimeout(context.Background(), t.conn.timeout)
	defer cancel()
	_, err := t.conn.ExecContext(ctx, statement, nil)
	if err != nil {
		t.conn.Close()
	}
	return err
}
