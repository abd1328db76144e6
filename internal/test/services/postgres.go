package services

import (
	"context"
	"net"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

var postgresOnce sync.Once

// Postgres creates an empty database for this test and returns its URL. At the end of the test it drops the database
// and ends its connections. [Migrated] is much faster, unless the test is about migrations, roles, settings or plans.
func Postgres(t testing.TB) string {
	t.Helper()
	admin := env(t, "WAYBILL_TEST_POSTGRES")
	name := fresh()
	own := databaseURL(t, admin, name)
	postgresOnce.Do(func() { dropAbandoned(t, admin, prefix) })

	// template0 never has sessions, so the statement does not wait.
	PostgresExec(t, admin, "CREATE DATABASE "+name+" TEMPLATE template0")
	t.Cleanup(func() { PostgresExec(t, admin, "DROP DATABASE IF EXISTS "+name+" WITH (FORCE)") })
	if bubble.Inside(t) {
		var control *pgx.Conn
		bubble.Outside(t, func() {
			control = login(t, own)
			execute(t, control, simulateSQL)
		})
		t.Cleanup(func() { bubble.Outside(t, func() { control.Close(context.Background()) }) })
		simulate(t, control)
	}
	return own
}

func databaseURL(t testing.TB, admin, name string) string {
	t.Helper()
	u, err := url.Parse(admin)
	if err != nil || (u.Scheme != "postgres" && u.Scheme != "postgresql") {
		t.Fatal("WAYBILL_TEST_POSTGRES is not a postgres:// URL")
	}
	u.Path = "/" + name
	return u.String()
}

// PoolConfig parses the URL of a database. In a bubble, its connections work in simulated time.
func PoolConfig(t testing.TB, databaseURL string) *pgxpool.Config {
	t.Helper()
	config, err := pgxpool.ParseConfig(databaseURL)
	if err != nil {
		t.Fatal(err)
	}
	if database, ok := simulations.Load(config.ConnConfig.Database); ok {
		network := networkOf(t)
		config.ConnConfig.TLSConfig, config.ConnConfig.Fallbacks = nil, nil // a link must read the messages
		config.ConnConfig.DialFunc = func(ctx context.Context, _, address string) (net.Conn, error) {
			return network.dial(ctx, address, &postgresProtocol{database: database.(*simulation)})
		}
	}
	return config
}

// Pool returns a pool with the settings of [PoolConfig]. The end of the test closes it.
func Pool(t testing.TB, databaseURL string) *pgxpool.Pool {
	t.Helper()
	pool, err := pgxpool.NewWithConfig(context.Background(), PoolConfig(t, databaseURL))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	return pool
}

// FillPool holds all connections of a pool, as a busy application does, until free is called or the test ends.
func FillPool(t testing.TB, pool *pgxpool.Pool) (free func()) {
	t.Helper()
	var held []*pgxpool.Conn
	free = sync.OnceFunc(func() {
		for _, conn := range held {
			conn.Release()
		}
	})
	t.Cleanup(free)
	for range pool.Config().MaxConns {
		conn, err := pool.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		held = append(held, conn)
	}
	return free
}

// CrowdPool lets requests queue for a pool, so that each caller waits about that long for a connection. They end when
// free is called or the test ends.
func CrowdPool(t testing.TB, pool *pgxpool.Pool, wait time.Duration) (free func()) {
	const request = 250 * time.Millisecond
	ctx, cancel := context.WithCancel(context.Background())
	var requests sync.WaitGroup
	for range int(pool.Config().MaxConns) * int(wait/request+1) {
		requests.Go(func() {
			for ctx.Err() == nil {
				_ = pool.AcquireFunc(ctx, func(*pgxpool.Conn) error { time.Sleep(request); return nil })
			}
		})
	}
	free = func() {
		cancel()
		requests.Wait()
	}
	t.Cleanup(free)
	return free
}

// PostgresExec runs statements on a connection of their own.
func PostgresExec(t testing.TB, databaseURL, sql string) {
	t.Helper()
	conn := login(t, databaseURL)
	defer conn.Close(context.Background())
	execute(t, conn, sql)
}

// AwaitWriters waits on the wall clock for the transactions that have written so far, in all databases of the server.
// Those of other tests would otherwise outlast minutes of simulated time.
func AwaitWriters(t testing.TB) {
	server := env(t, "WAYBILL_TEST_POSTGRES")
	bubble.Outside(t, func() {
		conn := login(t, server)
		defer conn.Close(context.Background())
		last := selectValue[string](t, conn, "SELECT pg_current_xact_id()::text")
		const haveEnded = "SELECT pg_snapshot_xmin(pg_current_snapshot()) > $1::text::xid8"
		for began := time.Now(); !selectValue[bool](t, conn, haveEnded, last); time.Sleep(10 * time.Millisecond) {
			if time.Since(began) > 5*time.Minute {
				t.Fatal("a transaction on the server has been open for 5 minutes")
			}
		}
	})
}

func login(t testing.TB, databaseURL string) *pgx.Conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := pgx.ConnectConfig(ctx, PoolConfig(t, databaseURL).ConnConfig)
	if err != nil {
		t.Fatalf("connect to the server in WAYBILL_TEST_POSTGRES: %v (make services starts one)", err)
	}
	return conn
}

func execute(t testing.TB, conn *pgx.Conn, sql string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if _, err := conn.Exec(ctx, sql); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}

func selectValue[T any](t testing.TB, conn *pgx.Conn, sql string, args ...any) (value T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := conn.QueryRow(ctx, sql, args...).Scan(&value); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return value
}

// dropAbandoned drops the databases of killed tests.
func dropAbandoned(t testing.TB, admin, prefix string) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn := login(t, admin)
	defer conn.Close(ctx)
	for _, name := range selectValue[[]string](t, conn, "SELECT array_agg(datname::text) FROM pg_database") {
		if abandoned(prefix, name, started) {
			// The error does not matter, because another process may do the same.
			_, _ = conn.Exec(ctx, "DROP DATABASE IF EXISTS "+pgx.Identifier{name}.Sanitize())
		}
	}
}
