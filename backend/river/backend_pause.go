package river

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"

	"github.com/waybill-go/waybill/internal/base/stored"
)

// PausedBy returns the name that the status shows for the pause of a queue.
func (b *Backend) PausedBy() string { return stored.PausedByRiver }

// PausedSince returns when River's tools paused the queue, or the zero time. Relays report it to the status.
func (b *Backend) PausedSince(ctx context.Context, queue string) (since time.Time, err error) {
	statement := "SELECT paused_at FROM " + b.table("river_queue") + " WHERE name = $1 AND paused_at IS NOT NULL"
	err = b.borrow(ctx, func(ctx context.Context, conn *pgxpool.Conn) error {
		return conn.QueryRow(ctx, statement, queue).Scan(&since)
	})
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return time.Time{}, fmt.Errorf("read the pause of queue %s: %w", queue, err)
	}
	return since, nil
}

// Unpause ends the pause of a queue, if it has one. Relays call it when an operator resumes their lane.
func (b *Backend) Unpause(ctx context.Context, queue string) error {
	client, err := river.NewClient(b.driver, &river.Config{Schema: b.schema, Logger: b.log}) // it notifies other clients
	if err != nil {
		return err
	}
	err = b.borrow(ctx, func(ctx context.Context, conn *pgxpool.Conn) error {
		return pgx.BeginTxFunc(ctx, conn, readCommitted, func(tx pgx.Tx) error {
			return client.QueueResumeTx(ctx, tx, queue, nil)
		})
	})
	if err != nil && !errors.Is(err, river.ErrNotFound) {
		return fmt.Errorf("end the pause of queue %s: %w", queue, err)
	}
	return nil
}
