// Package postgres keeps events and deliveries in PostgreSQL, in their own schema next to your application's tables.
// Use it if your data is in PostgreSQL, because an event has to commit in the same transaction as that data. For
// other databases, see packages [mysql] and [sqlite].
//
// First create the tables, with [Migrate] or the command "bridge migrate". Then open the store, fire events with it,
// and pass it to [bridge.Run] to have them delivered:
//
//	store, err := postgres.Open(ctx, pool, reg)
//	_, err = store.Fire(ctx, tx, OrderPlaced{ID: 7}) // in your pgx.Tx
//
// If you use database/sql, GORM or bun, open the store with [NewFromURL], and wrap your transactions with
// [waybill.FromSQL]. docs/postgres.md explains which permissions and how many connections you need.
//
// # Plumbing
//
// In an application, you'll use [Store.Fire], [Store.FireNow] and FireAll to fire events, and [Store.WithTx] to work
// inside your own transaction. Most other methods of [Store], such as Claim, Take and Ack, are only exported for
// relays, workers and package [ops].
//
// [bridge.Run]: https://pkg.go.dev/github.com/waybill-go/waybill/bridge#Run
// [mysql]: https://pkg.go.dev/github.com/waybill-go/waybill/store/mysql
// [ops]: https://pkg.go.dev/github.com/waybill-go/waybill/ops
// [sqlite]: https://pkg.go.dev/github.com/waybill-go/waybill/store/sqlite
package postgres

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// Store is an outbox in PostgreSQL. It is safe for use by many goroutines. It never closes
// a pool of the application.
type Store struct {
	store.Store // for relays, workers and package ops
	operations  *operations
}

// Options are optional properties of a store.
type Options struct {
	// Namespace names the schema and begins the names of queues. Programs with other
	// receivers in the same database need their own. Defaults to "waybill".
	Namespace string
	// Timeout limits each call, including the wait for a connection. Defaults to 10s.
	Timeout time.Duration
	// PollOnly sends no notifications from Fire. Two-phase commits need it.
	PollOnly bool
	// NotifyInterval is the shortest time between two notifications of a lane from Fire or Notify.
	// By default 10 are sent at once, and then one every 50ms, or more while events are 5ms apart and no
	// other transaction does the same. A negative interval sends all.
	//
	// A transaction that sends more holds an advisory lock until it ends. An Outbox never sends more. If a firing
	// transaction stays open for more than 10s, its deliveries can start about a second late.
	NotifyInterval time.Duration
	// Keep is how long relays keep events and their history after the last delivery has settled.
	// The shortest time of all programs applies. Defaults to 30 days. A negative Keep deletes nothing.
	Keep   time.Duration
	Logger *slog.Logger
	// AllowReadOnly opens the store even on a standby, in a read-only database, or for a read-only role. It is for
	// programs such as a dashboard. Their writes then fail with the server's error.
	AllowReadOnly bool
}

// optionsOf returns the options with their defaults.
func optionsOf(given []Options) (Options, error) {
	options, err := rows.Optional(given)
	if err != nil {
		return Options{}, err
	}
	common, err := rows.Options{
		Namespace: options.Namespace,
		Timeout:   options.Timeout,
		Logger:    options.Logger,
	}.WithDefaults()
	if err != nil {
		return Options{}, err
	}
	options.Namespace = common.Namespace
	options.Timeout = common.Timeout
	options.Logger = common.Logger
	_, err = schema.InPostgres(options.Namespace)
	return options, err
}

