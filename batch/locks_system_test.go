//go:build system || soak

package batch_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/engine/batches"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// Simulated time turns lock_timeout off, so this needs the wall clock.
func TestLockedKeyDelaysOnlyItsBatch(t *testing.T) {
	t.Parallel()
	b := setup(t, stores.Postgres(t, testDatabase))
	reg := events()
	byName := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(a album) string { return a.Name })}
	waybill.On(reg, "publish", func(context.Context, album) error { return nil }, waybill.Options{Flow: byName})
	ctx, st := b.Context(), b.db.Open(reg)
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
	b.contains(shown.Text, `"z"`)
	b.equal("errors in the log", len(b.log.Lines("level=ERROR")), 0)

	b.equal("add", batch.Add(ctx, st, producer, waiting, members...), nil)
	b.equal("rollback", producer.Rollback(ctx), nil)
	endsSoon(waiting)
}
