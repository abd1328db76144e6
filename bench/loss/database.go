package main

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bench/scratch"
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
	for _, table := range []string{"orders (id varchar(36) PRIMARY KEY)", "runs (id varchar(36) NOT NULL)"} {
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
		return postgres.Open(ctx, db.pool, waybill.NewRegistry())
	}
	st, err := mysql.Open(ctx, db.address, waybill.NewRegistry())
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

// withOrder inserts an order and calls f in the same transaction.
func (db *database) withOrder(ctx context.Context, id string, f func(waybill.Tx) error) error {
	if db.pool != nil {
		return pgx.BeginFunc(ctx, db.pool, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, db.insertSQL("orders"), id); err != nil {
				return err
			}
			return f(tx)
		})
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(ctx, db.insertSQL("orders"), id); err != nil {
		return err
	}
	if err := f(waybill.FromSQL(tx)); err != nil {
		return err
	}
	return tx.Commit()
}
