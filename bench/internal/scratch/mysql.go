package scratch

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"

	"github.com/go-sql-driver/mysql"
)

// MySQL creates an empty database on the server at a mysql:// URL and returns its DSN. The options of the URL must be
// those of the driver.
func (c *Cleanup) MySQL(ctx context.Context, server string) (string, error) {
	invalid := errors.New("the URL of MySQL is not valid: use mysql://user:password@host:port/database")
	address, err := url.Parse(server)
	if err != nil || address.Scheme != "mysql" {
		return "", invalid
	}
	config, err := mysql.ParseDSN("tcp(" + address.Host + ")/?" + address.RawQuery)
	if err != nil {
		return "", invalid
	}
	config.User = address.User.Username()
	config.Passwd, _ = address.User.Password()
	admin, err := c.MySQLPool(config.FormatDSN(), 1)
	if err != nil {
		return "", err
	}
	config.DBName = "waybill_bench_" + Random()
	if _, err := admin.ExecContext(ctx, "CREATE DATABASE "+config.DBName); err != nil {
		return "", fmt.Errorf("create database %s: %w", config.DBName, err)
	}
	c.OnEnd(func(ctx context.Context) error {
		_, err := admin.ExecContext(ctx, "DROP DATABASE IF EXISTS "+config.DBName)
		return err
	})
	return config.FormatDSN(), nil
}

// MySQLPool returns a pool that keeps its connections until the end of the run.
func (c *Cleanup) MySQLPool(dsn string, size int) (*sql.DB, error) {
	pool, err := sql.Open("mysql", dsn)
	if err != nil {
		return nil, err
	}
	pool.SetMaxOpenConns(size)
	pool.SetMaxIdleConns(size)
	c.OnEnd(func(context.Context) error { return pool.Close() })
	return pool, nil
}
