//go:build system || soak

package batch_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/engine/batches"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// Simulated time turns lock_timeout off, so this needs the wall clock.
func TestLockedKeyDelaysOnlyItsBatch(t *testing.T) {
	t.Parallel()
	b := setup(t, stores.Postgres(t, testDatabase))
	ctx, st := b.Context(), b.db.Open(b.orderedAlbums())
	waiting, _ := b.start(st, album{"z"}, plain)
	free, _ := b.start(st, album{"a"}, plain)
	producer := b.begin(pgx.ReadCommitted)
	members := must(fire(ctx, st, producer, album{"z"}))(b)

	ender := batches.NewEnder(st, b.logger)
	endsSoon := func(id int64) {
		poll.Until(t, "the batch has ended", func() bool {
			b.equal("look", ender.Look(ctx), nil)
			return b.shown(st, id).State == "ended"
		})
	}
	endsSoon(free)
	shown := b.shown(st, waiting)
	b.equal("state", shown.State, "open")
	b.equal("text", shown.Text, "waits for a relay to end it, which must declare publish")

	b.equal("add", batch.Add(ctx, st, producer, waiting, members...), nil)
	b.equal("rollback", producer.Rollback(ctx), nil)
	endsSoon(waiting)
}

func TestBatchGetsItsTurnAtABusyKey(t *testing.T) {
	t.Parallel()
	b := setup(t, stores.Postgres(t, testDatabase))
	ctx, st := b.Context(), b.db.Open(b.orderedAlbums())
	id, _ := b.start(st, album{"busy"}, plain)
	producer := b.begin(pgx.ReadCommitted)
	must(fire(ctx, st, producer, album{"busy"}))(b)
	ender := batches.NewEnder(st, b.logger)
	b.equal("first look", ender.Look(ctx), nil)

	// A look that keeps its place in the queue of the lock takes at least that long, on any machine.
	began := time.Now()
	b.equal("second look", ender.Look(ctx), nil)
	b.equal("it has waited", time.Since(began) >= 400*time.Millisecond, true)
	b.equal("state", b.shown(st, id).State, "open")
}
