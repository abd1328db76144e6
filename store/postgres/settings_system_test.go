//go:build system || soak

package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// reopened opens the store as a process does that starts now.
func (b *testBundle) reopened(mode pgx.QueryExecMode) (*Store, *pgxpool.Pool, error) {
	b.Helper()
	config := b.pool.Config()
	config.MaxConns = 4
	config.ConnConfig.DefaultQueryExecMode = mode
	pool := newPoolOf(b, config)
	s, err := Open(b.Context(), pool, orders())
	return s, pool, err
}

// An application may need these settings. The store must work alongside it. Each line is for a
// database of its own.
func TestStoreWithAnySetting(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string][]string{
		"text": {
			"datestyle = 'German, DMY'", "timezone = 'Asia/Kathmandu'", "intervalstyle = 'sql_standard'", "bytea_output = 'escape'",
			"standard_conforming_strings = off", "extra_float_digits = 0", "quote_all_identifiers = on", "search_path = 'nowhere'",
		},
		"transactions": {
			"default_transaction_isolation = 'serializable'", "default_transaction_deferrable = on", "synchronous_commit = off",
			"row_security = off", "search_path = ''", "datestyle = 'SQL, DMY'", "timezone = 'America/St_Johns'",
		},
		"limits": {
			"statement_timeout = '5min'", "lock_timeout = '5min'", "idle_in_transaction_session_timeout = '5min'",
			"transaction_timeout = '5min'", "default_transaction_isolation = 'repeatable read'", "datestyle = 'Postgres, MDY'",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t, 1)
			for _, setting := range settings {
				name, _, _ := strings.Cut(setting, " ")
				if count(t, b.pool, "SELECT count(*) FROM pg_settings WHERE lower(name) = $1", name) == 1 { // some are new
					b.alter("SET " + setting)
				}
			}
			for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec} {
				s, pool, err := b.reopened(mode)
				if err != nil {
					t.Fatal(err)
				}
				if _, err := Migrate(t.Context(), pool); err != nil {
					t.Error(err)
				}
				b.deliverAll(s, pool)
			}
		})
	}
}

