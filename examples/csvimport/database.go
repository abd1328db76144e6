package main

import (
	"context"
	"database/sql"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

// database hides which of the three databases the example runs on. Your program only needs the function for yours.
type database struct {
	db    *sql.DB
	store store.Store
	close func()
	sql   statements
}

type statements struct{ findCategory, addCategory, saveProduct string }

var (
	standardSQL = statements{
		findCategory: `SELECT name FROM categories WHERE name = $1`,
		addCategory:  `INSERT INTO categories VALUES ($1) ON CONFLICT DO NOTHING`,
		saveProduct:  `INSERT INTO products VALUES ($1, $2) ON CONFLICT (sku) DO UPDATE SET category = $2`,
	}
	mysqlSQL = statements{
		findCategory: `SELECT name FROM categories WHERE name = ?`,
		addCategory:  `REPLACE INTO categories VALUES (?)`,
		saveProduct:  `REPLACE INTO products VALUES (?, ?)`,
	}
)

func open(ctx context.Context, address string, reg *waybill.Registry) (database, error) {
	switch {
	case strings.HasPrefix(address, "postgres://"):
		return openPostgres(ctx, address, reg)
	case strings.Contains(address, "@tcp("):
		return openMySQL(ctx, address, reg)
	}
	return openSQLite(ctx, address, reg)
}

func openSQLite(ctx context.Context, path string, reg *waybill.Registry) (database, error) {
	st, err := sqlite.Open(ctx, path, reg)
	if err != nil {
		return database{}, err
	}
	return database{st.DB(), st, func() { st.Close() }, standardSQL}, nil
}

func openPostgres(ctx context.Context, url string, reg *waybill.Registry) (database, error) {
	pool, err := pgxpool.New(ctx, url)
	if err == nil {
		_, err = postgres.Migrate(ctx, pool)
	}
	if err != nil {
		return database{}, err
	}
	st, err := postgres.Open(ctx, pool, reg)
	return database{stdlib.OpenDBFromPool(pool), st, pool.Close, standardSQL}, err
}

func openMySQL(ctx context.Context, dsn string, reg *waybill.Registry) (database, error) {
	db, err := sql.Open("mysql", dsn)
	if err == nil {
		_, err = mysql.Migrate(ctx, dsn)
	}
	if err != nil {
		return database{}, err
	}
	db.SetMaxOpenConns(10)
	db.SetMaxIdleConns(10)
	st, err := mysql.Open(ctx, dsn, reg)
	return database{db, st, func() { st.Close(); db.Close() }, mysqlSQL}, err
}

func (d database) createTables(ctx context.Context) error {
	for _, table := range []string{
		`categories (name VARCHAR(100) PRIMARY KEY)`,
		`products (sku VARCHAR(100) PRIMARY KEY, category VARCHAR(100) NOT NULL)`,
	} {
		if _, err := d.db.ExecContext(ctx, `CREATE TABLE IF NOT EXISTS `+table); err != nil {
			return err
		}
	}
	_, err := d.db.ExecContext(ctx, d.sql.addCategory, "books")
	return err
}
