package system

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	amqp "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"
)

// These peers are the outbox tables that a team would write itself to get the guarantee of Waybill's Outboxes. They
// work in batches and with SKIP LOCKED, so a second process could run beside the first. They keep no history.

const (
	tableBatch = 100
	tablePoll  = 100 * time.Millisecond // the wait after a batch that was not full
)

// OwnTable publishes its rows to RabbitMQ, and deletes them when RabbitMQ has confirmed them.
var OwnTable = System{Name: "own-table", Open: func(ctx context.Context, e *Env) (Instance, error) {
	channel, err := e.channel()
	if err != nil {
		return Instance{}, err
	}
	send := func(ctx context.Context, rows []tableRow) error {
		messages := make([]amqp.Publishing, len(rows))
		for i, row := range rows {
			messages[i] = amqp.Publishing{DeliveryMode: amqp.Persistent, MessageId: row.key(), Body: row.Payload}
		}
		return publish(ctx, channel, e.Name, messages)
	}
	forward := e.pollTable(func(ctx context.Context, t tableSession) (int, error) {
		rows, err := t.claim(ctx, deleteOldest, send)
		return len(rows), err
	})
	return tableInstance(forward), errors.Join(channel.Confirm(false), e.Subscribe(), e.createTable(ctx, `
CREATE TABLE outbox (id bigserial PRIMARY KEY, kind text NOT NULL, payload bytea NOT NULL,
       created_at timestamptz NOT NULL DEFAULT now())`, `
CREATE TABLE outbox (id BIGINT AUTO_INCREMENT PRIMARY KEY, kind VARCHAR(255) NOT NULL, payload LONGBLOB NOT NULL,
       created_at DATETIME(6) NOT NULL DEFAULT NOW(6))`))
}}

// KeptTable enqueues its rows in Asynq. Redis can lose a task, so the row stays until the handler has returned, and
// is sent again after five minutes.
var KeptTable = System{Name: "kept-table", Open: func(ctx context.Context, e *Env) (Instance, error) {
	app, err := newAsynqApp(e)
	if err != nil {
		return Instance{}, err
	}
	kept := &keptTable{app: app, client: asynq.NewClient(app.redis), finished: make(chan int64, 1<<16)}
	e.OnEnd(func(context.Context) error { return kept.client.Close() })
	serve := Together(e.pollTable(kept.forward), e.pollTable(kept.deleteFinished), app.server(kept))
	return tableInstance(serve), e.createTable(ctx, `
CREATE TABLE outbox (id bigserial PRIMARY KEY, kind text NOT NULL, payload bytea NOT NULL,
       due_at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON outbox (due_at)`, `
CREATE TABLE outbox (id BIGINT AUTO_INCREMENT PRIMARY KEY, kind VARCHAR(255) NOT NULL, payload LONGBLOB NOT NULL,
       due_at DATETIME(6) NOT NULL DEFAULT NOW(6), KEY due (due_at))`)
}}

type keptTable struct {
	app      *asynqApp
	client   *asynq.Client
	finished chan int64 // the rows whose handlers have returned
}

