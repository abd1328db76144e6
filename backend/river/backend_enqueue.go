package river

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/spare"
)

// EnqueueTx inserts the messages as jobs in a pgx.Tx of the pool's database. The commit
// notifies workers. The store and the pool must use the same host name for the database.
func (b *Backend) EnqueueTx(ctx context.Context, tx any, queue string, messages []waybill.Message) error {
	own, ok := tx.(pgx.Tx)
	if !ok || own.Conn() == nil || !sameDatabase(own.Conn().Config(), b.server) {
		return fmt.Errorf("enqueue to River in %s: %w", b.place(), backend.ErrOtherDatabase)
	}
	if committer, ok := tx.(port.Committer); ok {
		committer.AfterCommit(func() { b.wakeUnlessListening(queue) })
	}
	return b.insert(ctx, own, queue, messages)
}

func sameDatabase(a, b *pgx.ConnConfig) bool {
	return a.Host == b.Host && a.Port == b.Port && a.Database == b.Database
}

// Enqueue inserts the messages as jobs in a new transaction.
func (b *Backend) Enqueue(ctx context.Context, queue string, messages []waybill.Message) error {
	if len(messages) == 0 {
		return nil
	}
	var result backend.EnqueueError
	b.enqueue(ctx, queue, messages, &result)
	b.wakeUnlessListening(queue)
	b.reconnectAfter(result.Err)
	if result.Err == nil && result.Rejected == nil {
		return nil
	}
	return &result
}

// enqueue adds failed messages to result. If the database rejects a message, enqueue halves
// the batch until that message is alone.
func (b *Backend) enqueue(ctx context.Context, queue string, messages []waybill.Message, result *backend.EnqueueError) {
	if result.Err != nil {
		result.NotSent = append(result.NotSent, messages...)
		return
	}
	unknown, err := b.commit(ctx, queue, messages)
	switch {
	case err == nil:
	case !rejects(err):
		result.Err = err
		if !unknown {
			result.NotSent = append(result.NotSent, messages...)
		}
	case len(messages) == 1:
		result.Rejected = append(result.Rejected, backend.Rejection{Message: messages[0], Err: err})
	default:
		half := len(messages) / 2
		b.enqueue(ctx, queue, messages[:half], result)
		b.enqueue(ctx, queue, messages[half:], result)
	}
}

// commit inserts the jobs in one transaction. After an error, unknown means that they may
// have been committed.
func (b *Backend) commit(ctx context.Context, queue string, messages []waybill.Message) (unknown bool, err error) {
	conn, isSpare, err := spare.Acquire(ctx, b.pool)
	if err != nil {
		return false, fmt.Errorf("connect to River in %s: %w", b.place(), err)
	}
	defer conn.Release()
	options := readCommitted
	if isSpare {
		options.BeginQuery = spare.BeginSQL
	}
	tx, err := conn.BeginTx(ctx, options)
	if err != nil {
		return false, fmt.Errorf("connect to River in %s: %w", b.place(), err)
	}
	defer tx.Rollback(ctx) // does nothing after a commit
	if err := b.insert(ctx, tx, queue, messages); err != nil {
		return false, err
	}
	if err := ctx.Err(); err != nil {
		return false, fmt.Errorf("commit %d jobs: %w", len(messages), err)
	}
	if err := tx.Commit(ctx); err != nil {
		return !rolledBack(err), fmt.Errorf("commit %d jobs: %w", len(messages), err)
	}
	return false, nil
}

// insertSQL inserts jobs and notifies workers, as River's client does. That client needs either COPY, which row-level
// security refuses, or the rights to read and update jobs.
//
// A job is due at the time of its claim, unless that is in the future of River's database.
const insertSQL = `
WITH inserted AS (
    INSERT INTO %s (kind, queue, max_attempts, args, scheduled_at)
    SELECT $1::text, $2::text, 1, message, LEAST((message ->> 'claimed_at')::timestamptz, now())
      FROM jsonb_array_elements($3::text::jsonb) AS message)
SELECT pg_notify($4::text, json_build_object('queue', $2::text)::text)`

func (b *Backend) insert(ctx context.Context, tx pgx.Tx, queue string, messages []waybill.Message) error {
	if len(messages) == 0 {
		return nil
	}
	encoded, err := json.Marshal(messages)
	if err == nil {
		_, err = tx.Exec(ctx, fmt.Sprintf(insertSQL, b.table("river_job")), kind, queue, string(encoded), b.insertChannel())
	}
	if err != nil {
		return fmt.Errorf("insert %d jobs into queue %s: %w", len(messages), queue, err)
	}
	return nil
}

// kind is the kind of all of Waybill's jobs.
const kind = "waybill.delivery"

// insertChannel is where River announces new jobs.
func (b *Backend) insertChannel() string { return b.schema + ".river_insert" }

// rejects reports whether an error is about the data (class 22) or a constraint (23), and
// not about the database.
func rejects(err error) bool {
	return strings.HasPrefix(sqlState(err), "22") || strings.HasPrefix(sqlState(err), "23")
}

// rolledBack reports whether a failed commit was certainly rolled back. That is true if the
// server reports an error, except for the two codes of an unknown result.
func rolledBack(err error) bool {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	return errors.Is(err, pgx.ErrTxCommitRollback) ||
		(ok && refusal.Severity == "ERROR" && refusal.Code != "40003" && refusal.Code != "08007")
}
