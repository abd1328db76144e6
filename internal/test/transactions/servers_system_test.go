//go:build system || soak

package transactions_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
)

var anEvent = waybill.Event{Name: "placed", Payload: []byte("{}")}

func fireOn(ctx context.Context, st store.Store, pool *sql.DB) error {
	tx, err := pool.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	return errors.Join(errOf(st.Fire(ctx, waybill.FromSQL(tx), anEvent)), tx.Commit())
}

// fireOnEach fires on new connections of pgx and of both drivers for database/sql, and returns their errors.
func fireOnEach(t *testing.T, st store.Store, url string) []error {
	withPgx := pgx.BeginFunc(t.Context(), services.Pool(t, url), func(tx pgx.Tx) error {
		return errOf(st.Fire(t.Context(), tx, anEvent))
	})
	stdlib, _ := sql.Open("pgx", url)
	defer stdlib.Close()
	return []error{withPgx, fireOn(t.Context(), st, stdlib), fireOn(t.Context(), st, openPQ(t, url))}
}

func openOn(t *testing.T, url string) *postgres.Store {
	pool := services.Pool(t, url)
	st, err := postgres.New(pool, waybill.NewRegistry("shop"), postgres.Options{Logger: quiet})
	if err == nil {
		err = errors.Join(errOf(st.Migrate(t.Context())), st.Check(t.Context()))
	}
	if err != nil {
		t.Fatal(err)
	}
	return st
}

// A promoted standby is also a copy with the same name and the same tables, but on another server.
func TestAPromotedStandbyIsAnotherDatabaseUntilTheStoreUsesIt(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	primary := services.OwnPostgres(t)
	openOn(t, primary.URL)
	standby, both := services.OwnStandby(t, primary)
	st := openOn(t, both)
	app, _ := sql.Open("pgx", both)
	defer app.Close()
	if err := errors.Join(append(fireOnEach(t, st, primary.URL), fireOn(t.Context(), st, app))...); err != nil {
		t.Fatal(err)
	}

	standby.Exec("SELECT pg_promote()")
	for _, err := range fireOnEach(t, st, standby.URL) {
		if err == nil || !strings.Contains(err.Error(), "different servers") {
			t.Errorf("beside the primary: %v", err)
		}
	}

	primary.Stop()
	poll.Until(t, "the known pool works", func() bool { return fireOn(t.Context(), st, app) == nil })
	poll.Until(t, "new pools work", func() bool { return errors.Join(fireOnEach(t, st, standby.URL)...) == nil })
}

func TestACopyOfADatabaseWorksWithItsOwnStore(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	server := services.OwnPostgres(t)
	in := func(name string) string { return strings.Replace(server.URL, "/postgres?", "/"+name+"?", 1) }
	server.Exec("CREATE DATABASE shop")
	pool := services.Pool(t, in("shop"))
	if _, err := postgres.Migrate(t.Context(), pool); err != nil {
		t.Fatal(err)
	}
	pool.Close()
	server.Exec("CREATE DATABASE restored TEMPLATE shop")
	st := openOn(t, in("restored"))
	for _, err := range fireOnEach(t, st, in("shop")) {
		if err == nil || !strings.Contains(err.Error(), "another database") {
			t.Errorf("in the original: %v", err)
		}
	}
	server.Stop()
	server.Start()
	poll.Until(t, "the copy works after a restart", func() bool { return errors.Join(fireOnEach(t, st, in("restored"))...) == nil })
}

func TestAMySQLDatabaseWithTheSameNameOnAnotherServerIsRefused(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	own, other := services.OwnMySQL(t).URL, services.OwnMySQL(t).URL
	services.MigrateMySQL(t, own, "waybill")
	services.MigrateMySQL(t, other, "waybill")
	st, err := mysql.Open(t.Context(), own, waybill.NewRegistry("shop"), mysql.Options{Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	if err := fireOn(t.Context(), st, services.MySQLPool(t, own)); err != nil {
		t.Error(err)
	}
	if err := fireOn(t.Context(), st, services.MySQLPool(t, other)); err == nil || !strings.Contains(err.Error(), "different servers") {
		t.Errorf("on the other server: %v", err)
	}
}
