package postgres

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/waybill-go/waybill/internal/test/services"
)

// The setting is that of each connection. So the store works again only if it replaces the
// connections that were made while the database was read-only.
func TestReadOnlyDatabase(t *testing.T) {
	t.Parallel()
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
}

// The primary becomes a standby, and is promoted later.
func TestSwitchover(t *testing.T) {
	t.Parallel()
	server := services.OwnPostgres(t)
	pool := newPool(t, server.URL, 3)
	migrate(t, pool)
	s, err := Open(t.Context(), pool, orders())
	if err != nil {
		t.Fatal(err)
	}
	var data string
	if err := pool.QueryRow(t.Context(), "SHOW data_directory").Scan(&data); err != nil {
		t.Fatal(err)
	}
	server.Stop()
	if err := os.WriteFile(filepath.Join(data, "standby.signal"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	server.Start()
	poll := func(what string, condition func() bool) { (&testBundle{T: t}).until(what, condition) }
	poll("an answer of the standby", func() bool { err = s.Check(t.Context()); return errors.Is(err, errStandby) })
	for name, call := range map[string]func() error{
		"fire":  func() error { _, err := s.FireNow(t.Context(), orderPlaced{1}); return err },
		"claim": func() error { _, err := claimOnce(t.Context(), s, false); return err },
	} {
		if err := call(); !isUnusable(err) {
			t.Errorf("%s on a standby: %v", name, err)
		}
	}
	run(t, pool, "SELECT pg_promote()")
	poll("the store to work again", func() bool {
		_, err := s.FireNow(t.Context(), orderPlaced{1})
		return err == nil && s.Check(t.Context()) == nil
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
}
