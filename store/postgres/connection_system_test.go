//go:build system || soak

package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/storetest"
	"github.com/waybill-go/waybill/store"
)

// Before 5.12, pgx ignored the first parameter and sent the second one to the server.
func TestOwnPoolAppliesRequirementsOfTheLogin(t *testing.T) {
	t.Parallel()
	url := setup(t, 1).pool.Config().ConnString() // its server has no TLS, and asks for a password
	for parameter, connects := range map[string]bool{"channel_binding=require": false, "require_auth=none": false, "require_auth=!none": true} {
		s, err := NewFromURL(url+"&"+parameter, orders())
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Check(t.Context()); (err == nil) != connects {
			t.Errorf("%s: %v", parameter, err)
		}
		s.Close()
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

// pooled returns a pool that connects to a PgBouncer and sends statements in that mode.
func pooled(t testing.TB, url string, conns int32, mode pgx.QueryExecMode) *pgxpool.Pool {
	t.Helper()
	config := services.PoolConfig(t, url)
	config.MaxConns = conns
	config.ConnConfig.DefaultQueryExecMode = mode
	return newPoolOf(t, config)
}

// behindPgBouncer returns a store, and a URL that leads to its database through a
// PgBouncer in transaction mode. That has fewer connections than the tests have clients.
func behindPgBouncer(t *testing.T) (b *testBundle, through string) {
	t.Helper()
	b = setup(t, 2)
	run(t, b.pool, "DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET synchronous_commit = off', current_database()); END $$")
	return b, services.OwnPgBouncer(t, b.pool.Config().ConnString())
}

// The stores use all modes that work behind a pooler, and share its connections.
func TestStoreBehindPgBouncer(t *testing.T) {
	services.Repeat(t)
	t.Parallel()
	for name, wrap := range eachTake {
		t.Run(name, func(t *testing.T) { storeBehindPgBouncer(t, wrap) })
	}
}

func storeBehindPgBouncer(t *testing.T, wrap func(storetest.Harness) storetest.Harness) {
	_, through := behindPgBouncer(t)
	var pools []*pgxpool.Pool
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheDescribe, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
		pools = append(pools, pooled(t, through, 6, mode))
	}
	var free schemas
	var tests atomic.Int64
	// What it leaves out has no other statements than the rest.
	storetest.Run(t, func(t *testing.T, reg *waybill.Registry) storetest.Harness {
		pool := pools[int(tests.Add(1))%len(pools)]
		harness := newHarness(t, pool, reg, free.take(t, pool))
		harness.NoNotifications = true
		return wrap(harness)
	}, "ClaimInTransaction", "ExpiredInTransaction", "ReleaseInTransaction", "ExtendInTransaction", "Together", "Races")
}

func TestCheckRefusesLostStatements(t *testing.T) {
	t.Parallel()
	b, through := behindPgBouncer(t)
	direct := b.pool.Config().ConnString()
	for _, c := range []struct {
		name, url string
		mode      pgx.QueryExecMode
		refused   bool
	}{
		{"direct", direct, pgx.QueryExecModeCacheStatement, false},
		{"session mode", services.OwnSessionPgBouncer(t, direct), pgx.QueryExecModeCacheStatement, false},
		{"prepared statements", through, pgx.QueryExecModeCacheStatement, true},
		{"prepared statements again", through, pgx.QueryExecModeCacheStatement, true},
		{"described statements", through, pgx.QueryExecModeCacheDescribe, false},
		{"no statements kept", through, pgx.QueryExecModeExec, false},
	} {
		err := b.open(pooled(t, c.url, 1, c.mode)).Check(t.Context())
		if (err != nil) != c.refused || (c.refused && !strings.Contains(err.Error(), "default_query_exec_mode=cache_describe")) {
			t.Errorf("%s: got %v, want an error: %t", c.name, err, c.refused)
		}
	}
}

func TestListenBehindPgBouncer(t *testing.T) {
	t.Parallel()
	b, through := behindPgBouncer(t)
	direct := b.pool.Config().ConnString()
	open := func(url string) *Store {
		return b.open(pooled(t, url, 2, pgx.QueryExecModeExec), Options{Timeout: 4 * time.Second})
	}
	behind := open(through)
	for range 2 { // the first one can leave a connection that listens
		if err := behind.Listen(t.Context(), store.ListenRequest{Lane: "mail", Notify: func() { t.Error("notified") }}); !errors.Is(err, store.ErrNoNotifications) {
			t.Errorf("in transaction mode Listen returned %v", err)
		}
	}
	for name, s := range map[string]*Store{"direct": open(direct), "in session mode": open(services.OwnSessionPgBouncer(t, direct))} {
		l := listen(t, s, "mail")
		for _, sender := range []*Store{behind, s} {
			if _, err := sender.FireNow(t.Context(), orderPlaced{1}); err != nil {
				t.Fatal(err)
			}
			l.wait(name)
		}
	}
}

// Neither the pool nor the server had a connection for a proof when Listen began. It finds out after a silence.
func TestListenProvesNotificationsLater(t *testing.T) {
	t.Parallel()
	b, through := behindPgBouncer(t)
	var logins atomic.Int64
	config := pooled(t, through, 1, pgx.QueryExecModeExec).Config()
	config.BeforeConnect = func(context.Context, *pgx.ConnConfig) error {
		if logins.Add(1) > 2 { // after those of the pool and the listener
			return errors.New("too many connections")
		}
		return nil
	}
	pool := newPoolOf(t, config)
	free := services.FillPool(t, pool)
	l := listen(t, b.open(pool, Options{Timeout: 2 * time.Second}), "mail")
	free()
	if err := l.waitForError(); !errors.Is(err, store.ErrNoNotifications) {
		t.Errorf("Listen returned %v", err)
	}
}

func TestMigrateThroughPgBouncer(t *testing.T) {
	t.Parallel()
	b, through := behindPgBouncer(t)
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeCacheDescribe} {
		if err := Drop(t.Context(), pooled(t, through, 1, mode)); err != nil {
			t.Fatal(err)
		}
		migrateTogether(t, 6, func() *pgxpool.Pool { return pooled(t, through, 1, mode) })
		if n := count(t, b.pool, "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND database = (SELECT oid FROM pg_database WHERE datname = current_database())"); n != 0 {
			t.Errorf("%d advisory locks are left", n)
		}
		expectNoSettings(t, through)
	}
}