// forward enqueues a batch on 10 connections, because Asynq has no call for a batch.
func (k *keptTable) forward(ctx context.Context, t tableSession) (int, error) {
	rows, err := t.claim(ctx, postponeDue, func(context.Context, []tableRow) error { return nil })
	if err != nil {
		return 0, err
	}
	var group errgroup.Group
	for some := range slices.Chunk(rows, tableBatch/10) {
		group.Go(func() error {
			for _, row := range some {
				task := asynq.NewTask(Order{}.Kind(), row.Payload, asynq.Queue(k.app.env.Name), asynq.TaskID(row.key()))
				if _, err := k.client.EnqueueContext(ctx, task); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return len(rows), group.Wait()
}

func (k *keptTable) ProcessTask(ctx context.Context, task *asynq.Task) error {
	key, _ := asynq.GetTaskID(ctx)
	id, err := strconv.ParseInt(key, 10, 64)
	if err := cmp.Or(err, k.app.ProcessTask(ctx, task)); err != nil {
		return err
	}
	select {
	case k.finished <- id:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (k *keptTable) deleteFinished(ctx context.Context, t tableSession) (int, error) {
	ids := make([]int64, min(len(k.finished), tableBatch))
	if len(ids) == 0 {
		return 0, nil
	}
	for i := range ids {
		ids[i] = <-k.finished
	}
	return len(ids), t.delete(ctx, ids)
}

type tableRow struct {
	ID      int64
	Payload []byte
}

func (r tableRow) key() string { return strconv.FormatInt(r.ID, 10) }

func (e *Env) createTable(ctx context.Context, inPostgres, inMySQL string) (err error) {
	if e.DB != nil {
		_, err = e.DB.ExecContext(ctx, inMySQL)
	} else {
		_, err = e.Pool.Exec(ctx, inPostgres)
	}
	return err
}

func tableInstance(serve func(context.Context) error) Instance {
	return Instance{
		Add: func(ctx context.Context, tx pgx.Tx, o Order) error {
			_, err := tx.Exec(ctx, "INSERT INTO outbox (kind, payload) VALUES ('order', $1)", o.JSON())
			return err
		},
		AddSQL: func(ctx context.Context, tx *sql.Tx, o Order) error {
			_, err := tx.ExecContext(ctx, "INSERT INTO outbox (kind, payload) VALUES ('order', ?)", o.JSON())
			return err
		},
		Serve: serve,
	}
}

// pollTable returns a function that calls batch until its context ends. batch returns how many rows it has handled.
func (e *Env) pollTable(batch func(context.Context, tableSession) (int, error)) func(context.Context) error {
	return func(ctx context.Context) error {
		var session tableSession = postgresSession{e.Pool}
		if e.DB != nil {
			conn, err := e.readCommitted(context.WithoutCancel(ctx))
			if err != nil {
				return err
			}
			defer conn.Close()
			session = mysqlSession{conn}
		}
		for {
			n, err := batch(ctx, session)
			switch {
			case ctx.Err() != nil:
				return nil
			case err != nil:
				return err
			case n < tableBatch:
				time.Sleep(tablePoll)
			}
		}
	}
}

// claimSQL locks, changes and returns a batch. MySQL needs a second statement, which is followed by the ids.
type claimSQL struct{ postgres, mysqlLock, mysqlChange string }

var (
	deleteOldest = claimSQL{
		postgres: `
DELETE FROM outbox WHERE id = ANY(ARRAY(SELECT id FROM outbox ORDER BY id LIMIT 100 FOR UPDATE SKIP LOCKED))
RETURNING id, payload`,
		mysqlLock:   `SELECT id, payload FROM outbox ORDER BY id LIMIT 100 FOR UPDATE SKIP LOCKED`,
		mysqlChange: mysqlDelete,
	}
	postponeDue = claimSQL{
		postgres: `
UPDATE outbox SET due_at = now() + '5 min'
 WHERE id = ANY(ARRAY(SELECT id FROM outbox WHERE due_at <= now() ORDER BY due_at LIMIT 100 FOR UPDATE SKIP LOCKED))
RETURNING id, payload`,
		mysqlLock: `
SELECT id, payload FROM outbox FORCE INDEX (due) WHERE due_at <= NOW(6) ORDER BY due_at LIMIT 100 FOR UPDATE SKIP LOCKED`,
		mysqlChange: `UPDATE outbox FORCE INDEX (PRIMARY) SET due_at = NOW(6) + INTERVAL 5 MINUTE`,
	}
)

const mysqlDelete = `DELETE outbox FROM outbox FORCE INDEX (PRIMARY)`

// tableSession is the connection of one poller.
type tableSession interface {
	// claim runs the statements in a transaction, and calls beforeCommit with their rows.
	claim(ctx context.Context, text claimSQL, beforeCommit sendFunc) ([]tableRow, error)
	delete(ctx context.Context, ids []int64) error
}

type sendFunc func(context.Context, []tableRow) error

type postgresSession struct{ pool *pgxpool.Pool }

func (s postgresSession) claim(ctx context.Context, text claimSQL, beforeCommit sendFunc) (rows []tableRow, err error) {
	err = pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		found, _ := tx.Query(ctx, text.postgres) // CollectRows returns the error
		if rows, err = pgx.CollectRows(found, pgx.RowToStructByPos[tableRow]); err != nil {
			return err
		}
		slices.SortFunc(rows, func(a, b tableRow) int { return cmp.Compare(a.ID, b.ID) })
		return beforeCommit(ctx, rows)
	})
	return rows, err
}

func (s postgresSession) delete(ctx context.Context, ids []int64) error {
	_, err := s.pool.Exec(ctx, "DELETE FROM outbox WHERE id = ANY($1)", ids)
	return err
}

type mysqlSession struct{ conn *sql.Conn }

func (s mysqlSession) claim(ctx context.Context, text claimSQL, beforeCommit sendFunc) (rows []tableRow, err error) {
	tx, err := s.conn.BeginTx(ctx, nil)
	if err != nil {
		return nil, err
	}
	defer tx.Rollback()
	found, err := tx.QueryContext(ctx, text.mysqlLock)
	if err != nil {
		return nil, err
	}
	defer found.Close()
	var ids []int64
	for found.Next() {
		var row tableRow
		if err := found.Scan(&row.ID, &row.Payload); err != nil {
			return nil, err
		}
		rows, ids = append(rows, row), append(ids, row.ID)
	}
	if err = found.Err(); err == nil && len(rows) > 0 {
		_, err = tx.ExecContext(ctx, text.mysqlChange+whereID(ids))
	}
	if err != nil {
		return nil, err
	}
	if err := beforeCommit(ctx, rows); err != nil {
		return nil, err
	}
	return rows, tx.Commit()
}

func (s mysqlSession) delete(ctx context.Context, ids []int64) error {
	_, err := s.conn.ExecContext(ctx, mysqlDelete+whereID(ids))
	return err
}

func whereID(ids []int64) string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = strconv.FormatInt(id, 10)
	}
	return " WHERE id IN (" + strings.Join(texts, ",") + ")"
}
