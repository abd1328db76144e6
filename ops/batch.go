package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/store"
)

const (
	batchSize    = 1000             // rows that one transaction changes
	batchTimeout = 10 * time.Second // a row can be locked for hours
	maxFaults    = 10               // rows at fault after which a change stops
)

// batches changes rows in small transactions. If one fails, it is split until the row at
// fault is alone, so that a locked or refused row does not stop the others.
type batches struct {
	store  store.Store
	row    string  // what the ids are, for errors
	rate   float64 // rows a second; 0 is no limit
	change func(ctx context.Context, ids []int64) error
	wait   time.Duration // before the next batch
	faults []error
	ended  error // why the rest is not tried
}

// run changes all rows, and returns what went wrong.
func (b *batches) run(ctx context.Context, ids []int64) error {
	size := batchSize
	if b.rate > 0 {
		size = int(min(max(b.rate, 1), batchSize))
	}
	for batch := range slices.Chunk(ids, size) {
		if b.ended != nil {
			break
		}
		if b.rate > 0 {
			clock.Sleep(ctx, b.wait) // try notices the end of ctx
			b.wait = time.Duration(float64(len(batch)) / b.rate * float64(time.Second))
		}
		b.try(ctx, batch)
	}
	return b.err()
}

func (b *batches) err() error { return errors.Join(append(b.faults, b.ended)...) }

func (b *batches) try(ctx context.Context, ids []int64) {
	b.ended = ctx.Err()
	if b.ended != nil {
		return
	}
	limited, cancel := context.WithTimeout(ctx, batchTimeout)
	err := b.change(limited, ids)
	cancel()
	switch {
	case err == nil:
		return
	case ctx.Err() != nil:
		b.ended = ctx.Err()
		return
	case len(ids) == 1:
		b.faults = append(b.faults, fmt.Errorf("%s %d: %w", b.row, ids[0], err))
		if len(b.faults) == maxFaults {
			b.ended = fmt.Errorf("stopped after %d errors", maxFaults)
		}
		return
	case b.databaseFails(ctx):
		b.ended = err
		return
	}
	for part := range slices.Chunk(ids, (len(ids)+9)/10) {
		b.try(ctx, part)
		if b.ended != nil {
			return
		}
	}
}

// databaseFails reports whether no transaction works.
func (b *batches) databaseFails(ctx context.Context) bool {
	return b.store.Transaction(ctx, "", func(context.Context, any, store.Store) error { return nil }) != nil
}
