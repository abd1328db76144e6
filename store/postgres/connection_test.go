package postgres

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestOwnPoolNamesMistakesOfCopying(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"postgres://ann:secret@d\nb:x/app":          "cannot be used",
		"postgres://ann:[YOUR-PASSWORD]@db:x/app\n": "cannot be used",
	} {
		if _, err := newOwnPool(url, waybill.NewRegistry("shop")); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, want %q and no password", url, err, want)
		}
	}
}

func TestOwnPoolGivesIdleConnectionsBack(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]time.Duration{"": 30 * time.Second, "?pool_max_conn_idle_time=1h": time.Hour} {
		own, err := newOwnPool("postgres://127.0.0.1/app"+query, waybill.NewRegistry("shop"))
		if err != nil {
			t.Fatal(err)
		}
		defer own.pool.Close()
		if config := own.pool.Config(); config.MaxConnIdleTime != want || config.HealthCheckPeriod > 30*time.Second {
			t.Errorf("%q: closes connections after %s, and looks every %s", query, config.MaxConnIdleTime, config.HealthCheckPeriod)
		}
	}
}

// The setting is that of each connection. So the store works again only if it replaces the
// connections that were made while the database was read-only.
func TestReadOnlyDatabase(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		b.alter("SET default_transaction_read_only = on")
		config := b.pool.Config()
		config.MaxConns = 3
		fires := map[string]func(*Store) error{
			"FireNow": func(s *Store) error { _, err := s.FireNow(t.Context(), orderPlaced{1}); return err },
			"Fire": func(s *Store) error {
				return pgx.BeginFunc(t.Context(), s.operations.pool, func(tx pgx.Tx) error {
					_, err := s.Fire(t.Context(), tx, orderPlaced{1})
					return err
				})
			},
			"Check": func(s *Store) error { return s.Check(t.Context()) },
		}
		stores := map[string]*Store{}
		for name, fire := range fires {
			stores[name] = b.open(newPoolOf(t, config.Copy()), Options{Timeout: time.Second})
			if err := fire(stores[name]); !isUnusable(err) {
				t.Errorf("%s in a read-only database: %v", name, err)
			}
		}
		if err := stores["Check"].Check(t.Context()); !errors.Is(err, errReadOnly) {
			t.Errorf("Check returned %v", err)
		}
		if err := listen(t, stores["Check"], "mail").waitForError(); !errors.Is(err, errReadOnly) {
			t.Errorf("Listen returned %v", err)
		}
		b.alter("RESET default_transaction_read_only")
		for name, fire := range fires {
			b.until(name+" to work again", func() bool { return fire(stores[name]) == nil })
		}
	})
}

// The server accepts writes, so new connections would not help.
func TestReadOnlyTransactionLeavesThePoolOpen(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, ctx := setup(t, 1), t.Context()
		for name, fire := range map[string]func(*Store, pgx.Tx) error{
			"Fire":   func(s *Store, tx pgx.Tx) error { _, err := s.Fire(ctx, tx, orderPlaced{1}); return err },
			"WithTx": func(s *Store, tx pgx.Tx) error { _, err := s.WithTx(tx).FireAll(ctx, orderPlaced{1}); return err },
			"database/sql": func(s *Store, _ pgx.Tx) error {
				tx := must(b.openSQL("pq").BeginTx(ctx, &sql.TxOptions{ReadOnly: true}))(t)
				defer tx.Rollback()
				_, err := s.Fire(ctx, waybill.FromSQL(tx), orderPlaced{1})
				return err
			},
		} {
			config := b.pool.Config()
			config.MaxConns = 2
			pool := newPoolOf(t, config)
			s := b.open(pool, Options{})
			var conn *pgx.Conn
			err := pgx.BeginTxFunc(ctx, pool, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
				conn = tx.Conn()
				return fire(s, tx)
			})
			idle := pool.AcquireAllIdle(ctx)
			kept := slices.ContainsFunc(idle, func(c *pgxpool.Conn) bool { return c.Conn() == conn })
			if sqlState(err) != "25006" || !kept {
				t.Errorf("%s: %v, and the pool has kept its connection: %t", name, err, kept)
			}
			for _, c := range idle {
				c.Release()
			}
		}
	})
}

func TestReconnectsAreLimited(t *testing.T) {
	t.Parallel()
	var r reconnects
	allowed := 0
	began := time.Now()
	for at := time.Duration(0); at < 10*reconnectInterval; at += time.Millisecond {
		if r.allow(began.Add(at)) {
			allowed++
		}
	}
	if allowed != 10 {
		t.Errorf("the connections are replaced %d times in ten intervals", allowed)
	}
	for code, want := range map[string]bool{"25006": true, "57P01": false, "57P02": true, "57P03": true, "23505": false, "": false} {
		if got := isUnusable(fmt.Errorf("fire: %w", &pgconn.PgError{Code: code})); got != want {
			t.Errorf("%q: unusable %t, want %t", code, got, want)
		}
	}
}

func TestEndOfOneSessionLeavesTheOthersOpen(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, ctx := setup(t, 3), t.Context()
		other, err := b.pool.Acquire(ctx)
		if err != nil {
			t.Fatal(err)
		}
		neighbour := other.Conn().PgConn().PID()
		err = b.store.operations.send(ctx, exec(`SELECT pg_terminate_backend(pg_backend_pid())`))
		other.Release()
		if sqlState(err) != "57P01" {
			t.Fatalf("the session has ended with %v", err)
		}
		open := false
		for _, idle := range b.pool.AcquireAllIdle(ctx) {
			open = open || idle.Conn().PgConn().PID() == neighbour
			idle.Release()
		}
		if !open {
			t.Error("the store has closed another connection of the application's pool")
		}
	})
}