// deliverAll fires one order for each kind of transaction and delivers them all.
func (b *testBundle) deliverAll(s *Store, pool *pgxpool.Pool) {
	b.Helper()
	const payload = `{"ID":7,"note":"\u20ac \\ ' é €😀"}`
	occurred := time.Date(2026, 3, 4, 5, 6, 7, 891234000, time.UTC)
	event := waybill.Envelope{
		Event: waybill.Event{Name: "order.placed", Payload: json.RawMessage(payload)}, OccurredAt: occurred, Headers: map[string]string{"a": `é\`},
	}
	fire := func(tx waybill.Tx) error { _, err := s.Fire(b.Context(), tx, event); return err }
	if err := pgx.BeginFunc(b.Context(), pool, func(tx pgx.Tx) error { return fire(tx) }); err != nil {
		b.Fatalf("fire with pgx: %v", err)
	}
	for name := range sqlDrivers {
		tx, err := b.openSQL(name).BeginTx(b.Context(), nil)
		if err != nil {
			b.Fatal(err)
		}
		if err := errors.Join(fire(waybill.FromSQL(tx)), tx.Commit()); err != nil {
			b.Fatalf("fire with %s: %v", name, err)
		}
	}
	began, err := s.Now(b.Context())
	if err != nil || time.Since(began).Abs() > time.Hour {
		b.Errorf("the store's time is %s, %v", began, err)
	}
	taken, err := s.Take(b.Context(), waybill.TakeRequest{Worker: "worker", Messages: claimIn(b.T, s, 10, "mail", "stock")})
	if err != nil || len(taken) != 6 {
		b.Fatalf("took %d rows, want 6: %v", len(taken), err)
	}
	var acks []store.Ack
	for i, d := range taken {
		if string(d.Event.Payload) != payload || d.Event.Headers["a"] != `é\` || !d.Event.OccurredAt.Equal(occurred) ||
			d.ClaimedAt.Sub(began).Abs() > time.Hour || d.DueAt.Sub(began).Abs() > time.Hour {
			b.Errorf("took %+v with %+v", d, d.Event)
		}
		if held, err := s.Extend(b.Context(), d.Claim(), time.Hour); err != nil || !held {
			b.Errorf("extended: %t, %v", held, err)
		}
		acks = append(acks, store.Ack{Message: d.Claim(), Status: []waybill.Status{waybill.Succeeded, waybill.Failed, waybill.Pending}[i%3], Error: "é €"})
	}
	results, err := s.Ack(b.Context(), acks)
	if err != nil || fmt.Sprint(results) != "[recorded recorded recorded recorded recorded recorded]" {
		b.Fatalf("recorded %v: %v", results, err)
	}
	if retried, err := s.Retry(b.Context(), store.Filter{}); err != nil || retried != 2 {
		b.Errorf("retried %d failed deliveries, want 2: %v", retried, err)
	}
	if counts, err := s.Counts(b.Context()); err != nil || len(counts) == 0 {
		b.Errorf("counted %v: %v", counts, err)
	}
	if cancelled, _, err := s.Cancel(b.Context(), store.Filter{}); err != nil || cancelled != 4 {
		b.Errorf("cancelled %d deliveries, want 4: %v", cancelled, err)
	}
}

// A role's limits are for its application. The store has limits of its own.
func TestCallsHaveTheirOwnLimits(t *testing.T) {
	t.Parallel()
	b := setup(t, 1)
	b.alter("SET statement_timeout = '1h'")
	b.alter("SET lock_timeout = '1h'")
	s, pool, err := b.reopened(pgx.QueryExecModeCacheStatement)
	if err != nil {
		t.Fatal(err)
	}
	const timeoutsSQL = "SELECT current_setting('statement_timeout') || ' ' || current_setting('lock_timeout')"
	limits := func(s *Store) string {
		t.Helper()
		var found []string
		if err := s.operations.send(t.Context(), query(&found, scan.One, timeoutsSQL)); err != nil {
			t.Fatal(err)
		}
		return found[0]
	}
	if got := limits(s); got != "11s 0" {
		t.Errorf("a call has the limits %s", got)
	}
	if err := pgx.BeginFunc(t.Context(), pool, func(tx pgx.Tx) error {
		inside := limits(s.WithTx(tx))
		var after string
		err := tx.QueryRow(t.Context(), timeoutsSQL).Scan(&after)
		if inside != "11s 0" || after != "1h 1h" {
			t.Errorf("the limits are %s in a call and %s after it", inside, after)
		}
		return err
	}); err != nil {
		t.Error(err)
	}
}

func TestOpenRefusesSettingsThatCannotWork(t *testing.T) {
	t.Parallel()
	b := setup(t, 1)
	for _, c := range []struct{ setting, remedy string }{
		{"client_encoding = 'LATIN1'", "add client_encoding=UTF8"},
		{"array_nulls = off", "turn it on"},
		{"default_transaction_read_only = on", "turn default_transaction_read_only off"},
	} {
		b.alter("RESET ALL")
		b.alter("SET " + c.setting)
		if _, _, err := b.reopened(pgx.QueryExecModeCacheStatement); err == nil || !strings.Contains(err.Error(), c.remedy) {
			t.Errorf("%s: got %v, want an error that says %q", c.setting, err, c.remedy)
		}
	}
}

func TestEncodings(t *testing.T) {
	t.Parallel()
	b := setup(t, 1)
	for encoding, refused := range map[string]bool{"LATIN1": true, "SQL_ASCII": false} {
		name := b.pool.Config().ConnConfig.Database + "_" + strings.ToLower(encoding)
		run(t, b.pool, fmt.Sprintf("CREATE DATABASE %s ENCODING '%s' LC_COLLATE 'C' LC_CTYPE 'C' TEMPLATE template0", name, encoding))
		t.Cleanup(func() { run(t, b.pool, "DROP DATABASE "+name+" WITH (FORCE)") })
		address, err := url.Parse(b.pool.Config().ConnString())
		if err != nil {
			t.Fatal(err)
		}
		address.Path = name
		pool := newPool(t, address.String(), 4)
		_, err = Migrate(context.Background(), pool)
		if refused {
			if err == nil || !strings.Contains(err.Error(), "ENCODING 'UTF8'") {
				t.Errorf("%s: the migration returned %v", encoding, err)
			}
			continue
		}
		if err != nil {
			t.Fatalf("%s: %v", encoding, err)
		}
		s, err := Open(t.Context(), pool, orders())
		if err != nil {
			t.Fatalf("%s: %v", encoding, err)
		}
		(&testBundle{T: t, store: s, pool: pool}).deliverAll(s, pool)
	}
}
