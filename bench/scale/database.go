package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/store/postgres"
)

var log = slog.New(slog.DiscardHandler)

// database has the tables of one store, and says how programs use them.
type database struct {
	pool    *pgxpool.Pool
	options postgres.Options

	receivers int  // each has an event of its own
	labelled  bool // events get the dedupe keys of the Asynq Outbox
	prunes    bool // one old event is deleted for each new one
	pruned    int64
}

// newDatabase turns autovacuum off, because it would run during the trial of another database. See upkeep.
func (b *bench) newDatabase(ctx context.Context, cleanup *scratch.Cleanup) (*database, error) {
	url, err := cleanup.Database(ctx, b.postgres)
	if err != nil {
		return nil, err
	}
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, errors.New("the URL of PostgreSQL is not valid")
	}
	d := &database{receivers: 1, options: postgres.Options{Namespace: "scale_" + scratch.Random(), Keep: -1, Logger: log}}
	config.MaxConns = firers + 6
	config.ConnConfig.RuntimeParams["search_path"] = d.options.Namespace
	if d.pool, err = pgxpool.NewWithConfig(ctx, config); err != nil {
		return nil, err
	}
	cleanup.OnEnd(func(ctx context.Context) error {
		d.pool.Close()
		return scratch.DeleteQueue(ctx, b.redis, d.options.Namespace+"-default")
	})
	if _, err := postgres.Migrate(ctx, d.pool, d.options); err != nil {
		return nil, err
	}
	return d, d.exec(ctx, `
ALTER TABLE event SET (autovacuum_enabled = false);
ALTER TABLE delivery SET (autovacuum_enabled = false);
ALTER TABLE history SET (autovacuum_enabled = false)`)
}

func (d *database) exec(ctx context.Context, text string, args ...any) error {
	if _, err := d.pool.Exec(ctx, text, args...); err != nil {
		return fmt.Errorf("%.40q: %w", strings.TrimSpace(text), err)
	}
	return nil
}

// These are the values of status, claimed_at, enqueued_at, taken_at and lease_expires_at.
const (
	pendingRow = `'pending', NULL, NULL, NULL, NULL`
	runningRow = `'claimed', now(), now(), now(), now() + interval '1 day'`
	expiredRow = `'claimed', now(), now(), now(), now()`
)

// sameUID saves the time for random ones.
const sameUID = `'00000000-0000-4000-8000-000000000000'`

// fillOwed adds deliveries for the receivers of a lane, in rotation.
func (d *database) fillOwed(ctx context.Context, n int, lane, state string) error {
	return d.exec(ctx, `
WITH e AS (
    INSERT INTO event (uid, name, version, payload)
    SELECT `+sameUID+`, $2::text || '.' || i % $3::integer, 1, '{}' FROM generate_series(1, $1::integer) AS i RETURNING id, name)
INSERT INTO delivery (event_id, receiver, target_digest, max_attempts, available_at, due_at, status, claimed_at, enqueued_at, taken_at, lease_expires_at)
SELECT id, name, sha256(''), 20, now() - interval '1 day' + id * interval '1 ms', now(), `+state+` FROM e`,
		n, lane, d.receivers)
}

// fillHistory fills an empty store with events that succeeded 40 days ago.
func (d *database) fillHistory(ctx context.Context, n int) error {
	const rows = ` FROM (SELECT generate_series(1, $1::integer)) AS n (i), (SELECT now() - interval '40 days' OFFSET 0) AS old (at)`
	key := `NULL`
	if d.labelled {
		key = `'asynq:' || lpad((hashint8extended(i, 0) + 9223372036854775808)::text, 20, '0') || lpad(i::text, 24, '0')`
	}
	var both errgroup.Group
	both.Go(func() error {
		return d.fill(ctx, "event", n, `(id, uid, name, version, payload, recorded_at, dedupe_key) SELECT i, `+sameUID+`, 'filled', 1, '{}', at, `+key+rows)
	})
	both.Go(func() error {
		return d.fill(ctx, "history", n, `
(id, delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts, max_attempts, due_at, claimed_by, ended_at)
OVERRIDING SYSTEM VALUE SELECT i, i, i, 'default.0', '', sha256(''), 'succeeded', 1, 1, 20, at, 'worker', at`+rows)
	})
	if err := both.Wait(); err != nil {
		return err
	}
	return d.exec(ctx, `SELECT setval('event_id_seq', $1), setval('delivery_id_seq', $1), setval('history_id_seq', $1)`, n)
}

const indexesSQL = `
SELECT string_agg(COALESCE('ALTER TABLE ' || $1::text || ' DROP CONSTRAINT ' || conname, 'DROP INDEX ' || indexrelid::regclass), ';'),
       string_agg(COALESCE('ALTER TABLE ' || $1::text || ' ADD ' || pg_get_constraintdef(c.oid), pg_get_indexdef(indexrelid)), ';')
  FROM pg_index LEFT JOIN pg_constraint AS c ON conindid = indexrelid WHERE indrelid = $1::text::regclass`

// fill builds the indexes of a table after its rows, because that is faster.
func (d *database) fill(ctx context.Context, table string, n int, rows string) error {
	var drop, create string
	if err := d.pool.QueryRow(ctx, indexesSQL, table).Scan(&drop, &create); err != nil {
		return fmt.Errorf("read the indexes of %s: %w", table, err)
	}
	return errors.Join(d.exec(ctx, drop), d.exec(ctx, `INSERT INTO `+table+` `+rows, n),
		d.exec(ctx, `SET LOCAL maintenance_work_mem = '512MB';`+create))
}

// prepare ends the work that filling has left to the server.
func (d *database) prepare(ctx context.Context) error {
	return errors.Join(d.exec(ctx, `VACUUM delivery`), d.exec(ctx, `ANALYZE event, delivery, history`), d.exec(ctx, `CHECKPOINT`))
}
