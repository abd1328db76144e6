package join_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/panics"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store/internal/join"
	"github.com/waybill-go/waybill/store/sqltx"
)

func TestInTxCommitsTheWriteWithTheEvent(t *testing.T) {
	eachWrapper(t, func(t *testing.T, newTenant func() *testBundle) {
		b := newTenant()
		fire := func(ctx context.Context) error {
			_, err := b.store.Fire(ctx, waybill.TxFrom(ctx), booked{})
			return err
		}
		expectRefused(t, b.inTx(t.Context(), thenFail(b.book, fire)))
		func() {
			defer panics.Catch(new(error))
			b.inTx(t.Context(), thenFail(b.book, fire, func(context.Context) error { panic("oops") }))
		}()
		b.expectBookings(0)

		noError(t, b.inTx(t.Context(), func(ctx context.Context) error { noError(t, b.book(ctx)); return fire(ctx) }))
		b.expectBookings(1)
		if events := b.database.Count("event"); events != 1 {
			t.Errorf("got %d events, want 1", events)
		}
		noError(t, b.book(t.Context()))
		b.expectBookings(2)
	})
}

func TestAFailedNestedInTxOnlyUndoesItsOwnWrites(t *testing.T) {
	eachWrapper(t, func(t *testing.T, newTenant func() *testBundle) {
		b := newTenant()
		nested := func(ctx context.Context) error { return b.inTx(ctx, b.book) }
		expectRefused(t, b.inTx(t.Context(), thenFail(nested)))
		b.expectBookings(0)

		noError(t, b.inTx(t.Context(), func(ctx context.Context) error {
			short, cancel := context.WithCancel(ctx)
			defer cancel()
			expectRefused(t, b.inTx(short, thenFail(b.book, nested, func(context.Context) error { cancel(); return nil })))
			return nested(ctx)
		}))
		b.expectBookings(1)
	})
}

// A closure can easily capture the outer context instead of the one that the nested InTx passes.
func TestANestedInTxCanContainOneWithTheOuterContext(t *testing.T) {
	eachWrapper(t, func(t *testing.T, newTenant func() *testBundle) {
		b := newTenant()
		noError(t, b.inTx(t.Context(), func(outer context.Context) error {
			withOuter := func(context.Context) error { return b.inTx(outer, b.book) }
			return b.inTx(outer, withOuter)
		}))
		b.expectBookings(1)

		// That looks like the write of another goroutine, which a failure must not undo in silence.
		err := b.inTx(t.Context(), func(outer context.Context) error {
			withOuter := func(context.Context) error { return b.book(outer) }
			expectError(t, "the outer context", b.inTx(outer, thenFail(withOuter)))
			return nil
		})
		if b.expectBookings(1); err == nil {
			t.Error("the outer transaction has committed")
		}
	})
}

// ROLLBACK has the effect of a deadlock in MySQL, or of an interrupted write in SQLite.
func TestNothingCommitsAfterANestedInTxHasLostTheTransaction(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, database *stores.Database) {
		b := setupSQL(t, stores.Kind{New: func(testing.TB, ...stores.Options) *stores.Database { return database }})
		db := sqltx.NewDB(database.SQL())
		err := db.InTx(t.Context(), func(ctx context.Context) error {
			noError(t, b.book(ctx))
			expectError(t, "outer transaction has been rolled back", db.InTx(ctx, thenFail(func(ctx context.Context) error {
				_, err := db.ExecContext(ctx, "ROLLBACK")
				return err
			})))
			_ = b.book(ctx)
			return nil
		})
		if err == nil {
			t.Error("InTx has reported a success")
		}
		b.expectBookings(0)
	}, stores.Options{Shared: true})
}

func TestUsesTheTransactionOfWithTx(t *testing.T) {
	eachWrapper(t, func(t *testing.T, newTenant func() *testBundle) {
		b := newTenant()
		tx, rollBack := b.begin()
		ctx := waybill.WithTx(t.Context(), tx)
		noError(t, b.book(ctx))
		noError(t, b.inTx(ctx, b.book))
		rollBack()
		b.expectBookings(0)
		if b.book(ctx) == nil {
			t.Error("a write after the end of its transaction has succeeded")
		}
		noError(t, b.book(waybill.WithTx(ctx, nil)))
		b.expectBookings(1)
	})
}

