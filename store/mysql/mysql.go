// Package mysql keeps events and deliveries in MySQL or MariaDB, next to your application's tables. Use it if your data
// is there, because an event has to commit in the same transaction as that data. It needs at least MySQL 8.0.13 or
// MariaDB 10.6.
//
// First create the tables, with [Migrate] or the command "bridge migrate". Then open the store with your program's DSN,
// fire events with it, and pass it to [bridge.Run] to have them delivered:
//
//	store, err := mysql.Open(ctx, dsn, reg)
//	_, err = store.Fire(ctx, waybill.FromSQL(tx), OrderPlaced{ID: 7}) // in your *sql.Tx
//
// The store opens its own connections for its background work, so you don't have to change your pool, its settings or
// your isolation level. Read docs/mysql.md before you go to production, because savepoints and deadlocks need some care
// on MySQL. That page also explains which grants and how many connections you need.
//
// # Plumbing
//
// In an application, you'll use [Store.Fire], [Store.FireNow] and FireAll to fire events, and [Store.WithTx] to work
// inside your own transaction. Most other methods of [Store], such as Claim, Take and Ack, are only exported for
// relays, workers and package [ops].
//
// [bridge.Run]: https://pkg.go.dev/github.com/waybill-go/waybill/bridge#Run
// [ops]: https://pkg.go.dev/github.com/waybill-go/waybill/ops
package mysql

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
)

// Store is an outbox in MySQL or MariaDB. It is safe for use by many goroutines.
type Store struct {
	store.Store // for relays, workers and package ops
	db          *database
}

// Options are optional properties of a store.
type Options struct {
	// Namespace begins the names of the tables and of queues. Programs with other receivers in the same database need
	// their own. Defaults to "waybill".
	Namespace string

	// Timeout limits each call, including the wait for a connection. Calls that search, and those in the program's
	// transaction, get six times as much. Defaults to 10s.
	Timeout time.Duration

	// MaxConns limits all connections of the store together, including those of OnTx receivers. The default of 8 lets 3 of
	// these run at a time, and 17 lets 10. The minimum is 6.
	MaxConns int

	// NotifyInterval is how often a process with relays looks for new deliveries, with one statement. After the store's
	// own commits, as in FireNow, it looks at once. By default it looks every 70ms, and slows down to every 600ms after
	// 10s without a new delivery. An interval that you set always applies, and is at least 1ms.
	NotifyInterval time.Duration

	// Keep is how long relays keep events and their history after the last delivery has settled.
	// The shortest time of all programs applies. Defaults to 30 days. A negative Keep deletes nothing.
	Keep time.Duration

	Logger *slog.Logger

	// AllowReadOnly opens the store even on a server with read_only. It is for programs such as a dashboard. Their writes
	// then fail with the server's error.
	AllowReadOnly bool

	// Configure sets what a DSN cannot say, such as a dialer, or a BeforeConnect for passwords that expire.
	Configure func(*mysql.Config) error
}

// Open returns the store, after it has checked the server and the tables. See [Migrate].
//
// dsn is a DSN of go-sql-driver/mysql, such as "shop:secret@tcp(db:3306)/shop", or a URL such as
// "mysql://shop:secret@db:3306/shop". It must lead to the server on which the application's transactions run.
func Open(ctx context.Context, dsn string, reg *waybill.Registry, opts ...Options) (*Store, error) {
	db, err := newDatabase(dsn, reg, opts)
	if err != nil {
		return nil, fmt.Errorf("open the store in MySQL: %w", err)
	}
	if err := db.Check(ctx); err != nil {
		db.pools.close()
		return nil, fmt.Errorf("open the store in MySQL: %w", err)
	}
	return db.store(), nil
}

// New returns the store without connecting, so the program can run its migrations later. The first call makes the
// checks of Open. While they fail, each call repeats them and returns their error.
func New(dsn string, reg *waybill.Registry, opts ...Options) (*Store, error) {
	db, err := newDatabase(dsn, reg, opts)
	if err != nil {
		return nil, fmt.Errorf("create the store in MySQL: %w", err)
	}
	return db.store(), nil
}

func (d *database) store() *Store { return &Store{Store: d, db: d} }

// Close closes the store's connections. Stop relays and workers first. It does nothing for the result of WithTx.
func (s *Store) Close() error {
	if s.db.bound == nil {
		s.db.pools.close()
	}
	return nil
}

// Fire records an event and a delivery for each of its receivers in the caller's transaction. It returns the event's
// id. Only ctx limits its time. Like any INSERT, it changes the result of LAST_INSERT_ID().
//
//	store.Fire(ctx, waybill.FromSQL(tx), event)
func (s *Store) Fire(ctx context.Context, tx waybill.Tx, event any) (int64, error) {
	return s.db.Fire(ctx, tx, event)
}

// FireNow is Fire in a transaction of its own.
func (s *Store) FireNow(ctx context.Context, event any) (int64, error) {
	return store.FirstID(s.db.FireAll(ctx, event))
}

// WithTx returns the store inside the caller's transaction. With it, the functions of package ops commit or roll back
// together with the caller's changes.
//
// A call that fails undoes its own changes, so the transaction can continue.
func (s *Store) WithTx(tx waybill.Tx) *Store { return s.db.withTx(tx).store() }

// StoreFrom returns the store of the running receiver, to fire further events. It is nil outside a receiver, and if the
// receiver's store is not of this package.
func StoreFrom(ctx context.Context) *Store { return port.StoreFrom(ctx, (*database).store) }

// TxFrom returns the transaction of waybill.WithTx. Inside the targets function of OnEach it is the transaction of Fire.
func TxFrom(ctx context.Context) *sql.Tx {
	tx, _ := callersTx(waybill.TxFrom(ctx))
	return tx
}

// SetClockOffset makes the store's clock differ from the database's. It is for tests only.
func (s *Store) SetClockOffset(offset time.Duration) { s.db.clockOffset.Store(offset.Microseconds()) }
