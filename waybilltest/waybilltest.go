// Package waybilltest helps you test receivers, and code that fires events. It takes the place of [bridge.Run] in your
// tests, so you don't need a queue, and you never have to wait for a delivery or a retry.
//
//	func TestReceipt(t *testing.T) {
//		store := waybilltest.SQLite(t, receivers(mailer))
//		placeOrder(t, store, 42) // the code under test, which fires OrderPlaced
//		waybilltest.Deliver(t, store)
//		if len(mailer.sent) != 1 {
//			t.Errorf("%d receipts were sent, want 1", len(mailer.sent))
//		}
//	}
//
// Every store that [SQLite] or [Postgres] returns has its own tables, so a test only sees its own events. Call
// [Advance] to move the store's clock forward to a retry or a scheduled time. If you use one of the Outboxes, see
// packages [asynqtest] and [amqptest].
//
// When a receiver fails, [Run] returns its error and [Deliver] counts it. Any other failure ends the test with t.Fatal.
//
// [amqptest]: https://pkg.go.dev/github.com/waybill-go/waybill/waybilltest/amqptest
// [asynqtest]: https://pkg.go.dev/github.com/waybill-go/waybill/waybilltest/asynqtest
// [bridge.Run]: https://pkg.go.dev/github.com/waybill-go/waybill/bridge#Run
package waybilltest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/testhook"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

// SQLite returns an in-memory store for use with [Deliver] and [Advance]. If your receivers or targets functions need a
// pgx.Tx, use [Postgres] instead.
func SQLite(t testing.TB, reg *waybill.Registry) *sqlite.Store {
	t.Helper()
	return SQLiteWith(t, reg, sqlite.Options{})
}

// SQLiteWith is SQLite with the options of your program, such as Namespace. Logger defaults to the test's output.
func SQLiteWith(t testing.TB, reg *waybill.Registry, options sqlite.Options) *sqlite.Store {
	t.Helper()
	options.Logger = cmp.Or(options.Logger, newLogger(t))
	st, err := sqlite.Open(t.Context(), ":memory:", reg, options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})
	addClock(t, st, st.StopClock)
	return st
}

// Postgres returns a store inside a transaction that the test rolls back. Pass tx to the
// code under test in place of the pool, because pgx.BeginFunc accepts both. Receivers that
// use a *sql.Tx cannot run in this store.
//
// Postgres creates the tables in this transaction, in their own schema. So the database
// needs no migration, and tests can share it. The role needs the permission to create
// schemas. Creating the tables takes about 50 ms.
//
// Everything runs in this transaction, so a failing InTx also undoes calls with waybill.WithTx(ctx, nil), which would
// normally commit alone.
func Postgres(t testing.TB, pool *pgxpool.Pool, reg *waybill.Registry) (*postgres.Store, pgx.Tx) {
	t.Helper()
	tx, err := pool.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := tx.Rollback(context.Background()); err != nil { // the test's context has ended
			t.Errorf("roll back the test's transaction: %v", err)
		}
	})
	namespace := fmt.Sprintf("waybilltest_%016x", rand.Uint64())
	st, err := postgres.OpenTx(t.Context(), tx, reg, postgres.Options{Namespace: namespace, Logger: newLogger(t)})
	if err != nil {
		t.Fatal(err)
	}
	began, err := st.Now(t.Context()) // now() does not change in a transaction
	if err != nil {
		t.Fatal(err)
	}
	addClock(t, st, func(at time.Time) { st.SetClockOffset(at.Sub(began)) })
	return st, tx
}

// Use makes [Deliver] and [Advance] work with a store that you have opened yourself. You need it to test code that
// really commits, such as code that uses database/sql. Give the store its own database or namespace, and don't run a
// relay on it.
//
// This store's clock keeps running, so a retry can become due without Advance.
func Use(t testing.TB, st *postgres.Store) {
	t.Helper()
	use(t, st)
}

// UseMySQL is [Use] for a *mysql.Store. It takes an interface, so that other tests do not need MySQL's driver.
func UseMySQL(t testing.TB, st storeWithClock) {
	t.Helper()
	use(t, st)
}

type storeWithClock = interface {
	store.Store
	SetClockOffset(time.Duration)
}

func use(t testing.TB, st storeWithClock) {
	t.Helper()
	now, err := st.Now(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	skew := time.Since(now) // the database can be on another machine
	addClock(t, st, func(time.Time) { st.SetClockOffset(skew + time.Duration(testhook.Of(st).Ahead.Load())) })
	t.Cleanup(func() { st.SetClockOffset(0) })
}

// Fired returns the events of type T that the test has fired through the store, in order.
func Fired[T any](t testing.TB, st store.Store) []T {
	t.Helper()
	reg := st.Info().Registry
	plan, err := reg.Plan(waybill.Suppress(t.Context(), "Fired needs only the event's name"), *new(T))
	if err != nil {
		t.Fatal(err)
	}
	events, err := st.Events(t.Context(), store.EventFilter{Name: plan.Event.Name, Limit: -1})
	if err != nil {
		t.Fatal(err)
	}
	fired := make([]T, len(events))
	for i, event := range events {
		if fired[i], err = waybill.Decode[T](reg, event); err != nil {
			t.Fatalf("event %d: %v", event.ID, err)
		}
	}
	return fired
}

// newLogger writes the log of receivers and the warnings of the worker to the test's output.
func newLogger(t testing.TB) *slog.Logger {
	return slog.New(handler{slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})})
}

// handler drops lines below a warning, unless they have the delivery_id of a run.
type handler struct{ slog.Handler }

func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && h.Handler.Enabled(ctx, level)
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := h.Handler.WithAttrs(attrs)
	if slices.ContainsFunc(attrs, func(attr slog.Attr) bool { return attr.Key == "delivery_id" }) {
		return with
	}
	return handler{with}
}

func (h handler) WithGroup(name string) slog.Handler { return handler{h.Handler.WithGroup(name)} }