func TestNeverUsesTheTransactionOfAnotherDatabase(t *testing.T) {
	eachWrapper(t, func(t *testing.T, newTenant func() *testBundle) {
		outer, inner := newTenant(), newTenant()
		expectRefused(t, outer.inTx(t.Context(), thenFail(inner.book, func(ctx context.Context) error {
			return inner.inTx(ctx, func(ctx context.Context) error {
				noError(t, outer.book(ctx)) // belongs to the outer transaction
				return inner.book(ctx)
			})
		})))
		outer.expectBookings(0)
		inner.expectBookings(2)

		tx, rollBack := outer.begin()
		noError(t, inner.book(waybill.WithTx(t.Context(), tx)))
		rollBack()
		inner.expectBookings(3)

		outer.deliverAfterARetry(func(ctx context.Context, _ waybill.Tx) error {
			if strings.HasSuffix(t.Name(), "mysql") { // its transaction covers all databases of the server
				ctx = waybill.WithTx(ctx, nil)
			}
			return inner.book(ctx)
		})
		outer.expectBookings(0)
		inner.expectBookings(5)
	})
}

func TestAReceiversWriteHappensOnce(t *testing.T) {
	eachWrapper(t, func(t *testing.T, newTenant func() *testBundle) {
		b := newTenant()
		b.deliverAfterARetry(func(ctx context.Context, tx waybill.Tx) error {
			if waybill.TxFrom(ctx) != tx {
				t.Error("TxFrom doesn't return the receiver's transaction")
			}
			noError(t, b.book(ctx))
			noError(t, b.book(waybill.WithTx(ctx, tx)))
			return b.inTx(ctx, func(ctx context.Context) error {
				noError(t, b.book(ctx))
				_, err := b.store.Fire(ctx, waybill.TxFrom(ctx), waybill.Event{Name: "next", Payload: []byte("1")})
				return err
			})
		})
		b.expectBookings(3)
		if events := b.database.Count("event WHERE name = 'next'"); events != 1 {
			t.Errorf("the receiver has fired %d events, want 1", events)
		}
	})
}

func TestAReceiversTransactionInANewContextIsNotIgnored(t *testing.T) {
	eachWrapper(t, func(t *testing.T, newTenant func() *testBundle) {
		b := newTenant()
		want := 1
		b.deliverAfterARetry(func(_ context.Context, tx waybill.Tx) error {
			if err := b.book(waybill.WithTx(context.Background(), tx)); err != nil {
				expectError(t, "another pool", err)
				want = 0
			}
			return nil
		})
		b.expectBookings(want)
	})
}

func TestATargetsFunctionCanRead(t *testing.T) {
	eachWrapper(t, func(t *testing.T, newTenant func() *testBundle) {
		b := newTenant()
		var seen []int
		b.targets = func(ctx context.Context) error {
			n, err := b.count(ctx)
			seen = append(seen, n)
			return err
		}
		noError(t, b.inTx(t.Context(), func(ctx context.Context) error {
			noError(t, b.book(ctx))
			_, err := b.store.Fire(t.Context(), waybill.TxFrom(ctx), booked{})
			return err
		}))
		_, err := b.store.FireAll(t.Context(), booked{}) // in a transaction of the store, as a relay does it
		noError(t, err)
		if len(seen) != 2 || seen[0] != 1 || seen[1] != 1 {
			t.Errorf("the function saw %v bookings, want 1 in both calls", seen)
		}
	})
}

func TestASecondPoolOnTheSameDatabase(t *testing.T) {
	t.Parallel()
	check := func(b *testBundle, second wrapper) {
		tx, rollBack := b.begin()
		expectError(b.t, "use one pool for both", second.book(waybill.WithTx(b.t.Context(), tx)))
		rollBack()
		b.deliverAfterARetry(func(ctx context.Context, tx waybill.Tx) error {
			return errors.Join(second.book(ctx), second.book(waybill.WithTx(ctx, tx)))
		})
		b.expectBookings(2)
		expectError(b.t, "use one pool for both", b.inTx(b.t.Context(), second.book))
		b.expectBookings(2)
		expectRefused(b.t, b.inTx(b.t.Context(), func(ctx context.Context) error {
			return thenFail(second.book)(waybill.WithTx(ctx, nil))
		}))
		b.expectBookings(3)
	}
	bubble.Run(t, "pgx", func(t *testing.T) {
		b := setupPgx(t)
		check(b, wrapPgx(t, services.Pool(t, b.database.URL())))
	})
	bubble.Run(t, "mysql", func(t *testing.T) {
		b := setupSQL(t, mysqlKind)
		check(b, wrapSQL(t, services.MySQLPool(t, b.database.URL())))
	})
}

