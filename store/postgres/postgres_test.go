package postgres

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

func TestMain(m *testing.M) {
	services.SkipExamplesWithout("WAYBILL_TEST_POSTGRES")
	goleak.VerifyTestMain(m)
}

type orderPlaced struct{ ID int }

// orders declares an event, with a plain receiver and one that writes to a table.
func orders() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](reg, "order.placed")
	waybill.On(reg, "mail", func(context.Context, orderPlaced) error { return nil }, waybill.Options{Lane: "mail", Lease: time.Minute})
	waybill.OnTx(reg, "stock", func(ctx context.Context, tx pgx.Tx, event orderPlaced) error {
		_, err := tx.Exec(ctx, "INSERT INTO stock VALUES ($1)", event.ID)
		return err
	}, waybill.Options{Lease: time.Minute})
	return reg
}

// testBundle is a store on a database of its own.
type testBundle struct {
	*testing.T
	store *Store
	pool  *pgxpool.Pool
}

func setup(t *testing.T, conns int32, opts ...Options) *testBundle {
	t.Helper()
	b := &testBundle{T: t, pool: newPool(t, services.Migrated(t), conns)}
	if len(opts) > 0 && opts[0].Namespace != "" {
		migrate(t, b.pool, opts...)
	}
	run(t, b.pool, "CREATE TABLE stock (id bigint)")
	b.store = b.open(b.pool, opts...)
	return b
}

func (b *testBundle) open(pool *pgxpool.Pool, opts ...Options) *Store {
	b.Helper()
	s, err := newStore(pool, orders(), opts...)
	if err != nil {
		b.Fatal(err)
	}
	return s
}

// fire fires n orders. Each has a delivery for mail and one for stock.
func (b *testBundle) fire(n int) {
	b.Helper()
	for i := range n {
		if _, err := b.store.FireNow(b.Context(), orderPlaced{i + 1}); err != nil {
			b.Fatal(err)
		}
	}
}

func (b *testBundle) claim(limit int, receivers ...string) (messages []waybill.Message) {
	b.Helper()
	return claimIn(b.T, b.store, limit, receivers...)
}

func claimIn(t testing.TB, s store.Store, limit int, receivers ...string) (messages []waybill.Message) {
	t.Helper()
	rows, err := s.Claim(context.Background(), store.ClaimRequest{Relay: "relay", Receivers: receivers, Limit: limit, Lease: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		messages = append(messages, row.Message)
	}
	return messages
}

func (b *testBundle) take(messages ...waybill.Message) []*waybill.Delivery {
	b.Helper()
	taken, err := b.store.Take(b.Context(), waybill.TakeRequest{Worker: "worker", Messages: messages})
	if err != nil || len(taken) != len(messages) {
		b.Fatalf("took %d of %d rows: %v", len(taken), len(messages), err)
	}
	return taken
}

func succeeded(d *waybill.Delivery) store.Ack {
	return store.Ack{Message: d.Claim(), Status: waybill.Succeeded}
}

var errLost = errors.New("the claim is lost")

// runTx runs a receiver in a transaction, as a worker does.
func runTx(ctx context.Context, s store.Store, d *waybill.Delivery, f func(ctx context.Context, tx any) error) error {
	return s.Transaction(ctx, "", func(ctx context.Context, tx any, in store.Store) error {
		if err := f(ctx, tx); err != nil {
			return err
		}
		results, err := in.Ack(ctx, []store.Ack{succeeded(d)})
		if err == nil && results[0] != store.Recorded {
			err = errLost
		}
		return err
	})
}

func (b *testBundle) until(what string, condition func() bool) {
	b.Helper()
	poll.Until(b, what, condition)
}

func newPool(t testing.TB, url string, conns int32) *pgxpool.Pool {
	t.Helper()
	config := services.PoolConfig(t, url)
	config.MaxConns = conns
	// No test crashes the server, so commits need not reach the disk.
	config.ConnConfig.RuntimeParams["synchronous_commit"] = "off"
	return newPoolOf(t, config)
}

func newPoolOf(t testing.TB, config *pgxpool.Config) *pgxpool.Pool {
	t.Helper()
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	return pool
}

func migrate(t testing.TB, pool *pgxpool.Pool, opts ...Options) {
	t.Helper()
	if _, err := Migrate(context.Background(), pool, opts...); err != nil {
		t.Fatal(err)
	}
}

// database is a pool, a connection or a transaction of pgx.
type database interface {
	Exec(ctx context.Context, text string, args ...any) (pgconn.CommandTag, error)
	QueryRow(ctx context.Context, text string, args ...any) pgx.Row
}

func run(t testing.TB, db database, text string, args ...any) {
	t.Helper()
	if _, err := db.Exec(context.Background(), text, args...); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
}

func count(t testing.TB, db database, text string, args ...any) (n int) {
	t.Helper()
	if err := db.QueryRow(context.Background(), text, args...).Scan(&n); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return n
}

const waitingSQL = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"

func TestNewStoreRefusesWrongOptions(t *testing.T) {
	t.Parallel()
	pool := newPool(t, "postgres://user@"+loopback.Closed()+"/none", 1)
	broken := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](broken, "")
	for _, c := range []struct {
		says    string
		pool    *pgxpool.Pool
		reg     *waybill.Registry
		options []Options
	}{
		{"pool", nil, orders(), nil},
		{"registry", pool, nil, nil},
		{"event name", pool, broken, nil},
		{"namespace", pool, orders(), []Options{{Namespace: `a"; DROP SCHEMA b`}}},
		{"namespace", pool, orders(), []Options{{Namespace: "Upper"}}},
		{"namespace", pool, orders(), []Options{{Namespace: "pg_waybill"}}},
		{"namespace", pool, orders(), []Options{{Namespace: "public"}}},
		{"namespace", pool, orders(), []Options{{Namespace: strings.Repeat("s", 51)}}},
		{"timeout", pool, orders(), []Options{{Timeout: -1}}},
		{"at most one", pool, orders(), make([]Options, 2)},
	} {
		if _, err := newStore(c.pool, c.reg, c.options...); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("got %v, want an error that says %q", err, c.says)
		}
	}
}

