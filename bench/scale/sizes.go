package main

import (
	"context"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bench/internal/scratch"
)

// growth is a case that compares a usual size with ten times that size.
type growth struct {
	what  string
	usual int
	fixed bool // -scale does not change it
	fill  func(ctx context.Context, b *bench, d *database, size int) (trial, error)
}

var (
	receivers = growth{"receivers", 20, true, func(_ context.Context, b *bench, d *database, size int) (trial, error) {
		d.receivers = size
		return b.steady(b.load(b.rate), d), nil
	}}
	backlog = growth{"receivers with a backlog", 20, true, func(_ context.Context, b *bench, d *database, size int) (trial, error) {
		d.receivers = size
		return b.drain(d, b.scaled(40_000), pendingRow), nil
	}}
	due = growth{"due rows in another lane", 100_000, false, func(ctx context.Context, b *bench, d *database, size int) (trial, error) {
		return b.steady(b.load(b.rate), d), d.fillOwed(ctx, size, "bulk", pendingRow)
	}}
	claimed = growth{"claimed rows in the lane", 20_000, false, func(ctx context.Context, b *bench, d *database, size int) (trial, error) {
		return b.steady(b.load(b.rate), d), d.fillOwed(ctx, size, waybill.DefaultLane, runningRow)
	}}
	expired = growth{"expired rows as a backlog", 20_000, false, func(_ context.Context, b *bench, d *database, size int) (trial, error) {
		return b.drain(d, size, expiredRow), nil
	}}
	labels = growth{"events with random dedupe keys", 100_000, false, func(ctx context.Context, b *bench, d *database, size int) (trial, error) {
		d.labelled = true
		return b.steady(b.load(b.rate), d), d.fillHistory(ctx, size)
	}}
	history = growth{"rows of history, with pruning", 1_000_000, false, func(ctx context.Context, b *bench, d *database, size int) (trial, error) {
		d.prunes = true
		return b.steady(b.load(b.rate), d), d.fillHistory(ctx, size)
	}}
)

// comparison is the result of a growth.
type comparison struct {
	Case  string `json:"case"`
	What  string `json:"what"`
	Usual sized  `json:"usual"`
	Large sized  `json:"large"`
}

type sized struct {
	Size int `json:"size"`
	result
}

func (g growth) named(name string) benchCase {
	return benchCase{name, func(b *bench, ctx context.Context, cleanup *scratch.Cleanup) error {
		usual := g.usual
		if !g.fixed {
			usual = b.scaled(usual)
		}
		trials := make([]trial, 2)
		for i, size := range []int{usual, 10 * usual} {
			d, err := b.newDatabase(ctx, cleanup)
			if err != nil {
				return err
			}
			if trials[i], err = g.fill(ctx, b, d, size); err != nil {
				return err
			}
			if err := d.prepare(ctx); err != nil {
				return err
			}
		}
		results, err := b.alternate(ctx, trials...)
		if err == nil {
			b.report.Sizes = append(b.report.Sizes, comparison{name, g.what, sized{usual, results[0]}, sized{10 * usual, results[1]}})
		}
		return err
	}}
}