func TestTenantsWithTheirOwnSchemasStayApart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupPgx(t)
		b.database.Exec(`CREATE SCHEMA acme; CREATE TABLE acme.booking (id integer)`)
		config := services.PoolConfig(t, b.database.URL())
		config.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
			_, err := conn.Exec(ctx, `SET search_path = acme`)
			return true, err
		}
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		noError(t, err)
		t.Cleanup(pool.Close)
		acme := wrapPgx(t, pool)

		tx, rollBack := b.begin()
		expectError(t, "its own pool's InTx", acme.book(waybill.WithTx(t.Context(), tx)))
		rollBack()
		noError(t, b.inTx(t.Context(), acme.book))
		b.expectReceiverFails("search_path", acme.book)
		b.expectBookings(0)
		if n, err := acme.count(t.Context()); n != 1 || err != nil {
			t.Errorf("the tenant has %d bookings (%v), want 1", n, err)
		}
	})
}

func TestAReceiverComparesTheSettingsOfTheStoresPool(t *testing.T) {
	t.Parallel()
	withSettings := func(t *testing.T, ofStore map[string]string) (*testBundle, wrapper) {
		b := setup(t, stores.Kind{Name: "pgx", New: func(t testing.TB, opts ...stores.Options) *stores.Database {
			database := stores.Postgres(t, opts...)
			config := services.PoolConfig(t, database.URL())
			maps.Copy(config.ConnConfig.RuntimeParams, ofStore)
			database.Connect(config)
			return database
		}}, func(database *stores.Database) wrapper { return wrapPgx(t, services.Pool(t, database.URL())) })
		return b, b.wrapper
	}
	bubble.Run(t, "another tenant", func(t *testing.T) {
		b, app := withSettings(t, map[string]string{"app.tenant": "acme"})
		b.expectReceiverFails("setting app.tenant", app.book)
	})
	bubble.Run(t, "a longer search_path", func(t *testing.T) {
		b, app := withSettings(t, map[string]string{"search_path": "public, bubble, pg_catalog, waybill"})
		b.deliverAfterARetry(func(ctx context.Context, _ waybill.Tx) error { return app.book(ctx) })
		b.expectBookings(1)
	})
}

func TestAnotherWrappersInTxNeedsNoConnectionToCompare(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, other := setupSQL(t, stores.Kind{New: stores.Postgres}), setupPgx(t)
		b.database.SQL().SetMaxOpenConns(1)
		noError(t, b.inTx(t.Context(), other.book))
		other.expectBookings(1)
	})
}

func TestAnotherKindOfDatabaseNeedsNoConnectionToCompare(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, other := setupSQL(t, mysqlKind), setupPgx(t)
		b.database.SQL().SetMaxOpenConns(1)
		tx, _ := b.begin()
		noError(t, other.book(waybill.WithTx(t.Context(), tx)))
		other.expectBookings(1)
	})
}

func TestASavepointIsJudgedByItsSettings(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, other := setupPgx(t), setupPgx(t)
		tx, rollBack := b.begin()
		savepoint, err := tx.(pgx.Tx).Begin(t.Context())
		noError(t, err)
		ctx := waybill.WithTx(t.Context(), savepoint)
		noError(t, b.book(ctx))
		noError(t, other.book(ctx))
		_, asAnotherRole := services.PostgresRole(t, b.database.URL())
		expectError(t, "another pool", wrapPgx(t, services.Pool(t, asAnotherRole)).book(ctx))
		rollBack()
		b.expectBookings(0)
		other.expectBookings(1)
	})
}

func TestRefusesTheOtherDriversTransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupPgx(t)
		viaSQL := wrapSQL(t, b.database.SQL())
		ofPgx, _ := b.begin()
		ofSQL, _ := viaSQL.begin()
		expectError(t, "needs a *sql.Tx", viaSQL.book(waybill.WithTx(t.Context(), ofPgx)))
		expectError(t, "needs a pgx.Tx", b.book(waybill.WithTx(t.Context(), ofSQL)))
		_, err := b.count(waybill.WithTx(t.Context(), ofSQL))
		expectError(t, "needs a pgx.Tx", err)
		noError(t, setupSQL(t, mysqlKind).book(waybill.WithTx(t.Context(), ofPgx)))
		b.expectReceiverFails("needs a *sql.Tx", func(ctx context.Context) error { _, err := viaSQL.count(ctx); return err })
		b.expectBookings(0)
	})
}

func TestAFailedComparisonIsAnErrorAndIsRepeated(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupSQL(t, mysqlKind)
		pool := services.MySQLPool(t, b.database.URL())
		pool.SetMaxOpenConns(1)
		taken, err := pool.Conn(t.Context())
		noError(t, err)
		second := wrapSQL(t, pool)
		b.expectReceiverFails("free connection", second.book)
		time.Sleep(time.Hour)
		noError(t, taken.Close())
		b.deliverAfterARetry(func(ctx context.Context, _ waybill.Tx) error { return second.book(ctx) })
		b.expectBookings(1)
	})
}