// Open returns the store, after it has checked that the tables exist and have a format that it can use. See
// [Migrate].
func Open(ctx context.Context, pool *pgxpool.Pool, reg *waybill.Registry, opts ...Options) (*Store, error) {
	s, err := newStore(pool, reg, opts...)
	if err == nil {
		err = s.Check(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("open the store in PostgreSQL: %w", err)
	}
	return s, nil
}

// New returns the store without connecting, so the program can run its migrations later. The first
// call makes the checks of Open, on one more connection. While they fail, each call repeats them
// and returns their error.
func New(pool *pgxpool.Pool, reg *waybill.Registry, opts ...Options) (*Store, error) {
	s, err := newStore(pool, reg, opts...)
	if err != nil {
		return nil, fmt.Errorf("create the store in PostgreSQL: %w", err)
	}
	s.operations.first = &firstCheck{lock: make(chan struct{}, 1)}
	return s, nil
}

// NewFromURL is New for a program without a pgxpool.Pool. Pass the URL or the key=value string of
// sql.Open. The store has its own pool, which Close closes. Fire still writes in the caller's
// transaction, with any driver: see waybill.FromSQL.
//
// NewFromURL ignores the parameters of other drivers, such as binary_parameters, and detects PgBouncer.
func NewFromURL(url string, reg *waybill.Registry, opts ...Options) (*Store, error) {
	own, err := newOwnPool(url, reg)
	if err != nil {
		return nil, fmt.Errorf("create the store in PostgreSQL: %w", err)
	}
	s, err := New(own.pool, reg, opts...)
	if err != nil {
		own.pool.Close()
		return nil, err
	}
	s.operations.own = own
	return s, nil
}

// Close closes the pool of NewFromURL. Stop relays and workers first. It does nothing for other
// stores, or for the result of WithTx.
func (s *Store) Close() error {
	if o := s.operations; o.own != nil && o.tx == nil {
		closePool(o.pool)
	}
	return nil
}

// newStore returns a store without asking the database.
func newStore(pool *pgxpool.Pool, reg *waybill.Registry, opts ...Options) (*Store, error) {
	options, err := optionsOf(opts)
	if err != nil {
		return nil, err
	}
	if pool == nil {
		return nil, errors.New("the pool is nil")
	}
	if err := rows.CheckRegistry(reg); err != nil {
		return nil, err
	}
	return newOperations(pool, reg, options).store(), nil
}

// Fire records an event and a delivery for each of its receivers in the caller's
// transaction. It returns the event's id. Only ctx limits its time.
func (s *Store) Fire(ctx context.Context, tx waybill.Tx, event any) (int64, error) {
	if err := s.operations.awaitCheck(ctx); err != nil {
		return 0, fmt.Errorf("fire %T: %w", event, err)
	}
	return s.operations.Fire(ctx, tx, event)
}

// FireNow is Fire in a transaction of its own.
func (s *Store) FireNow(ctx context.Context, event any) (int64, error) {
	return store.FirstID(s.FireAll(ctx, event))
}

// WithTx returns the store inside the caller's transaction. With it, the functions of
// package ops commit or roll back together with the caller's changes.
//
// Each call is a savepoint, so a call that fails leaves the transaction as it was. The
// time of the database stands still inside a transaction.
func (s *Store) WithTx(tx waybill.Tx) *Store { return s.operations.withTx(tx).store() }

// StoreFrom returns the store of the running receiver, to fire further events. It is nil
// outside a receiver, and if the receiver's store is not of this package.
func StoreFrom(ctx context.Context) *Store { return port.StoreFrom(ctx, (*operations).store) }

// TxFrom returns the transaction of waybill.WithTx, or nil if that is not a pgx.Tx.
//
// Inside the targets function of OnEach it is the transaction of Fire or of the relay. If Fire got one of
// database/sql, the result supports Query, QueryRow and Exec.
func TxFrom(ctx context.Context) pgx.Tx {
	tx, _ := waybill.TxFrom(ctx).(pgx.Tx)
	return tx
}

// SetClockOffset makes the store's clock differ from the database's. It is for tests only.
func (s *Store) SetClockOffset(offset time.Duration) { s.operations.setClockOffset(offset) }

// OpenTx creates a new schema inside the caller's transaction and returns a store on it.
// A rollback leaves nothing of it. It is for tests; see waybilltest.Postgres.
func OpenTx(ctx context.Context, tx pgx.Tx, reg *waybill.Registry, opts ...Options) (*Store, error) {
	options, err := optionsOf(opts)
	if err == nil {
		err = rows.CheckRegistry(reg)
	}
	if err == nil {
		err = createInTx(ctx, tx, options.Namespace)
	}
	if err != nil {
		return nil, fmt.Errorf("open a store in a transaction of PostgreSQL: %w", err)
	}
	o := newOperations(nil, reg, options)
	o.format.Store(int64(newestFormat)) // no check reads it from these new tables
	return o.withTx(tx).store(), nil
}

func createInTx(ctx context.Context, tx pgx.Tx, namespace string) error {
	script := fmt.Sprintf("CREATE SCHEMA \"%s\";\n", namespace) + schema.Script(schema.Postgres(namespace).Steps(0))
	if _, err := tx.Exec(ctx, script, pgx.QueryExecModeSimpleProtocol); err != nil {
		return fmt.Errorf("create schema %q: %w", namespace, err)
	}
	return nil
}
