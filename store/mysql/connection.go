package mysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// connUse names the pool of a connection.
type connUse int

const (
	forSteps connUse = iota
	asReserve
	forTransactions
	forRuns // as forTransactions, but outside the limit
	forSession
)

func (u connUse) hasProgramsSettings() bool { return u == forTransactions || u == forRuns }

// connector opens connections within the limit, runs a statement on each, and explains why none can be made.
type connector struct {
	config *mysql.Config
	pools  *pools
	use    connUse
	setup  string
}

func (connector) Driver() driver.Driver { return &mysql.MySQLDriver{} }

func (c connector) Connect(ctx context.Context) (_ driver.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.pools.timeout) // the pool also connects without a caller
	defer cancel()
	leave := func() {}
	if c.use != asReserve && c.use != forRuns {
		if leave, err = c.pools.admit(ctx, c.use); err != nil {
			return nil, err
		}
	}
	opened := &conn{from: c}
	if err := opened.dial(ctx); err != nil {
		leave()
		return nil, err
	}
	if c.use == forRuns {
		c.pools.forRuns.Add(+1)
		leave = func() { c.pools.forRuns.Add(-1) }
	}
	opened.leave = sync.OnceFunc(leave)
	return opened, nil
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

// conn gives the transactions of a connection their time limits, and follows a failover.
//
// After a failover, only a new connection reaches the new primary. So a refused write, or a timeout of the store, resets all
// pools: each older connection is closed instead of being used again. Otherwise each would cost its own timeout, and those
// that only read would stay with the old primary. A reset interrupts no statement and no transaction.
type conn struct {
	driverConn
	from  connector
	leave func() // frees its room in the limit

	openedAt     time.Time
	resetsBefore int64         // when it was opened
	denied       bool          // a session does not see a later GRANT … ON shop.*, so it must not be used again
	idleTx       time.Duration // its wait_timeout, once it has had a transaction of database/sql
	kept         *statement    // on the store's own connections, the last prepared one

	mayReadUncommitted bool // so the next step has to set its isolation level
	// isRolledBack means that no statement has succeeded since the last conflict, so none has committed by itself. The
	// server can only tell that a transaction has ended, so after any other error, it counts as possibly committed.
	isRolledBack bool
}

// connOf returns nil if an error has closed the connection.
func connOf(on *sql.Conn) (c *conn) {
	_ = on.Raw(func(raw any) error {
		c = raw.(*conn)
		return nil
	})
	return c
}

// dial gives c a new connection, and closes its old one.
func (c *conn) dial(ctx context.Context) error {
	p := c.from.pools
	resetsBefore := p.resets.Load()
	// If a server doesn't offer the preferred TLS, the driver turns it off in its connector, so connections can't share one.
	own, err := mysql.NewConnector(c.from.config)
	if err != nil {
		return err
	}
	opened, err := own.Connect(ctx)
	if remedy, isLimit := limitRemedies[numberOf(err)]; isLimit {
		p.refusals.NoteConnectionLimit(err.Error() + ": " + remedy)
	}
	if err != nil {
		return connectError(p.config, err, remedyFor(err))
	}
	inner := opened.(driverConn)
	if c.from.setup != "" {
		if _, err := inner.ExecContext(ctx, c.from.setup, nil); err != nil {
			inner.Close()
			if sqldb.KindOf(err).OfRequest() {
				return connectError(p.config, fmt.Errorf("change the session's settings: %w", err), useRealServer)
			}
			return connectError(p.config, err, remedyFor(err))
		}
	}
	if c.driverConn != nil {
		c.driverConn.Close()
	}
	*c = conn{driverConn: inner, from: c.from, leave: c.leave, openedAt: time.Now(), resetsBefore: resetsBefore}
	return nil
}

func (c *conn) Close() error {
	defer c.leave()
	return c.driverConn.Close()
}

// send runs a statement unless rows are open. The driver would then close the connection, and a receiver's mistake would
// look like an outage. Only Exec tells open rows from a closed connection, and it sends nothing in both cases.
func send[T any](ctx context.Context, c *conn, run func() (T, error)) (result T, err error) {
	if !c.driverConn.IsValid() {
		if _, err := c.driverConn.Exec(`DO 0`, nil); errors.Is(err, mysql.ErrBusyBuffer) {
			return result, errConnInUse
		}
		return run()
	}
	result, err = run()
	return result, c.note(ctx, err)
}

