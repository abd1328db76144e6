// Package extraconn opens PostgreSQL connections outside of an application's pool, with that pool's settings and hooks.
//
// That doesn't work for a pool from pgxpool.New2. Only New2 can copy such a pool, and our minimum version of pgx doesn't
// have it. Parsing the pool's connection string again would lose its providers of passwords and certificates, and verify
// the server by other rules. So whoever accepts a pool has to call Check, or the other functions panic.
package extraconn

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Check returns an error if this package can't copy the settings of a pool.
func Check(pool *pgxpool.Pool) error {
	if pool == nil {
		return errors.New("the pool is nil")
	}
	if pool.Config().ConnConfig.BuildFrontend == nil { // ParseConfig always sets it, and New2 leaves the settings empty
		return errors.New("the pool is from pgxpool.New2, so Waybill can't open its own connections with the same settings: " +
			"give it a pool from pgxpool.New or pgxpool.NewWithConfig; your transactions can still come from either pool")
	}
	return nil
}

// Connect opens one connection.
func Connect(ctx context.Context, like *pgxpool.Pool) (*pgx.Conn, error) {
	config := like.Config()
	if config.BeforeConnect != nil {
		if err := config.BeforeConnect(ctx, config.ConnConfig); err != nil {
			return nil, err
		}
	}
	conn, err := pgx.ConnectConfig(ctx, config.ConnConfig)
	if err != nil || config.AfterConnect == nil {
		return conn, err
	}
	if err := config.AfterConnect(ctx, conn); err != nil {
		return nil, errors.Join(err, conn.Close(ctx))
	}
	return conn, nil
}

// Pool returns a new pool that only connects on demand. adjust can change its copy of the settings.
func Pool(like *pgxpool.Pool, size int32, adjust func(*pgxpool.Config)) (*pgxpool.Pool, error) {
	config := like.Config()
	config.MaxConns, config.MinConns, config.MinIdleConns = size, 0, 0
	adjust(config)
	return pgxpool.NewWithConfig(context.Background(), config)
}

// Single returns a new pool for one connection, which it only hands out once the server has answered on it.
func Single(like *pgxpool.Pool) (*pgxpool.Pool, error) {
	return Pool(like, 1, func(config *pgxpool.Config) {
		afterConnect := config.AfterConnect
		config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
			if afterConnect != nil {
				if err := afterConnect(ctx, conn); err != nil {
					return err
				}
			}
			return conn.Ping(ctx) // a full pooler accepts the login, and holds the first statement
		}
	})
}

// ShrinkWhenIdle makes a pool that Waybill creates give back the connections of a peak within a minute, instead of keeping
// them for pgx's half an hour. The settings in the pool's URL take precedence.
func ShrinkWhenIdle(config *pgxpool.Config, url string) {
	if !strings.Contains(url, "pool_max_conn_idle_time") {
		config.MaxConnIdleTime = 30 * time.Second
	}
	if !strings.Contains(url, "pool_health_check_period") {
		config.HealthCheckPeriod = 15 * time.Second
	}
}

// Close closes a pool that Waybill has created. It waits at most a second, because a server that doesn't answer would
// otherwise delay the end of the process.
func Close(pool *pgxpool.Pool) {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		pool.Close()
	}()
	select {
	case <-closed:
	case <-time.After(time.Second):
	}
}
