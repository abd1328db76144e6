//go:build system || soak

package sqlmodule_test

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/golang-migrate/migrate/v4"
	migratepostgres "github.com/golang-migrate/migrate/v4/database/postgres"
	"github.com/golang-migrate/migrate/v4/source/iofs"
	"github.com/pressly/goose/v3"
	sqlmigrate "github.com/rubenv/sql-migrate"

	"github.com/waybill-go/waybill/internal/connect/wire"
	steps "github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/services"
)

// A tool runs scripts as numbered migrations. They have only the heading that it requires.
type tool func(db *sql.DB, scripts ...string) error

var tools = map[string]struct {
	run           tool
	transactional bool
}{
	"goose":                           {withGoose(goose.DialectPostgres, "-- +goose Up"), true},
	"goose without transaction":       {withGoose(goose.DialectPostgres, "-- +goose NO TRANSACTION\n-- +goose Up"), false},
	"golang-migrate":                  {withGolangMigrate, true},
	"sql-migrate":                     {withSQLMigrate("postgres", "-- +migrate Up"), true},
	"sql-migrate without transaction": {withSQLMigrate("postgres", "-- +migrate Up notransaction"), false},
}

func folder(heading string, scripts []string) fstest.MapFS {
	files := fstest.MapFS{}
	for i, script := range scripts {
		files[fmt.Sprintf("%d_waybill.up.sql", i+1)] = &fstest.MapFile{Data: []byte(heading + "\n" + script)}
	}
	return files
}

func withGoose(dialect goose.Dialect, heading string) tool {
	return func(db *sql.DB, scripts ...string) error {
		provider, err := goose.NewProvider(dialect, db, folder(heading, scripts))
		if err == nil {
			_, err = provider.Up(context.Background())
		}
		return err
	}
}

func withSQLMigrate(dialect, heading string) tool {
	return func(db *sql.DB, scripts ...string) error {
		source := sqlmigrate.HttpFileSystemMigrationSource{FileSystem: http.FS(folder(heading, scripts))}
		_, err := sqlmigrate.Exec(db, dialect, source, sqlmigrate.Up)
		return err
	}
}

func withGolangMigrate(db *sql.DB, scripts ...string) error {
	conn := must(db.Conn(context.Background()))
	defer conn.Close()
	driver := must(migratepostgres.WithConnection(context.Background(), conn, &migratepostgres.Config{}))
	return must(migrate.NewWithInstance("iofs", must(iofs.New(folder("", scripts), ".")), "postgres", driver)).Up()
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func emptyDatabase(t *testing.T) (*sql.DB, wire.StoreOptions) {
	url := services.Postgres(t)
	db := must(sql.Open("postgres", url))
	t.Cleanup(func() { db.Close() })
	return db, wire.StoreOptions{URL: url, Namespace: "shop"}
}

func expectTrue(t *testing.T, db *sql.DB, condition string) {
	t.Helper()
	var holds bool
	if err := db.QueryRow("SELECT " + condition).Scan(&holds); err != nil || !holds {
		t.Errorf("%s: %t, %v", condition, holds, err)
	}
}

func expectCurrent(t *testing.T, options wire.StoreOptions) {
	t.Helper()
	if state, err := wire.Inspect(t.Context(), options); err != nil || !state.Current() {
		t.Errorf("the tables are %+v: %v", state, err)
	}
}

func TestMigrationTools(t *testing.T) {
	for name, tool := range tools {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db, options := emptyDatabase(t)
			queue := wire.QueueOptions{URL: "river:?schema=jobs", StoreURL: options.URL}
			river := must(wire.RiverSQL(queue.URL))
			scripts := []string{river, river} // the second finds River's tables
			steps := must(wire.Steps(options, 0))
			for _, step := range steps {
				scripts = append(scripts, step.SQL+fmt.Sprintf("CREATE TABLE after_%d AS SELECT current_setting('lock_timeout') AS wait;\n", step.Format))
			}
			if err := tool.run(db, scripts...); err != nil {
				t.Fatal(err)
			}
			expectCurrent(t, options)
			if changed, err := wire.MigrateQueue(t.Context(), queue); changed || err != nil {
				t.Errorf("River's own migration: changed %t, %v", changed, err)
			}
			expectTrue(t, db, "a.wait = '0' AND b.wait = '0' FROM public.after_2 AS a, public.after_3 AS b")
			tables := len(steps) + 1 // with the tool's own
			expectTrue(t, db, fmt.Sprintf("count(*) = %d FROM pg_tables WHERE schemaname = 'public'", tables))
		})
	}
}

func TestMigrationToolsRefuseToHideATable(t *testing.T) {
	for name, tool := range tools {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db, options := emptyDatabase(t)
			options.Namespace = must(url.Parse(options.URL)).User.Username()
			must(db.Exec("CREATE TABLE subscription (plan text)"))
			err := tool.run(db, steps.Script(must(wire.Steps(options, 0))))
			if err == nil || !strings.Contains(err.Error(), "would hide public.subscription") {
				t.Errorf("got %v, want a refusal", err)
			}
			expectTrue(t, db, "count(plan) = 0 FROM subscription")
		})
	}
}

func TestFailedMigrationLeavesNothing(t *testing.T) {
	for name, tool := range tools {
		if !tool.transactional {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db, options := emptyDatabase(t)
			err := tool.run(db, must(wire.RiverSQL("river:"))+steps.Script(must(wire.Steps(options, 0)))+"SELECT 1 / 0;\n")
			if err == nil || !strings.Contains(err.Error(), "division by zero") {
				t.Errorf("got %v, want the error of the last statement", err)
			}
			expectTrue(t, db, "to_regnamespace('shop') IS NULL AND to_regclass('river_job') IS NULL")
		})
	}
}

func TestMigrationToolsFromFormat1(t *testing.T) {
	for name, tool := range tools {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db, options := emptyDatabase(t)
			must(db.Exec(string(must(os.ReadFile("../upgrade/testdata/format1/postgres.sql"))) + "ALTER SCHEMA waybill RENAME TO shop"))
			err := tool.run(db, steps.Script(must(wire.Steps(options, 1))))
			if (err == nil) != tool.transactional {
				t.Fatalf("got %v, but the step needs a transaction and nothing else", err)
			}
			if err == nil {
				expectCurrent(t, options)
			}
			expectTrue(t, db, "count(*) = 3 FROM shop.event")
		})
	}
}

func TestMigrationToolsOnSQLite(t *testing.T) {
	for _, run := range []tool{withGoose(goose.DialectSQLite3, "-- +goose Up"), withSQLMigrate("sqlite3", "-- +migrate Up")} {
		path := filepath.Join(t.TempDir(), "shop.db")
		db, options := must(sql.Open("sqlite", path)), wire.StoreOptions{URL: "sqlite:" + path, Namespace: "shop"}
		defer db.Close()
		if err := run(db, steps.Script(must(wire.Steps(options, 0)))); err != nil {
			t.Fatal(err)
		}
		expectCurrent(t, options)
	}
}