// expectNoSettings looks for settings that were left on the pooler's connections.
func expectNoSettings(t *testing.T, through string) {
	t.Helper()
	for range 3 { // as many as it has
		tx, err := pooled(t, through, 1, pgx.QueryExecModeSimpleProtocol).Begin(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback(t.Context())
		var settings string
		if err := tx.QueryRow(t.Context(), `SELECT coalesce(string_agg(name || '=' || setting, ', '), '') FROM pg_settings
 WHERE source = 'session' AND name NOT IN ('client_encoding', 'DateStyle', 'TimeZone', 'application_name', 'standard_conforming_strings')`).Scan(&settings); err != nil {
			t.Fatal(err)
		}
		if settings != "" {
			t.Errorf("a connection has the settings %s", settings)
		}
	}
}

// Many clients claim and run receivers in transactions over few connections.
func TestTransactionsThroughPgBouncer(t *testing.T) {
	t.Parallel()
	b, through := behindPgBouncer(t)
	work(t, b.open(pooled(t, through, 8, pgx.QueryExecModeCacheDescribe)), 20)
	if n := count(t, b.pool, "SELECT count(DISTINCT id) FROM stock"); n != 20 {
		t.Errorf("%d orders in stock, want 20", n)
	}
	expectNoSettings(t, through)
}

// schemas are emptied and used again, because creating one takes longer than most tests.
type schemas struct {
	mu      sync.Mutex
	free    []string
	created int
}

func (s *schemas) take(t *testing.T, pool *pgxpool.Pool) (name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.free) > 0 {
		name, s.free = s.free[0], s.free[1:]
	} else {
		s.created++
		name = fmt.Sprintf("test_%d", s.created)
		migrate(t, pool, Options{Namespace: name})
	}
	t.Cleanup(func() {
		if t.Failed() { // it can have left a transaction open
			return
		}
		run(t, pool, fmt.Sprintf(emptySchemaSQL, name))
		s.mu.Lock()
		defer s.mu.Unlock()
		s.free = append(s.free, name)
	})
	return name
}

const emptySchemaSQL = `
DELETE FROM %[1]s.delivery; DELETE FROM %[1]s.event; DELETE FROM %[1]s.history;
DELETE FROM %[1]s.tally; DELETE FROM %[1]s.process; DELETE FROM %[1]s.pause`
