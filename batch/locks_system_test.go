//go:build system || soak

package batch_test

import (
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// onServers uses the wall clock, because simulated time turns lock_timeout off.
func onServers(t *testing.T, test func(*testing.T, *testBundle)) {
	t.Parallel()
	t.Run("postgres", func(t *testing.T) { test(t, setup(t, stores.Postgres(t, testDatabase))) })
	t.Run("mysql", func(t *testing.T) { test(t, setup(t, stores.MySQL(t, testDatabase))) })
}

func TestLockedKeyDelaysOnlyItsBatch(t *testing.T) { onServers(t, testLockedKey) }

func testLockedKey(t *testing.T, b *testBundle) {
	ctx, st := b.Context(), b.db.Open(b.orderedAlbums())
	waiting, _ := b.start(st, album{"z"}, plain)
	free, _ := b.start(st, album{"a"}, plain)
	_, tx := b.db.Begin(st)
	defer tx.Rollback()
	producer := waybill.FromSQL(tx)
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
	b.equal("text", shown.Text, "all of its deliveries have finished, but it is still open. It needs a running relay that declares publish")

	b.equal("add", batch.Add(ctx, st, producer, waiting, members...), nil)
	b.equal("rollback", tx.Rollback(), nil)
	endsSoon(waiting)
}

func TestBatchGetsItsTurnAtABusyKey(t *testing.T) { onServers(t, testBusyKey) }

func testBusyKey(t *testing.T, b *testBundle) {
	ctx, st := b.Context(), b.db.Open(b.orderedAlbums())
	id, _ := b.start(st, album{"busy"}, plain)
	_, tx := b.db.Begin(st)
	defer tx.Rollback()
	producer := waybill.FromSQL(tx)
	must(fire(ctx, st, producer, album{"busy"}))(b)
	ender := batches.NewEnder(st, b.logger)
	b.equal("first look", ender.Look(ctx), nil)

	// A look that keeps its place in the queue of the lock takes at least that long, on any machine.
	began := time.Now()
	b.equal("second look", ender.Look(ctx), nil)
	b.equal("it has waited", time.Since(began) >= 400*time.Millisecond, true)
	b.equal("state", b.shown(st, id).State, "open")
}

func TestMembersStartNestedBatchesAtOnce(t *testing.T) { onServers(t, testNestedAtOnce) }

func testNestedAtOnce(t *testing.T, b *testBundle) {
	const rounds, runs = 25, 8
	st := b.db.Open(b.gallery())
	for range rounds {
		_, ids := b.start(st, album{"outer"}, plain, photo{"x"})
		run := (&waybill.Delivery{Event: &waybill.Event{ID: ids[0]}}).Context(t.Context(), nil)
		var running sync.WaitGroup
		for range runs {
			running.Go(func() {
				tx, err := b.db.SQL().BeginTx(run, nil) // at the server's default isolation level
				if err == nil {
					defer tx.Rollback()
					_, err = batch.Start(run, st, waybill.FromSQL(tx), album{"inner"}, nil, batch.Options{Nested: true})
				}
				if err == nil {
					err = tx.Commit()
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
		running.Wait()
	}
	b.equal("nested batches", b.db.Count("batch WHERE parent_id IS NOT NULL"), rounds*runs)
}
