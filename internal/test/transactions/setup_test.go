package transactions_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/lib/pq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqltx"
)

var (
	errRefused = errors.New("the card was refused")
	quiet      = slog.New(slog.DiscardHandler)
)

type (
	placed    struct{ Order int }
	requested struct{ Order int }
	step      = func(context.Context) error
)

// drivers has the kind of database for each driver that a program can use.
var drivers = map[string]func(testing.TB, ...stores.Options) *stores.Database{
	"pgx": stores.Postgres, "stdlib": stores.Postgres, "pq": stores.Postgres, "mysql": stores.MySQL, "sqlite": stores.SQLite,
}

// eachDriver runs a test in simulated time.
func eachDriver(t *testing.T, test func(t *testing.T, driver string)) {
	t.Parallel()
	for driver := range drivers {
		bubble.Run(t, driver, func(t *testing.T) { test(t, driver) })
	}
}

// shop is a program with a store, both Outboxes, and a repository that holds a wrapper.
type shop struct {
	*testing.T
	driver   string
	database *stores.Database
	store    store.Store
	queue    string
	redis    services.RedisClient
	tasks    *asynq.Outbox
	messages *amqp.Outbox
	receive  func(context.Context, requested) error // is the receiver of OnTx

	pool     *sql.DB // nil for pgx
	sql      *sqltx.DB
	pgx      *postgres.DB
	inTx     func(context.Context, step) error
	txType   string
	sequence int
}

func newShop(t *testing.T, driver string) *shop {
	s := &shop{T: t, driver: driver, database: drivers[driver](t, stores.Options{Shared: true, Conns: 12}), queue: services.Unique(t)}
	switch driver {
	case "pq":
		s.pool = openPQ(t, s.database.URL())
		st, err := postgres.Open(t.Context(), s.database.Pool, s.registry(), postgres.Options{SQL: s.pool, Logger: quiet})
		s.must(err)
		s.store = st
	case "stdlib":
		s.pool = stdlib.OpenDB(*services.PoolConfig(t, s.database.URL()).ConnConfig)
		t.Cleanup(func() { s.pool.Close() })
		fallthrough
	default:
		s.store = s.database.Open(s.registry())
	}
	if driver == "pgx" {
		s.pgx = postgres.NewDB(s.database.Pool)
		s.inTx, s.txType = s.pgx.InTx, "pgx.Tx"
	} else {
		if s.pool == nil {
			s.pool = s.database.SQL()
		}
		s.sql = sqltx.NewDB(s.pool)
		s.inTx, s.txType = s.sql.InTx, "*sql.Tx"
	}
	s.database.Exec(`CREATE TABLE orders (id integer)`)

	var err error
	s.redis = services.NewRedisClient(t, services.Redis(t))
	s.tasks, err = asynq.NewOutbox(s.store, s.redis, hibiken.Config{Queues: map[string]int{s.queue: 1}}, asynq.OutboxOptions{Logger: quiet})
	s.must(err)
	s.messages, err = amqp.NewOutbox(s.store, "amqp://127.0.0.1:1", amqp.OutboxOptions{Logger: quiet}) // it never runs
	s.must(err)
	return s
}

func (s *shop) registry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[placed](reg, "placed")
	waybill.Declare[requested](reg, "requested")
	succeed := func(context.Context, placed) error { return nil }
	waybill.On(reg, "mail", succeed, waybill.Options{Lane: "mail"})
	byOrder := func(*waybill.Registry, *waybill.Event) (string, error) { return "acme", nil }
	waybill.On(reg, "crm", succeed, waybill.Options{Lane: "mail", Flow: &waybill.Flow{Key: byOrder}})
	waybill.Every(reg, "report", "@every 24000h", func(time.Time) placed { return placed{} })
	waybill.EveryKey(reg, "statement", func(string, time.Time) (placed, error) { return placed{}, nil })
	once := waybill.Options{MaxAttempts: 1}
	if s.driver == "pgx" {
		waybill.OnTx(reg, "place", func(ctx context.Context, _ pgx.Tx, r requested) error { return s.receive(ctx, r) }, once)
	} else {
		waybill.OnTx(reg, "place", func(ctx context.Context, _ *sql.Tx, r requested) error { return s.receive(ctx, r) }, once)
	}
	return reg
}

