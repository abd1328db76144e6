package wire

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/schema"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

// Migrate creates, updates or repairs the tables of a store, and reports whether it changed
// anything.
func Migrate(ctx context.Context, o StoreOptions) (changed bool, err error) {
	var scheme string
	scheme, o.URL = splitScheme(o.URL)
	switch scheme {
	case "postgres", "postgresql":
		pool, err := o.pool(ctx)
		if err != nil {
			return false, err
		}
		defer closePool(pool)
		return postgres.Migrate(ctx, pool, o.postgres())
	case "sqlite":
		path, _, err := sqlitePath(o.URL)
		if err != nil {
			return false, err
		}
		before, err := Inspect(ctx, o)
		if err != nil {
			return false, err
		}
		opened, err := sqlite.Open(ctx, path, waybill.NewRegistry(), o.sqlite())
		if err != nil {
			return false, err
		}
		return !before.Current(), opened.Close()
	}
	return false, unknownScheme(o.URL, StoreExamples)
}

const inspectTimeout = 30 * time.Second

// Inspect returns the state of a store's tables, and changes nothing.
func Inspect(ctx context.Context, o StoreOptions) (schema.State, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	var scheme string
	scheme, o.URL = splitScheme(o.URL)
	switch scheme {
	case "postgres", "postgresql":
		return inspectPostgres(ctx, o)
	case "sqlite":
		return inspectSQLite(ctx, o)
	}
	return schema.State{}, unknownScheme(o.URL, StoreExamples)
}

func inspectPostgres(ctx context.Context, o StoreOptions) (schema.State, error) {
	namespace, err := schema.InPostgres(o.Namespace)
	if err != nil {
		return schema.State{}, err
	}
	pool, err := o.pool(ctx)
	if err != nil {
		return schema.State{}, err
	}
	defer closePool(pool)
	return namespace.Inspect(func(text string) ([]string, error) {
		rows, _ := pool.Query(ctx, text) // rows also have its error
		return pgx.CollectRows(rows, pgx.RowTo[string])
	})
}

func inspectSQLite(ctx context.Context, o StoreOptions) (schema.State, error) {
	namespace, err := schema.InSQLite(o.Namespace)
	if err != nil {
		return schema.State{}, err
	}
	path, exists, err := sqlitePath(o.URL)
	if err != nil {
		return schema.State{}, err
	}
	source := ":memory:" // has no tables either
	if exists {
		source = "file:" + url.PathEscape(path) + "?mode=rw&_pragma=busy_timeout(10000)"
	}
	db, err := sql.Open("sqlite", source)
	if err != nil {
		return schema.State{}, err
	}
	defer db.Close()
	state, err := namespace.Inspect(schema.QueryOf(ctx, db))
	if err != nil {
		err = fmt.Errorf("open the SQLite store %s: %w", path, err)
	}
	return state, err
}

// Steps returns the migrations after a format, without a database. A store without a URL is one
// in PostgreSQL.
func Steps(o StoreOptions, from int) ([]schema.Step, error) {
	switch scheme, _ := splitScheme(o.URL); {
	case o.URL == "" || scheme == "postgres" || scheme == "postgresql":
		namespace, err := schema.InPostgres(o.Namespace)
		return namespace.StepsWithSchema(from), err
	case scheme == "sqlite":
		namespace, err := schema.InSQLite(o.Namespace)
		return namespace.Steps(from), err
	}
	return nil, unknownScheme(o.URL, StoreExamples)
}

// Drop deletes the schema of a PostgreSQL store with everything in it.
func Drop(ctx context.Context, o StoreOptions) error {
	pool, err := o.pool(ctx)
	if err != nil {
		return err
	}
	defer closePool(pool)
	return postgres.Drop(ctx, pool, o.postgres())
}
