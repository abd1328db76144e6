package transactions_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/lib/pq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqltx"
)

// lastError runs the receiver of OnTx once, and returns why it has failed.
func (s *shop) lastError(st store.Store, receive step) error {
	s.receive = func(ctx context.Context, _ requested) error { return receive(ctx) }
	ids, err := st.FireAll(s.Context(), requested{})
	s.must(err)
	s.run(st, 5*time.Second)
	found, err := st.Deliveries(s.Context(), store.Filter{Events: ids})
	s.must(err)
	switch found[0].Status {
	case waybill.Succeeded:
		return nil
	case waybill.Failed:
		return errors.New(found[0].LastError)
	}
	return errors.New("the attempt hasn't counted")
}

func TestARepositoryKeepsItsDriverInAReceiver(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, "pq")
		repository := func(ctx context.Context) error {
			err := s.inTx(ctx, func(ctx context.Context) error { return s.exec(ctx, `SELECT 1/0`) })
			if !errors.As(err, new(*pq.Error)) {
				return err
			}
			copyIn, err := s.sql.PrepareContext(ctx, pq.CopyIn("orders", "id"))
			s.must(err)
			return errors.Join(errOf(copyIn.Exec(7)), errOf(copyIn.Exec()), copyIn.Close())
		}
		s.wantError("postgres.Options", s.lastError(s.database.Open(s.registry()), repository))
		s.must(s.lastError(s.store, repository))
		if n := s.orders(); n != 1 {
			t.Errorf("%d orders, want 1", n)
		}
	})
}

// Otherwise it would look like an outage, and run again forever.
func TestRowsThatAReceiverLeavesOpenFailItsAttempt(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		if driver == "sqlite" { // it allows them
			return
		}
		s := newShop(t, driver)
		const twoRows = `SELECT 1 UNION ALL SELECT 2`
		s.wantError("close the rows", s.lastError(s.store, func(ctx context.Context) error {
			_, _, err := s.query(ctx, twoRows)
			return err
		}))
		if driver == "pq" {
			s.wantError("close the rows", s.lastError(s.store, func(ctx context.Context) error {
				tx := waybill.TxFrom(ctx).(interface{ SQLConn() any }).SQLConn().(*sql.Tx)
				return errOf(tx.Query(twoRows))
			}))
		}
	})
}

func TestAWorkerChecksThePoolForItsReceivers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, other := newShop(t, "pq"), newShop(t, "pq")
		open := func(pool *sql.DB) store.Store {
			st, err := postgres.Open(t.Context(), s.database.Pool, s.registry(), postgres.Options{SQL: pool, Logger: quiet})
			s.must(err)
			return st
		}
		start := func(pool *sql.DB) error {
			ctx, stop := context.WithTimeout(t.Context(), time.Second)
			defer stop()
			return bridge.Run(ctx, open(pool), local.New(), bridge.Options{Slots: 4, Logger: quiet})
		}
		s.wantError("another database", bridge.Check(t.Context(), open(other.pool), local.New()))
		s.wantError("hasn't counted", s.lastError(open(other.pool), func(context.Context) error {
			t.Error("the receiver runs on the other database")
			return nil
		}))
		s.receive = func(context.Context, requested) error { return nil }
		s.pool.SetMaxOpenConns(4)
		s.wantError("SetMaxOpenConns", start(s.pool))
		s.pool.SetMaxOpenConns(5)
		s.must(start(s.pool))
	})
}

func TestAStatementFromStartupJoinsEachCallsTransaction(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		if driver == "pgx" {
			return
		}
		s, parameter := newShop(t, driver), "$1"
		if driver == "mysql" {
			parameter = "?"
		}
		insert, err := s.sql.PrepareContext(t.Context(), `INSERT INTO orders VALUES (`+parameter+`)`)
		s.must(err)
		defer insert.Close()
		list, err := s.sql.PrepareContext(t.Context(), `SELECT id FROM orders WHERE id > `+parameter)
		s.must(err)
		defer list.Close()
		if driver != "sqlite" { // its driver only prepares at the first call
			s.wantError("nothing", errOf(s.sql.PrepareContext(t.Context(), `SELECT * FROM nothing_here`)))
		}

		save := func(ctx context.Context) error {
			return inFour(func(i int) error {
				s.must(errOf(insert.ExecContext(ctx, i+1)))
				return list.QueryRowContext(ctx, i).Scan(new(int))
			})
		}
		for _, inTx := range s.sources() {
			s.wantError(errRefused.Error(), inTx(t.Context(), thenFail(save)))
		}
		s.wantError(sql.ErrNoRows.Error(), list.QueryRow(0).Scan(new(int)))
		s.must(errors.Join(s.inTx(t.Context(), save), errOf(insert.Exec(5))))

		found, err := list.Query(0)
		s.must(err)
		types, err := found.ColumnTypes()
		if s.must(err); types[0].Name() != "id" || types[0].DatabaseTypeName() == "" {
			t.Errorf("the column is %+v", types[0])
		}
		n := 0
		for ; found.Next(); n++ {
		}
		if s.must(found.Err()); n != 5 || s.pool.Stats().InUse > 0 {
			t.Errorf("%d orders, want 5, and %d connections are in use", n, s.pool.Stats().InUse)
		}
	})
}

func TestTheOtherDriversInTxIsRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, "stdlib")
		pgxDB := postgres.NewDB(s.database.Pool)
		const insert = `INSERT INTO orders VALUES (1)`
		s.wantError("same database", pgxDB.InTx(t.Context(), func(ctx context.Context) error { return s.exec(ctx, insert) }))
		s.wantError("same database", s.inTx(t.Context(), func(ctx context.Context) error { return errOf(pgxDB.Exec(ctx, insert)) }))
		s.wantWorkOf()
	})
}

// A savepoint and a plain connection have other private fields than the transaction of a pool.
func TestTheEndOfEachTransactionOfPgxIsSeen(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, "pgx")
		conn, err := s.database.Pool.Acquire(t.Context())
		s.must(err)
		defer conn.Release()
		outer, err := conn.Conn().Begin(t.Context())
		s.must(err)
		savepoint, err := outer.Begin(t.Context())
		s.must(err)
		for _, tx := range []pgx.Tx{struct{ pgx.Tx }{savepoint}, outer} {
			ctx := waybill.WithTx(t.Context(), tx)
			s.wantError("open transaction", s.fireNow(ctx))
			s.must(errors.Join(s.fireAll(ctx), tx.Commit(ctx), s.fireNow(ctx)))
		}
	})
}

// questions counts how often a pool is asked where it leads.
type questions struct{ atomic.Int64 }

func (q *questions) TraceQueryStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	if strings.Contains(data.SQL, "pg_postmaster_start_time") {
		q.Add(1)
	}
	return ctx
}

func (*questions) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func TestAPoolIsOnlyAskedOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, asked := newShop(t, "pgx"), new(questions)
		config := services.PoolConfig(t, s.database.URL())
		config.ConnConfig.Tracer = asked
		s.database.Connect(config)
		pool := stdlib.OpenDB(*config.ConnConfig)
		defer pool.Close()
		for range 5 {
			s.must(errors.Join(s.withTx(t.Context(), s.fireAll), sqltx.NewDB(pool).InTx(t.Context(), s.fireAll)))
		}
		if n := asked.Load(); n != 2 {
			t.Errorf("two pools were asked %d times", n)
		}
	})
}

// From Go 1.27, pgx's driver can scan an array into a slice.
func TestAPreparedStatementScansWhatItsPoolCan(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, "stdlib")
		const text = `SELECT 'a', ARRAY[1, 2], NULL::text`
		scan := func(row *sql.Row) string {
			var name string
			var numbers []int
			var missing *string
			err := row.Scan(&name, &numbers, &missing)
			return fmt.Sprint(name, numbers, missing, err == nil)
		}
		statement, err := s.sql.PrepareContext(t.Context(), text)
		s.must(err)
		defer statement.Close()
		if got, want := scan(statement.QueryRow()), scan(s.pool.QueryRow(text)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// queryErrors is a tracer of pgx.
type queryErrors struct{ all []error }

func (*queryErrors) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

func (q *queryErrors) TraceQueryEnd(_ context.Context, _ *pgx.Conn, data pgx.TraceQueryEndData) {
	q.all = append(q.all, data.Err)
}

func TestATracerSeesNoErrorOfAFireThatSucceeds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, traced := newShop(t, "stdlib"), new(queryErrors)
		config := services.PoolConfig(t, s.database.URL()).ConnConfig
		config.Tracer = traced
		pool := stdlib.OpenDB(*config)
		defer pool.Close()
		s.must(sqltx.NewDB(pool).InTx(t.Context(), s.fireAll))
		if err := errors.Join(traced.all...); err != nil || len(traced.all) == 0 || s.database.Count("event") != 1 {
			t.Errorf("%d events, and %d queries with the errors %v", s.database.Count("event"), len(traced.all), err)
		}
	})
}

// cloudConnector returns the connections of pgx, but has a driver of its own.
type cloudConnector struct{ driver.Connector }

func (cloudConnector) Driver() driver.Driver { return struct{ driver.Driver }{} }

func TestFireRunsBesideGoroutinesIfADriverOnlyConnectsForPgx(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, "stdlib")
		pool := sql.OpenDB(cloudConnector{stdlib.GetConnector(*services.PoolConfig(t, s.database.URL()).ConnConfig)})
		defer pool.Close()
		tx, err := pool.Begin()
		s.must(err)
		defer tx.Rollback()
		open, err := tx.Query(`SELECT generate_series(1, 3)`)
		s.must(err)
		s.wantError("close the rows", errOf(s.store.Fire(t.Context(), waybill.FromSQL(tx), placed{})))
		s.must(open.Close())
		for range 10 {
			s.must(inFour(func(int) error {
				_, err := tx.Exec(`INSERT INTO orders VALUES (1)`)
				return errors.Join(err, errOf(s.store.Fire(t.Context(), waybill.FromSQL(tx), placed{})))
			}))
		}
		s.must(tx.Commit())
	})
}
