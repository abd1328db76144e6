//go:build system || soak

package wire

import (
	"context"
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/extraconn"
	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

func listen(t *testing.T) (addr string, listener net.Listener) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener.Addr().String(), listener
}

func TestPostgresErrors(t *testing.T) {
	t.Parallel()
	real := services.Postgres(t)
	with := func(change func(u *url.URL)) string {
		u, err := url.Parse(real)
		if err != nil {
			t.Fatal(err)
		}
		change(u)
		return u.String()
	}
	closed := loopback.Closed()
	silent, _ := listen(t)
	for _, test := range []struct{ name, url, want, remedy string }{
		{"closed port", "postgres://ann:secret@" + closed + "/app", "connect to PostgreSQL at " + closed + ": connection refused", "start PostgreSQL"},
		{"no answer", "postgres://ann:secret@" + silent + "/app?sslmode=disable&connect_timeout=1", "no answer", "check that it runs"},
		{"no socket", "postgres:///app?password=secret&host=" + url.QueryEscape(t.TempDir()), "connection refused", "start PostgreSQL"},
		{"wrong password", with(func(u *url.URL) { u.User = url.UserPassword("waybill", "wrong secret") }), "password authentication failed", "correct the user and password"},
		{"missing database", with(func(u *url.URL) { u.Path = "/none" }), `database "none" does not exist`, "createdb"},
		{"no TLS", with(func(u *url.URL) { u.RawQuery = "sslmode=require" }), "does not support TLS", "sslmode=disable"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			_, _, err := OpenStore(t.Context(), StoreOptions{URL: test.url})
			checkError(t, err, test.want, test.remedy)
		})
	}
}

// Prepared statements would fail behind PgBouncer in transaction mode.
func TestStoreBehindPgBouncer(t *testing.T) {
	t.Parallel()
	bouncer := services.OwnPgBouncer(t, services.Postgres(t))
	checkStore(t, StoreOptions{URL: bouncer, Name: "test", Conns: 8})
	_, _, err := OpenStore(t.Context(), StoreOptions{URL: bouncer + "&statement_timeout=5000"})
	checkError(t, err, "statement_timeout", "ignore_startup_parameters")
}

func TestStoresWork(t *testing.T) {
	t.Parallel()
	checkStore(t, StoreOptions{URL: "sqlite:" + filepath.Join(t.TempDir(), "w.db")})
	checkStore(t, StoreOptions{URL: services.Postgres(t), Namespace: "shop"})
}

// checkStore migrates a store and fires events from several goroutines.
func checkStore(t *testing.T, options StoreOptions) {
	t.Helper()
	for _, want := range []bool{true, false} {
		if changed, err := Migrate(t.Context(), options); err != nil || changed != want {
			t.Fatalf("Migrate = %v, %v, want %v", changed, err, want)
		}
	}
	options.Registry = waybill.NewRegistry("shop")
	options.Registry.Add(waybill.Receiver{Key: "a", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	st, closeStore, err := OpenStore(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	defer closeStore()
	const goroutines, each = 4, 10
	errs := make(chan error, goroutines)
	for range goroutines {
		go func() {
			var err error
			for i := 0; i < each && err == nil; i++ {
				_, err = st.FireAll(t.Context(), waybill.Event{Name: "x", Payload: []byte("1")})
			}
			errs <- err
		}()
	}
	for range goroutines {
		if err := <-errs; err != nil {
			t.Error(err)
		}
	}
	deliveries, err := st.Deliveries(t.Context(), store.Filter{Limit: 1000})
	if err != nil || len(deliveries) != goroutines*each {
		t.Errorf("%d deliveries, %v, want %d", len(deliveries), err, goroutines*each)
	}
}

func TestCloseDoesNotHang(t *testing.T) {
	t.Parallel()
	pool, err := openPool(t.Context(), services.Postgres(t), "test", 1)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := pool.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	started := time.Now()
	extraconn.Close(pool) // a connection is still in use
	if took := time.Since(started); took > 10*time.Second {
		t.Errorf("Close took %s, want about a second", took)
	}
	conn.Release()
	pool.Close()
}

// A URL can name both servers of a pair. Only one of them accepts writes.
func TestSeveralHosts(t *testing.T) {
	t.Parallel()
	real := services.Postgres(t)
	checkStore(t, StoreOptions{URL: real})
	closed, listener := listen(t)
	listener.Close()
	both := strings.Replace(real, "@", "@"+closed+",", 1)
	open := func() error {
		_, closeStore, err := OpenStore(t.Context(), StoreOptions{URL: both})
		if err == nil {
			closeStore()
		}
		return err
	}
	if err := open(); err != nil {
		t.Error(err)
	}
	alter(t, real, "default_transaction_read_only = on")
	checkError(t, open(), "no host accepts writes", "add the primary to the URL")
}

func TestConnectionsUseUTF8(t *testing.T) {
	t.Parallel()
	real := services.Postgres(t)
	alter(t, real, "client_encoding = 'LATIN1'")
	checkStore(t, StoreOptions{URL: real})
}

// alter changes a setting of a test's database.
func alter(t *testing.T, rawURL, setting string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), rawURL)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	name := pgx.Identifier{conn.Config().Database}.Sanitize()
	if _, err := conn.Exec(t.Context(), "ALTER DATABASE "+name+" SET "+setting); err != nil {
		t.Fatal(err)
	}
}