func openPQ(t *testing.T, url string) *sql.DB {
	connector, err := pq.NewConnector(url)
	if err != nil {
		t.Fatal(err)
	}
	connector.Dialer(pqDialer(services.PoolConfig(t, url).ConnConfig.DialFunc))
	pool := sql.OpenDB(connector)
	t.Cleanup(func() { pool.Close() })
	return pool
}

// pqDialer lets lib/pq connect in a bubble.
type pqDialer pgconn.DialFunc

func (d pqDialer) Dial(network, address string) (net.Conn, error) {
	return d(context.Background(), network, address)
}

func (d pqDialer) DialTimeout(network, address string, _ time.Duration) (net.Conn, error) {
	return d.Dial(network, address)
}

func (s *shop) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *shop) wantError(text string, err error) {
	s.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		s.Errorf("got %v, want an error with %q", err, text)
	}
}

func (s *shop) exec(ctx context.Context, text string) (err error) {
	if s.pgx != nil {
		_, err = s.pgx.Exec(ctx, text)
	} else {
		_, err = s.sql.ExecContext(ctx, text)
	}
	return err
}

func (s *shop) queryRow(ctx context.Context, text string) interface{ Scan(...any) error } {
	if s.pgx != nil {
		return s.pgx.QueryRow(ctx, text)
	}
	return s.sql.QueryRowContext(ctx, text)
}

type rows interface {
	Next() bool
	Err() error
}

func (s *shop) query(ctx context.Context, text string) (_ rows, closeRows func(), _ error) {
	if s.pgx != nil {
		found, err := s.pgx.Query(ctx, text)
		return found, found.Close, err
	}
	found, err := s.sql.QueryContext(ctx, text)
	return found, func() { found.Close() }, err
}

// withTx is InTx for a program that begins its own transaction.
func (s *shop) withTx(ctx context.Context, f step) error {
	if s.pgx != nil {
		return pgx.BeginFunc(ctx, s.database.Pool, func(tx pgx.Tx) error { return f(waybill.WithTx(ctx, tx)) })
	}
	tx, err := s.pool.BeginTx(ctx, nil)
	s.must(err)
	defer tx.Rollback()
	if err := f(waybill.WithTx(ctx, waybill.FromSQL(tx))); err != nil {
		return err
	}
	return tx.Commit()
}

// inReceiver runs f as a worker runs a receiver of OnTx.
func (s *shop) inReceiver(ctx context.Context, f step) error {
	return s.store.Transaction(ctx, s.txType, func(ctx context.Context, _ any, _ store.Store) error { return f(ctx) })
}

// sources are the ways to get a transaction into a context.
func (s *shop) sources() map[string]func(context.Context, step) error {
	return map[string]func(context.Context, step) error{"InTx": s.inTx, "WithTx": s.withTx, "OnTx": s.inReceiver}
}

// run runs the relays and the worker for a while.
func (s *shop) run(st store.Store, length time.Duration) {
	s.Helper()
	ctx, stop := context.WithTimeout(s.Context(), length)
	defer stop()
	s.must(bridge.Run(ctx, st, local.New(), bridge.Options{Slots: 4, Logger: quiet}))
}

// contents changes with each write of Waybill.
func (s *shop) contents() (text string) {
	for _, table := range []string{
		"event", "delivery", "history", "pause", "flow", "batch", "batch_member", "schedule", "schedule_key", "incoming", "missed",
		"unmatched", "old_name", "event WHERE name = 'waybill.action'", // a prune can record as many events as it deletes
	} {
		text += fmt.Sprintf("%s: %d, ", table, s.database.Count(table))
	}
	return text
}

func (s *shop) orders() (n int) {
	s.Helper()
	s.must(s.database.SQL().QueryRow(`SELECT count(*) FROM orders`).Scan(&n))
	return n
}

func thenFail(f step) step {
	return func(ctx context.Context) error {
		if err := f(ctx); err != nil {
			return err
		}
		return errRefused
	}
}

func errOf[T any](_ T, err error) error { return err }
