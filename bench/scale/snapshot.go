package main

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/bench/internal/scratch"
)

// snapshot is a transaction that keeps all old row versions of its database, as a dump does.
type snapshot struct {
	*database
	tx     pgx.Tx
	opened time.Time
}

func (b *bench) openSnapshot(ctx context.Context, cleanup *scratch.Cleanup) (*snapshot, error) {
	d, err := b.newDatabase(ctx, cleanup)
	if err != nil {
		return nil, err
	}
	conn, err := pgx.ConnectConfig(ctx, d.pool.Config().ConnConfig)
	if err != nil {
		return nil, err
	}
	cleanup.OnEnd(conn.Close)
	tx, err := conn.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	if err != nil {
		return nil, err
	}
	s := &snapshot{d, tx, time.Now()}
	return s, s.use(ctx)
}

func (s *snapshot) use(ctx context.Context) error {
	_, err := s.tx.Exec(ctx, `SELECT FROM version`)
	return err
}

// besideSnapshot delivers the events of ten minutes in batches, and waits until the snapshot is that
// old. Then it compares the database with one that has no snapshot.
func (b *bench) besideSnapshot(ctx context.Context, cleanup *scratch.Cleanup) error {
	s, seconds := b.snapshot, b.scaled(600)
	p, err := s.open(ctx, nil)
	if err != nil {
		return err
	}
	if err := b.serve(ctx, func(ctx context.Context) error { return p.deliverBatches(ctx, seconds*b.rate) }, p); err != nil {
		return err
	}
	control, err := b.newDatabase(ctx, cleanup)
	if err != nil {
		return err
	}
	if err := errors.Join(control.fillHistory(ctx, seconds*b.rate), control.prepare(ctx), s.prepare(ctx)); err != nil {
		return err
	}
	sleepUntil(ctx, s.opened.Add(time.Duration(seconds)*time.Second))
	long := b.load(b.rate)
	long.warmUp = 2 * b.trial // claims read the row versions of the last 10 s
	results, err := b.alternate(ctx, b.steady(long, control), b.steady(long, s.database))
	if err = errors.Join(err, s.use(ctx)); err == nil {
		b.report.Sizes = append(b.report.Sizes, comparison{"snapshot", "seconds of an open snapshot", sized{0, results[0]}, sized{seconds, results[1]}})
	}
	return err
}