// errTimeout is the cause of the store's own timeouts. A timeout that the program has set says nothing about the server.
var errTimeout = fmt.Errorf("the store's timeout: %w", context.DeadlineExceeded)

// note returns err. It starts no reset for a connection that is already out of date, because newer ones are not affected.
func (c *conn) note(ctx context.Context, err error) error {
	isRejected := c.from.use.hasProgramsSettings() && c.from.pools.config.RejectReadOnly && errors.Is(err, driver.ErrBadConn)
	if isRejected || sqldb.KindOf(err) == sqldb.NoWrites || (errors.Is(err, context.DeadlineExceeded) && context.Cause(ctx) == errTimeout) {
		c.from.pools.resets.CompareAndSwap(c.resetsBefore, c.resetsBefore+1)
	}
	c.isRolledBack = err != nil && (c.isRolledBack || numberOf(err) == errDeadlock || numberOf(err) == errSnapshotConflict)
	const errTableDenied, errColumnDenied = 1142, 1143
	c.denied = c.denied || numberOf(err) == errTableDenied || numberOf(err) == errColumnDenied
	return err
}

func (c *conn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	return send(ctx, c, func() (driver.Result, error) { return c.driverConn.ExecContext(ctx, text, args) })
}

func (c *conn) QueryContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	return send(ctx, c, func() (driver.Rows, error) { return c.driverConn.QueryContext(ctx, text, args) })
}

// PrepareContext keeps the store's last statement, which saves each check of a key one of its two round trips.
func (c *conn) PrepareContext(ctx context.Context, text string) (driver.Stmt, error) {
	if c.kept != nil && c.kept.text == text {
		return c.kept, nil
	}
	inner, err := send(ctx, c, func() (driver.Stmt, error) { return c.driverConn.PrepareContext(ctx, text) })
	if err != nil {
		return nil, err
	}
	prepared := &statement{inner.(driverStatement), c, text}
	if !c.from.use.hasProgramsSettings() {
		if c.kept != nil {
			c.kept.driverStatement.Close()
		}
		c.kept = prepared
	}
	return prepared, nil
}

type driverStatement interface {
	driver.Stmt
	driver.StmtExecContext
	driver.StmtQueryContext
	driver.NamedValueChecker
}

// statement is a prepared statement whose errors reach its connection.
type statement struct {
	driverStatement
	conn *conn
	text string
}

func (s *statement) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return send(ctx, s.conn, func() (driver.Result, error) { return s.driverStatement.ExecContext(ctx, args) })
}

func (s *statement) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return send(ctx, s.conn, func() (driver.Rows, error) { return s.driverStatement.QueryContext(ctx, args) })
}

func (s *statement) Close() error {
	if s.conn.kept == s {
		return nil
	}
	return s.driverStatement.Close()
}

func (c *conn) isOutdated() bool { return c.from.pools.resets.Load() != c.resetsBefore }

func (c *conn) IsValid() bool {
	return !c.denied && (c.from.use == asReserve || !c.isOutdated()) && c.driverConn.IsValid()
}

// ResetSession is called before an idle connection is used. The reserve is closed only once its successor is open, or
// else a full server would give its place to another client.
func (c *conn) ResetSession(ctx context.Context) error {
	if !c.IsValid() || c.driverConn.ResetSession(ctx) != nil {
		return driver.ErrBadConn
	}
	if c.from.use != asReserve || (!c.isOutdated() && time.Since(c.openedAt) < lifetime) {
		return nil
	}
	leave, err := c.from.pools.admit(ctx, asReserve)
	if err == nil {
		defer leave()
		err = c.dial(ctx)
	}
	if err != nil && !isServerFull(err) {
		return driver.ErrBadConn
	}
	return nil
}

func (c *conn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	if wanted := longestIdleTx(c.from.pools.registry); wanted != c.idleTx { // a program can declare receivers at any time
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

type limitedTx struct{ conn *conn }

func (t limitedTx) Commit() error   { return t.end("COMMIT") }
func (t limitedTx) Rollback() error { return t.end("ROLLBACK") }

// end closes the connection after an error, because it may still be inside the transaction.
func (t limitedTx) end(statement string) error {
	ctx, cancel := context.WithTimeoutCause(context.Background(), t.conn.from.pools.timeout, errTimeout)
	defer cancel()
	_, err := t.conn.ExecContext(ctx, statement, nil)
	if err != nil {
		t.conn.driverConn.Close()
	}
	return err
}
