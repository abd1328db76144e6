package stores

import (
	"database/sql"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

// SQLite returns a database in memory, or in a file if it is shared.
func SQLite(t testing.TB, opts ...Options) *Database {
	t.Helper()
	db := newDatabase(t, "sqlite", opts)
	d := &sqliteDriver{db: db, path: ":memory:"}
	if db.Shared {
		d.path = filepath.Join(t.TempDir(), db.Namespace+".db")
	}
	db.driver, db.Prefix = d, db.Namespace+"_"
	return db
}

type sqliteDriver struct {
	db    *Database
	path  string
	first atomic.Pointer[sqlite.Store] // has created the tables
}

func (d *sqliteDriver) open(reg *waybill.Registry) Store {
	db := d.db
	db.t.Helper()
	options := sqlite.Options{
		Namespace: db.Namespace, Keep: db.Keep, Timeout: db.Timeout, Logger: db.Logger,
	}
	sqlitetest.Migrate(db.t, d.path, db.Namespace)
	st, err := sqlite.Open(db.t.Context(), d.path, reg, options)
	db.check(err)
	db.t.Cleanup(func() { db.check(st.Close()) })
	if db.Conns == 0 {
		st.DB().SetMaxOpenConns(1) // the pragma applies to one connection
		_, err = st.DB().ExecContext(db.t.Context(), "PRAGMA synchronous = OFF")
		db.check(err)
	}
	d.first.CompareAndSwap(nil, st)
	return st
}

func (d *sqliteDriver) url() string {
	d.sql() // creates the file
	return "sqlite:" + d.path
}

func (d *sqliteDriver) sql() *sql.DB {
	if d.first.Load() == nil {
		d.db.requireShared() // a later store would get another database in memory
		d.open(waybill.NewRegistry("shop"))
	}
	return d.first.Load().DB()
}

func (*sqliteDriver) withTx(st store.Store, tx *sql.Tx) store.Store {
	return st.(*sqlite.Store).WithTx(tx)
}

func (*sqliteDriver) timeLiteral(at time.Time) string { return strconv.FormatInt(at.UnixMicro(), 10) }