func TestOpenSaysWhatIsMissing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		pool := newPool(t, services.Postgres(t), 2)
		missing := func(when string) {
			t.Helper()
			if _, err := Open(t.Context(), pool, orders()); err == nil || !strings.Contains(err.Error(), "`bridge migrate`") {
				t.Errorf("%s: got %v", when, err)
			}
		}
		missing("without a schema")
		run(t, pool, "CREATE SCHEMA waybill")
		missing("without tables")
		migrate(t, pool)
		if _, err := Open(t.Context(), pool, orders()); err != nil {
			t.Errorf("after the migration: %v", err)
		}
		nowhere := newPool(t, "postgres://user:hush-hush@"+loopback.Closed()+"/none", 1)
		if _, err := Open(t.Context(), nowhere, orders()); err == nil || strings.Contains(err.Error(), "hush-hush") {
			t.Errorf("without a server: got %v, want an error without the password", err)
		}
	})
}

// wrapped is a store as another package may wrap it.
type wrapped struct{ store.Store }

func TestStoreFrom(t *testing.T) {
	t.Parallel()
	s, err := newStore(newPool(t, "postgres://user@"+loopback.Closed()+"/none", 1), orders())
	if err != nil {
		t.Fatal(err)
	}
	for name, st := range map[string]store.Store{
		"the store": s, "a type that embeds it": struct{ *Store }{s}, "a wrapper": wrapped{s}, "two wrappers": &wrapped{&wrapped{s}},
	} {
		if found := StoreFrom(port.WithStore(t.Context(), st)); found != s {
			t.Errorf("%s: found %p, want %p", name, found, s)
		}
	}
	for name, ctx := range map[string]context.Context{
		"no store": t.Context(), "another store": port.WithStore(t.Context(), wrapped{}),
	} {
		if found := StoreFrom(ctx); found != nil {
			t.Errorf("%s: found %p", name, found)
		}
	}
}

func TestTimeoutsSayWhy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		hasty := b.open(b.pool, Options{Timeout: 50 * time.Millisecond})
		conn, err := b.pool.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Release()
		_, nowErr := hasty.Now(t.Context())
		_, fireErr := hasty.FireNow(t.Context(), orderPlaced{1})
		sqlErr := hasty.Transaction(t.Context(), sqlTx, func(context.Context, any, store.Store) error { return nil })
		for _, err := range []error{nowErr, fireErr, sqlErr} {
			if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "no answer within 50ms: all 1 connections") {
				t.Errorf("with a pool in use: got %v", err)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := hasty.Now(ctx); !errors.Is(err, context.Canceled) || strings.Contains(err.Error(), "no answer") {
			t.Errorf("after a cancel: got %v", err)
		}
	})
}

func TestInfoDoesNotCopyThePoolsConfiguration(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		if n := testing.AllocsPerRun(100, func() { b.store.Info() }); n > 3 {
			t.Errorf("Info makes %.0f allocations, and each Enqueue of an Outbox calls it", n)
		}
	})
}
