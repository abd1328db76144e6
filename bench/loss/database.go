package main

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
)

// database is the database of a shop, in PostgreSQL or MySQL.
type database struct {
	*sql.DB
	pool    *pgxpool.Pool // nil on MySQL
	address string
	cleanup *scratch.Cleanup
}

func (s shop) connect(ctx context.Context, cleanup *scratch.Cleanup) (db *database, err error) {
	db = &database{address: s.Database, cleanup: cleanup}
	if s.MySQL {
		db.DB, err = cleanup.MySQLPool(s.Database, 4) // the smallest default of pgxpool
		return db, err
	}
	if db.pool, err = pgxpool.New(ctx, s.Database); err != nil {
		return nil, err
	}
	db.DB = stdlib.OpenDBFromPool(db.pool)
	cleanup.OnEnd(func(context.Context) error { defer db.pool.Close(); return db.Close() })
	return db, nil
}

// createTables also creates Waybill's. Table runs has a row for each run of a task that did its work.
func (db *database) createTables(ctx context.Context) (err error) {
	tables := []string{"orders (id varchar(36) PRIMARY KEY)", "order_lines (amount integer)", "runs (id varchar(36) NOT NULL)"}
	for _, table := range tables {
		if _, err := db.ExecContext(ctx, "CREATE TABLE "+table); err != nil {
			return err
		}
	}
	if db.pool != nil {
		_, err = postgres.Migrate(ctx, db.pool)
	} else {
		_, err = mysql.Migrate(ctx, db.address)
	}
	return err
}

func (db *database) openStore(ctx context.Context) (store.Store, error) {
	if db.pool != nil {
		return postgres.Open(ctx, db.pool, waybill.NewRegistry("shop"))
	}
	st, err := mysql.Open(ctx, db.address, waybill.NewRegistry("shop"))
	if err == nil {
		db.cleanup.OnEnd(func(context.Context) error { return st.Close() })
	}
	return st, err
}

func (db *database) insertSQL(table string) string {
	if db.pool != nil {
		return "INSERT INTO " + table + " VALUES ($1)"
	}
	return "INSERT INTO " + table + " VALUES (?)"
}

// hasOrder is false after an error.
func (db *database) hasOrder(ctx context.Context, id string) bool {
	text := "SELECT id FROM orders WHERE id = ?"
	if db.pool != nil {
		text = "SELECT id FROM orders WHERE id = $1"
	}
	return db.QueryRowContext(ctx, text, id).Scan(&id) == nil
}

// execFunc runs a statement in a transaction.
type execFunc func(text string, args ...any) error

// inTx calls f in a transaction.
func (db *database) inTx(ctx context.Context, f func(waybill.Tx, execFunc) error) error {
	if db.pool != nil {
		return pgx.BeginFunc(ctx, db.pool, func(tx pgx.Tx) error {
			return f(tx, func(text string, args ...any) error { _, err := tx.Exec(ctx, text, args...); return err })
		})
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	exec := func(text string, args ...any) error { _, err := tx.ExecContext(ctx, text, args...); return err }
	if err := f(waybill.FromSQL(tx), exec); err != nil {
		return err
	}
	return tx.Commit()
}
