package postgres

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	_ "github.com/lib/pq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

func must[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

// The caller's transaction has the pool's only connection.
func TestNewBeforeMigration(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t, services.Postgres(t), 1)
	s := must(New(pool, orders()))(t)
	inTx := func(f func(pgx.Tx) error) func() error {
		return func() (err error) {
			if ended := pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { err = f(tx); return nil }); ended != nil {
				t.Errorf("the caller's transaction failed: %v", ended)
			}
			return err
		}
	}
	calls := map[string]func() error{
		"Fire":    inTx(func(tx pgx.Tx) error { _, err := s.Fire(ctx, tx, orderPlaced{1}); return err }),
		"WithTx":  inTx(func(tx pgx.Tx) error { _, err := s.WithTx(tx).FireNow(ctx, orderPlaced{2}); return err }),
		"FireNow": func() error { _, err := s.FireNow(ctx, orderPlaced{3}); return err },
		"Pauses":  func() error { _, err := s.Pauses(ctx); return err },
		"Check":   func() error { return s.Check(ctx) },
	}
	callAll := func(right func(error) bool) {
		var all sync.WaitGroup
		for name, call := range calls {
			all.Go(func() {
				if err := call(); !right(err) {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
		all.Wait()
	}
	callAll(func(err error) bool { return err != nil && strings.Contains(err.Error(), "has no tables: run") })
	must(s.Migrate(ctx))(t)
	callAll(func(err error) bool { return err == nil })
	if err := s.Close(); err != nil { // leaves the application's pool open
		t.Error(err)
	}
	if events := must(s.Events(ctx, store.EventFilter{}))(t); len(events) != 3 {
		t.Errorf("%d events, want 3", len(events))
	}
}

func TestNewChecksLikeOpen(t *testing.T) {
	t.Parallel()
	b, through := behindPgBouncer(t)
	direct := b.pool.Config().ConnString()
	fire := func(url string) (*Store, error) {
		s := must(New(pooled(t, url, 1, pgx.QueryExecModeCacheStatement), orders()))(t)
		_, err := s.FireNow(t.Context(), orderPlaced{1})
		return s, err
	}
	if _, err := fire(through); !errors.Is(err, errPooler) {
		t.Errorf("behind a pooler: %v", err)
	}
	b.alter("SET default_transaction_isolation = serializable")
	if o := must(fire(direct))(t).operations; !o.strict.Load() || o.format.Load() == 0 {
		t.Errorf("strict is %t, and the format is %d", o.strict.Load(), o.format.Load())
	}
	b.alter("SET array_nulls = off")
	if _, err := fire(direct); err == nil || !strings.Contains(err.Error(), "array_nulls") {
		t.Errorf("with a wrong setting: %v", err)
	}
}

func TestNewFromURL(t *testing.T) {
	t.Parallel()
	for name, driver := range map[string]string{"pgx": "pgx", "pq": "postgres", "behind a pooler": "pgx"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, url := t.Context(), services.Postgres(t)
			mode := "" // of the program's own driver
			if strings.HasSuffix(name, "pooler") {
				url, mode = services.OwnPgBouncer(t, url), "&default_query_exec_mode=exec"
			}
			if driver == "postgres" {
				c := must(pgx.ParseConfig(url))(t)
				url = fmt.Sprintf("host=%s port=%d user=%s password='%s' dbname=%s sslmode=disable binary_parameters=yes",
					c.Host, c.Port, c.User, c.Password, c.Database)
			}
			db := must(sql.Open(driver, url+mode))(t)
			defer db.Close()
			s := must(NewFromURL(url, orders(), Options{Namespace: "shop"}))(t)
			defer s.Close()
			must(s.Migrate(ctx))(t)
			for _, end := range []func(*sql.Tx) error{(*sql.Tx).Commit, (*sql.Tx).Rollback} {
				tx := must(db.BeginTx(ctx, nil))(t)
				must(s.Fire(ctx, waybill.FromSQL(tx), orderPlaced{1}))(t)
				if err := end(tx); err != nil {
					t.Fatal(err)
				}
			}
			var all sync.WaitGroup
			for range 8 { // more than the pooler has connections
				all.Go(func() {
					if events, err := s.Events(ctx, store.EventFilter{}); err != nil || len(events) != 1 {
						t.Errorf("%d events, %v; want 1", len(events), err)
					}
				})
			}
			all.Wait()
			if err := s.Close(); err != nil || s.Check(ctx) == nil {
				t.Errorf("the pool is not closed: %v", err)
			}
		})
	}
}

func TestNewFromURLHidesPassword(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"postgres://shop:secret/x@127.0.0.1/shop", "password = secret port=x", "postgres://localhost:12/secret=@127.0.0.1/shop",
		"postgresql://shop:a@localhost/secret@127.0.0.1/shop", "postgres://localhost:12?secret@127.0.0.1/shop",
	} {
		if _, err := NewFromURL(url, orders()); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", url, err)
		}
	}
}
