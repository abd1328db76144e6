package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
)

func (p *program) createInMySQL(ctx context.Context, cleanup *scratch.Cleanup, server string) error {
	dsn, err := cleanup.MySQL(ctx, server)
	if err != nil {
		return err
	}
	if p.mysqlPool, err = cleanup.MySQLPool(dsn, 1); err != nil {
		return err
	}
	options := mysql.Options{Namespace: p.options.Namespace, Keep: p.options.Keep, Logger: log}
	p.openStore = func(ctx context.Context, reg *waybill.Registry) (store.Store, error) {
		st, err := mysql.Open(ctx, dsn, reg, options)
		if err == nil {
			cleanup.OnEnd(func(context.Context) error { return st.Close() })
		}
		return st, err
	}
	_, err = mysql.Migrate(ctx, dsn, options)
	return err
}

// createInPostgres turns autovacuum off, because its work would count for whichever trial is measured.
func (p *program) createInPostgres(ctx context.Context, cleanup *scratch.Cleanup, server string) (err error) {
	if p.queueOptions.StoreURL, err = cleanup.Database(ctx, server); err != nil {
		return err
	}
	config, err := pgxpool.ParseConfig(p.queueOptions.StoreURL)
	if err != nil {
		return errors.New("the URL of PostgreSQL is not valid")
	}
	config.MaxConns = 12
	config.ConnConfig.RuntimeParams["search_path"] = p.options.Namespace
	if p.pool, err = pgxpool.NewWithConfig(ctx, config); err != nil {
		return err
	}
	cleanup.OnEnd(func(context.Context) error {
		p.pool.Close()
		return nil
	})
	p.openStore = func(ctx context.Context, reg *waybill.Registry) (store.Store, error) {
		return postgres.Open(ctx, p.pool, reg, p.options)
	}
	if _, err := postgres.Migrate(ctx, p.pool, p.options); err != nil {
		return err
	}
	var alter string
	if err := p.pool.QueryRow(ctx, `
SELECT string_agg(format('ALTER TABLE %I SET (autovacuum_enabled = false)', tablename), ';')
  FROM pg_tables WHERE schemaname = current_schema()`).Scan(&alter); err != nil {
		return fmt.Errorf("list the tables: %w", err)
	}
	return p.exec(ctx, alter)
}

// exec takes a statement for MySQL with # before the names of tables.
func (p *program) exec(ctx context.Context, text string, args ...any) (err error) {
	if p.pool != nil {
		_, err = p.pool.Exec(ctx, text, args...)
	} else {
		_, err = p.mysqlPool.ExecContext(ctx, strings.ReplaceAll(text, "#", p.options.Namespace+"_"), args...)
	}
	if err != nil {
		return fmt.Errorf("%.40q: %w", strings.TrimSpace(text), err)
	}
	return nil
}

// copySQL copies the only event with its delivery.
const copySQL = `
WITH copies AS (
    INSERT INTO event (uid, name, version, payload)
    SELECT uid, name, version, payload FROM event, generate_series(1, $1::integer) RETURNING id)
INSERT INTO delivery (event_id, receiver, target, target_digest, max_attempts, available_at, due_at)
SELECT copies.id, receiver, target, target_digest, max_attempts, available_at, due_at FROM copies, delivery`

// fillKey gives an empty store n deliveries of one key. In PostgreSQL it copies rows, which is faster than Fire.
func (p *program) fillKey(ctx context.Context, n int) error {
	if p.pool == nil {
		return errors.Join(p.fire(ctx, n, func(int) job { return jobOf(0) }), p.analyze(ctx))
	}
	if _, err := p.store.FireAll(ctx, jobOf(0)); err != nil {
		return err
	}
	return errors.Join(p.exec(ctx, copySQL, n-1), p.analyze(ctx))
}

func (p *program) analyze(ctx context.Context) error {
	if p.pool == nil {
		return p.exec(ctx, `ANALYZE TABLE #event, #delivery`)
	}
	return p.exec(ctx, `ANALYZE event, delivery`)
}

// buffersDuring returns how many pages all sessions of the database read while f runs.
func (p *program) buffersDuring(ctx context.Context, f func() error) (float64, error) {
	before, err := p.buffers(ctx)
	if err == nil {
		err = f()
	}
	if err != nil {
		return 0, err
	}
	after, err := p.buffers(ctx)
	for try := 0; err == nil && after == before && try < 100; try++ { // busy sessions report only once a second
		err = sleep(ctx, 100*time.Millisecond)
		if err == nil {
			after, err = p.buffers(ctx)
		}
	}
	return after - before, err
}

func (p *program) buffers(ctx context.Context) (n float64, err error) {
	for _, conn := range p.pool.AcquireAllIdle(ctx) { // else a session reports up to 10 s later
		_, flushErr := conn.Exec(ctx, `SELECT pg_stat_force_next_flush()`)
		conn.Release()
		err = errors.Join(err, flushErr)
	}
	const text = `SELECT blks_hit + blks_read FROM pg_stat_database WHERE datname = current_database()`
	err = errors.Join(err, p.pool.QueryRow(ctx, text).Scan(&n))
	return n, err
}
