package join_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqltx"
)

const insert = `INSERT INTO booking (id) VALUES (1)`

var errRefused = errors.New("the card was refused")

type booked struct{ ID int }

// wrapper is either kind of DB.
type wrapper struct {
	inTx  func(context.Context, func(context.Context) error) error
	book  func(context.Context) error
	count func(context.Context) (int, error)
	// begin starts a transaction on the pool, as a program does that calls waybill.WithTx.
	begin func() (tx waybill.Tx, rollBack func())
	// onTx declares a receiver with the wrapper's type of transaction.
	onTx func(*waybill.Registry, func(context.Context, waybill.Tx) error)
}

func wrapSQL(t *testing.T, pool *sql.DB) wrapper {
	db := sqltx.NewDB(pool)
	return wrapper{
		inTx: db.InTx,
		book: func(ctx context.Context) error { _, err := db.ExecContext(ctx, insert); return err },
		count: func(ctx context.Context) (n int, err error) {
			err = db.QueryRowContext(ctx, `SELECT count(*) FROM booking`).Scan(&n)
			return n, err
		},
		begin: func() (waybill.Tx, func()) {
			tx, err := pool.Begin()
			noError(t, err)
			t.Cleanup(func() { tx.Rollback() })
			return waybill.FromSQL(tx), func() { noError(t, tx.Rollback()) }
		},
		onTx: func(reg *waybill.Registry, run func(context.Context, waybill.Tx) error) {
			waybill.OnTx(reg, "book", func(ctx context.Context, tx *sql.Tx, _ booked) error { return run(ctx, waybill.FromSQL(tx)) })
		},
	}
}

func wrapPgx(t *testing.T, pool *pgxpool.Pool) wrapper {
	db := postgres.NewDB(pool)
	return wrapper{
		inTx: db.InTx,
		book: func(ctx context.Context) error { _, err := db.Exec(ctx, insert); return err },
		count: func(ctx context.Context) (n int, err error) {
			err = db.QueryRow(ctx, `SELECT count(*) FROM booking`).Scan(&n)
			return n, err
		},
		begin: func() (waybill.Tx, func()) {
			tx, err := pool.Begin(t.Context())
			noError(t, err)
			t.Cleanup(func() { tx.Rollback(context.Background()) })
			return tx, func() { noError(t, tx.Rollback(t.Context())) }
		},
		onTx: func(reg *waybill.Registry, run func(context.Context, waybill.Tx) error) {
			waybill.OnTx(reg, "book", func(ctx context.Context, tx pgx.Tx, _ booked) error { return run(ctx, tx) })
		},
	}
}

// testBundle is one tenant's database, with a wrapper.
type testBundle struct {
	wrapper
	t        *testing.T
	database *stores.Database
	store    stores.Store
	// receive is what the OnTx receiver does.
	receive func(context.Context, waybill.Tx) error
	// targets is called by the targets function of another receiver.
	targets func(context.Context) error
}

func setup(t *testing.T, kind stores.Kind, wrap func(*stores.Database) wrapper) *testBundle {
	b := &testBundle{t: t, database: kind.New(t, stores.Options{Shared: kind.Name != "sqlite"}), targets: func(context.Context) error { return nil }}
	reg := waybill.NewRegistry("shop")
	waybill.Declare[booked](reg, "booked")
	// SQLite's pool only exists once the store is open, and declaring doesn't use the pool.
	declare := wrapSQL(t, nil).onTx
	if kind.Name == "pgx" {
		declare = wrapPgx(t, nil).onTx
	}
	declare(reg, func(ctx context.Context, tx waybill.Tx) error { return b.receive(ctx, tx) })
	targets := func(ctx context.Context, _ booked) ([]waybill.Target, error) { return nil, b.targets(ctx) }
	waybill.OnEach(reg, "notify", targets, func(context.Context, booked, string) error { return nil })
	b.store = b.database.Open(reg)
	b.database.Exec(`CREATE TABLE booking (id integer)`)
	b.wrapper = wrap(b.database)
	return b
}

var (
	pgxKind   = stores.Kind{Name: "pgx", New: stores.Postgres}
	mysqlKind = stores.Kind{Name: "mysql", New: stores.MySQL}
)

// eachWrapper runs a test with pgx, and with database/sql on each database. Each call of newTenant creates a database.
func eachWrapper(t *testing.T, test func(t *testing.T, newTenant func() *testBundle)) {
	t.Parallel()
	bubble.Run(t, "pgx", func(t *testing.T) {
		test(t, func() *testBundle { return setupPgx(t) })
	})
	for _, kind := range stores.Kinds() {
		bubble.Run(t, kind.Name, func(t *testing.T) {
			test(t, func() *testBundle { return setupSQL(t, kind) })
		})
	}
}

func setupSQL(t *testing.T, kind stores.Kind) *testBundle {
	return setup(t, kind, func(db *stores.Database) wrapper { return wrapSQL(t, db.SQL()) })
}

func setupPgx(t *testing.T) *testBundle {
	return setup(t, pgxKind, func(db *stores.Database) wrapper { return wrapPgx(t, db.Pool) })
}

func (b *testBundle) expectBookings(want int) {
	b.t.Helper()
	var got int
	noError(b.t, b.database.SQL().QueryRow(`SELECT count(*) FROM booking`).Scan(&got))
	if got != want {
		b.t.Errorf("got %d bookings, want %d", got, want)
	}
}

// thenFail returns a function that calls the steps, and then fails.
func thenFail(steps ...func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for _, step := range steps {
			if err := step(ctx); err != nil {
				return err
			}
		}
		return errRefused
	}
}

func expectRefused(t *testing.T, err error) {
	t.Helper()
	if err != errRefused {
		t.Fatalf("got %v, want only the function's own error", err)
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
