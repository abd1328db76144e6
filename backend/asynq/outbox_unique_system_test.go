//go:build system || soak

package asynq_test

import (
	"context"
	"errors"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

func TestUniqueEndsWithItsTTL(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"without Waybill", "SQLite", "PostgreSQL", "wrapped store"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setupOutbox(t)
			enqueue := hibiken.NewClientFromRedisClient(b.redis).EnqueueContext
			switch name {
			case "SQLite":
				tx, err := b.store.DB().BeginTx(t.Context(), nil)
				b.must(err)
				defer tx.Rollback()
				enqueue = enqueueIn(b.outboxOn(b.store, b.config), waybill.FromSQL(tx))
			case "PostgreSQL":
				pool := migratedPool(t)
				tx, err := pool.Begin(t.Context())
				b.must(err)
				defer tx.Rollback(t.Context())
				enqueue = enqueueIn(b.outboxOn(storeOn(t, pool), b.config), tx)
			case "wrapped store":
				enqueue = b.outboxOn(struct{ store.Store }{b.store}, b.config).EnqueueNow
			}
			accepts := func(kind string, opts ...hibiken.Option) bool {
				_, err := enqueue(t.Context(), hibiken.NewTask(kind, nil, opts...), hibiken.Queue(b.queue))
				if !errors.Is(err, hibiken.ErrDuplicateTask) {
					b.must(err)
				}
				return err == nil
			}
			short, long := hibiken.Unique(time.Second), hibiken.Unique(time.Hour)
			if !accepts("scheduled", short, hibiken.ProcessIn(time.Hour)) || !accepts("due", short) {
				t.Fatal("a first task is refused")
			}
			poll.Until(t, "the TTL is over", func() bool { return accepts("due", long) })
			if accepts("due", short) || accepts("scheduled", short) {
				t.Error("a duplicate is accepted within the TTL")
			}
		})
	}
}

func enqueueIn(
	o *asynq.Outbox, tx waybill.Tx,
) func(context.Context, *hibiken.Task, ...hibiken.Option) (*hibiken.TaskInfo, error) {
	return func(ctx context.Context, task *hibiken.Task, opts ...hibiken.Option) (*hibiken.TaskInfo, error) {
		return o.Enqueue(ctx, tx, task, opts...)
	}
}