// On PostgreSQL, each run's *sql.Tx is from a new *sql.DB.
func TestComparesAPoolWithTheStoreOnlyOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var asked questions
		b := setupSQL(t, stores.Kind{New: func(t testing.TB, opts ...stores.Options) *stores.Database {
			database := stores.Postgres(t, opts...)
			config := services.PoolConfig(t, database.URL())
			config.ConnConfig.Tracer = &asked
			database.Connect(config)
			return database
		}})
		b.deliverAfterARetry(func(ctx context.Context, tx waybill.Tx) error { return b.book(waybill.WithTx(ctx, tx)) })
		b.expectBookings(1)
		if got := asked.Load(); got != 1 {
			t.Errorf("the store's pool was asked %d times, want once", got)
		}
	})
}

type questions struct{ atomic.Int64 }

func (q *questions) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	if query.SQL == join.PostgresPlaceSQL {
		q.Add(1)
	}
	return ctx
}

func (*questions) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func expectError(t *testing.T, want string, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}

// deliverAfterARetry delivers an event to a receiver whose first attempt fails after it has called run.
func (b *testBundle) deliverAfterARetry(run func(context.Context, waybill.Tx) error) {
	b.t.Helper()
	results := []error{errRefused, nil}
	b.receive = func(ctx context.Context, tx waybill.Tx) error {
		if err := run(ctx, tx); err != nil {
			b.t.Errorf("in the receiver: %v", err)
		}
		result := results[0]
		results = results[1:]
		return result
	}
	_, err := b.store.FireAll(b.t.Context(), booked{})
	noError(b.t, err)
	b.deliver()
	if unfinished := b.database.Count("delivery"); len(results) > 0 || unfinished > 0 {
		b.t.Fatalf("%d attempts are missing, and %d deliveries are unfinished", len(results), unfinished)
	}
}

func (b *testBundle) deliver() {
	b.t.Helper()
	ctx, stop := context.WithTimeout(b.t.Context(), 15*time.Second)
	defer stop()
	noError(b.t, bridge.Run(ctx, b.store, local.New(), bridge.Options{Slots: 1, Logger: slog.New(slog.DiscardHandler)}))
}

func (b *testBundle) expectReceiverFails(want string, run func(context.Context) error) {
	b.t.Helper()
	var got error
	b.receive = func(ctx context.Context, _ waybill.Tx) error { got = run(ctx); return nil }
	_, err := b.store.FireAll(b.t.Context(), booked{})
	noError(b.t, err)
	b.deliver()
	expectError(b.t, want, got)
}

func TestARepositoryBehavesInAReceiverAsElsewhereOrIsRefused(t *testing.T) {
	t.Parallel()
	for parameter, want := range map[string]string{
		"time_zone=%27%2B02%3A00%27": "time_zone=(02:00:00 in January",
		"sql_mode=ANSI_QUOTES":       "sql_mode=ANSI_QUOTES",
		"parseTime=true":             "parseTime=true",
		"loc=Europe%2FLondon":        "loc=(00:00:00 in January, 01:00:00 in July)",
	} {
		bubble.Run(t, want, func(t *testing.T) {
			b := setupSQL(t, mysqlKind)
			b.expectReceiverFails(want, wrapSQL(t, services.MySQLPool(t, b.database.URL(), parameter)).book)
		})
	}
	bubble.Run(t, "another name for the same zone", func(t *testing.T) {
		b := setupPgx(t)
		config := services.PoolConfig(t, b.database.URL())
		config.ConnConfig.RuntimeParams["TimeZone"] = "Atlantic/Reykjavik"
		b.database.Exec(`DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET TimeZone = GMT', current_database()); END $$`)
		b.database.Pool.Reset()
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		noError(t, err)
		t.Cleanup(pool.Close)
		b.deliverAfterARetry(func(ctx context.Context, _ waybill.Tx) error { return wrapPgx(t, pool).book(ctx) })
		b.expectBookings(1)
	})
	for name, value := range map[string]string{"TimeZone": "Etc/GMT-2", "default_transaction_isolation": "serializable"} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setupPgx(t)
			config := services.PoolConfig(t, b.database.URL())
			config.ConnConfig.RuntimeParams[name] = value
			pool, err := pgxpool.NewWithConfig(t.Context(), config)
			noError(t, err)
			t.Cleanup(pool.Close)
			b.expectReceiverFails("the pool has "+name, wrapPgx(t, pool).book)
			expectError(t, "use one pool for both", b.inTx(t.Context(), wrapPgx(t, pool).book))
		})
	}
}

func TestAReceiversWriteNeverLeavesItsTransactionForAnotherDatabaseOfMySQL(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, app := setupSQL(t, mysqlKind), setupSQL(t, mysqlKind)
		b.expectReceiverFails("before each table", app.book)
		app.expectBookings(0)
	})
}
