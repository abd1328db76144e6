package wire

import (
	"context"
	"database/sql"
	"log/slog"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/store"
)

// StoreOptions select a store. Only URL is required.
type StoreOptions struct {
	URL            string
	Registry       *waybill.Registry
	Namespace      string
	Name           string // of the program, for the server's list of connections
	Conns          int    // number of connections that the process needs
	MaxConns       int    // only for MySQL
	PollOnly       bool
	NotifyInterval time.Duration
	Keep           time.Duration
	Logger         *slog.Logger
	AllowReadOnly  bool
	MustExist      bool    // don't create the tables in SQLite, which the other databases never do
	SQL            *sql.DB // only for PostgreSQL
}

// database has what the commands do with one kind of store.
type database struct {
	open    func(context.Context, StoreOptions) (st store.Store, closeStore func(), err error)
	migrate func(context.Context, StoreOptions) (changed bool, err error)
	inspect func(context.Context, StoreOptions) (schema.State, error)
	steps   func(o StoreOptions, from int) ([]schema.Step, error)
}

// database returns the functions for the scheme of the URL, and normalizes the URL.
func (o *StoreOptions) database() (database, error) {
	var scheme string
	scheme, o.URL = splitScheme(o.URL)
	switch scheme {
	case "postgres", "postgresql":
		return database{openPostgres, migratePostgres, inspectPostgres, postgresSteps}, nil
	case "mysql", "mariadb":
		return database{openMySQL, migrateMySQL, inspectMySQL, mysqlSteps}, nil
	case "sqlite":
		return database{openSQLite, migrateSQLite, inspectSQLite, sqliteSteps}, nil
	}
	return database{}, unknownScheme(o.URL, StoreExamples)
}

// OpenStore connects to a store and checks its schema. Call the returned function to
// close it.
func OpenStore(ctx context.Context, o StoreOptions) (st store.Store, closeStore func(), err error) {
	if o.Registry == nil {
		o.Registry = waybill.NewRegistry("")
	}
	db, err := o.database()
	if err != nil {
		return nil, nil, err
	}
	return db.open(ctx, o)
}

// Migrate creates, updates or repairs the tables of a store, and reports whether it changed
// anything.
func Migrate(ctx context.Context, o StoreOptions) (changed bool, err error) {
	db, err := o.database()
	if err != nil {
		return false, err
	}
	return db.migrate(ctx, o)
}

// Drop deletes the tables of a store on a server. In PostgreSQL, it deletes everything else in their schema too.
func Drop(ctx context.Context, o StoreOptions) error {
	if _, o.URL = splitScheme(o.URL); IsMySQL(o.URL) {
		return dropMySQL(ctx, o)
	}
	return dropPostgres(ctx, o)
}

const inspectTimeout = 30 * time.Second

// Inspect returns the state of a store's tables, and changes nothing.
func Inspect(ctx context.Context, o StoreOptions) (schema.State, error) {
	db, err := o.database()
	if err != nil {
		return schema.State{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	return db.inspect(ctx, o)
}

// Steps returns the migrations after a format, without a database. A store without a URL is one
// in PostgreSQL.
func Steps(o StoreOptions, from int) ([]schema.Step, error) {
	if o.URL == "" {
		return postgresSteps(o, from)
	}
	db, err := o.database()
	if err != nil {
		return nil, err
	}
	return db.steps(o, from)
}
