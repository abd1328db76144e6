package stores

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// Postgres returns a database of [services.MigratedIn].
func Postgres(t testing.TB, opts ...Options) *Database {
	t.Helper()
	db := newDatabase(t, "postgres", opts)
	d := &postgresDriver{db: db, address: services.MigratedIn(t, db.Namespace)}
	db.driver, db.Prefix = d, db.Namespace+"."
	db.Connect(services.PoolConfig(t, d.address))
	d.app = stdlib.OpenDBFromPool(db.Pool)
	t.Cleanup(func() { d.app.Close() })
	return db
}

// Connect replaces Pool, so that later stores on PostgreSQL have another role or other settings.
// [Database.SQL] remains the owner's.
func (db *Database) Connect(config *pgxpool.Config) {
	db.t.Helper()
	if db.Conns > 0 {
		config.MaxConns = int32(db.Conns)
	}
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	db.check(err)
	db.t.Cleanup(pool.Close)
	db.Pool = pool
}

type postgresDriver struct {
	db      *Database
	address string
	app     *sql.DB
}

func (d *postgresDriver) open(reg *waybill.Registry) Store {
	db := d.db
	db.t.Helper()
	options := postgres.Options{Namespace: db.Namespace, Keep: db.Keep, Timeout: db.Timeout, Logger: db.Logger}
	st, err := postgres.Open(db.t.Context(), db.Pool, reg, options)
	db.check(err)
	return st
}

func (d *postgresDriver) url() string { return d.address }

func (d *postgresDriver) sql() *sql.DB { return d.app }

func (*postgresDriver) withTx(st store.Store, tx *sql.Tx) store.Store {
	return st.(*postgres.Store).WithTx(waybill.FromSQL(tx))
}

func (*postgresDriver) timeLiteral(at time.Time) string {
	return "'" + at.UTC().Format("2006-01-02 15:04:05.999999Z") + "'::timestamptz"
}
