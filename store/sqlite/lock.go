package sqlite

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"

	"github.com/waybill-go/waybill/internal/engine/clock"
)

// The waits between two attempts to get the write lock from another process. SQLite's own
// waits grow to 100 ms, which is too seldom beside a process that writes all the time.
const (
	firstLockWait = time.Millisecond
	maxLockWait   = 8 * time.Millisecond
)

// connector opens connections that give the write lock to transactions in the order in which
// they began. So the application's transactions have the same chance as the store's, and
// only one of them competes with other processes.
type connector struct {
	driver.Connector
	path     string
	files    *heldFiles
	timeout  time.Duration
	turn     chan struct{} // full while a transaction writes or waits for the file's lock
	notifier *notifier
}

// driverConn is what every connection of the driver implements.
type driverConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
	driver.Pinger
	driver.SessionResetter
	driver.Validator
}

type conn struct {
	driverConn
	connector *connector
}

func (c *connector) Connect(ctx context.Context) (driver.Conn, error) {
	if err := c.files.check(); err != nil {
		return nil, err // the connection would write to other files than the open ones
	}
	opened, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return &conn{opened.(driverConn), c}, nil
}

// Unwrap returns the driver's own connection, as sqlite.Limit expects.
func (c *conn) Unwrap() driver.Conn { return c.driverConn }

// BeginTx begins a transaction once it has the write lock. One that only reads does not
// wait.
func (c *conn) BeginTx(ctx context.Context, opts driver.TxOptions) (driver.Tx, error) {
	if opts.ReadOnly {
		return c.driverConn.BeginTx(ctx, opts)
	}
	wait, cancel := context.WithTimeout(ctx, c.connector.timeout)
	defer cancel()
	select {
	case c.connector.turn <- struct{}{}:
	case <-wait.Done():
		return nil, c.connector.locked(wait)
	}
	begun, err := c.begin(ctx, wait, opts)
	if err != nil {
		<-c.connector.turn
		return nil, err
	}
	c.connector.notifier.begin()
	return &tx{begun, c.connector}, nil
}

// begin repeats BEGIN while another process has the lock. ctx is that of the transaction.
func (c *conn) begin(ctx, wait context.Context, opts driver.TxOptions) (driver.Tx, error) {
	if err := c.setBusyTimeout(0); err != nil {
		return nil, err
	}
	defer c.setBusyTimeout(c.connector.timeout) // for statements outside of transactions
	for pause := firstLockWait; ; pause = min(2*pause, maxLockWait) {
		begun, err := c.driverConn.BeginTx(ctx, opts)
		if err == nil || !isBusy(err) {
			return begun, err
		}
		if !clock.Sleep(wait, pause/2+rand.N(pause)) {
			return nil, c.connector.locked(wait)
		}
	}
}

func (c *conn) setBusyTimeout(timeout time.Duration) error {
	_, err := c.ExecContext(context.Background(), fmt.Sprintf("PRAGMA busy_timeout = %d", timeout.Milliseconds()), nil)
	return err
}

// locked returns the error of a wait that has ended without the lock.
func (c *connector) locked(wait context.Context) error {
	return fmt.Errorf("wait for the write lock of %s, which another transaction holds: %w", c.path, wait.Err())
}

// tx passes the turn on when it ends.
type tx struct {
	driver.Tx
	connector *connector
}

func (t *tx) Commit() error {
	err := t.Tx.Commit()
	t.connector.notifier.end(err == nil)
	<-t.connector.turn
	return err
}

func (t *tx) Rollback() error {
	err := t.Tx.Rollback()
	t.connector.notifier.end(false)
	<-t.connector.turn
	return err
}

func isBusy(err error) bool {
	var failure *sqlite.Error
	return errors.As(err, &failure) && failure.Code()&0xff == lib.SQLITE_BUSY
}
