package asynq_test

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// A role that may only fire gets no error that would end its transaction.
func TestKeysWithFewPermissions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, pool, ctx := setupOutbox(t), migratedPool(t), t.Context()
		st, role := storeOn(t, pool), pgx.Identifier{services.Unique(t)}.Sanitize()
		b.outbox = b.outboxOn(st, b.config)
		b.enqueue(hibiken.NewTask("a", nil), hibiken.Unique(time.Hour))
		tx, err := pool.Begin(ctx)
		b.must(err)
		defer tx.Rollback(ctx)
		_, err = tx.Exec(ctx, "CREATE ROLE "+role+"; GRANT USAGE ON SCHEMA waybill TO "+role+
			"; GRANT SELECT, INSERT, DELETE ON waybill.event, waybill.delivery TO "+role+"; SET LOCAL ROLE "+role)
		b.must(err)
		var key string
		b.must(tx.QueryRow(ctx, "SELECT unique_key_2 FROM waybill.delivery").Scan(&key))
		rows, _, err := st.TaskRows(tx)
		b.must(err)
		if free, err := rows.FreeKey(ctx, key, func(map[string]string) bool { return true }); free || err != nil {
			t.Errorf("FreeKey: got %t, error %v", free, err)
		}
		if cancelled, err := rows.Cancelled(ctx, 1); cancelled || err != nil {
			t.Errorf("Cancelled: got %t, error %v", cancelled, err)
		}
	})
}

func TestArchivedTaskKeepsItsKeysUntilItIsCancelled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		b.start()
		task := hibiken.NewTask("without a handler", nil, hibiken.Queue(b.queue), hibiken.MaxRetry(0))
		id, unique := hibiken.TaskID("7"), hibiken.Unique(time.Hour)
		b.enqueue(task, id, unique)
		b.awaitInRedis("7", hibiken.TaskStateArchived)
		for _, client := range []asynq.Client{hibiken.NewClientFromRedisClient(b.redis), b.outbox.TxOptional()} {
			for opt, want := range map[hibiken.Option]error{id: hibiken.ErrTaskIDConflict, unique: hibiken.ErrDuplicateTask} {
				if _, err := client.EnqueueContext(t.Context(), task, opt); !errors.Is(err, want) {
					t.Errorf("%T with %s: got error %v, want %v", client, opt, err, want)
				}
			}
		}
		_, _, err := b.store.Cancel(t.Context(), store.Filter{Status: waybill.Failed})
		b.must(err)
		b.enqueue(task, id, unique)
		b.await(2)
	})
}

func (b *outboxBundle) awaitInRedis(id string, state hibiken.TaskState) {
	b.Helper()
	poll.Until(b.T, "the task is "+state.String(), func() bool {
		info, err := hibiken.NewInspectorFromRedisClient(b.redis).GetTaskInfo(b.queue, id)
		return err == nil && info.State == state
	})
}

// hangingRedis counts requests, and holds them until it is healed. It ignores their contexts.
type hangingRedis struct {
	rejecter
	requests atomic.Int64
	healed   context.Context
}

func (h *hangingRedis) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		h.requests.Add(1)
		<-h.healed.Done()
		return next(ctx, cmd)
	}
}

func TestEnqueueWithoutRedis(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		healed, heal := context.WithTimeout(t.Context(), time.Minute)
		defer heal()
		proxy, through := proxied(t, b.redisURL)
		client, hook := connect(t, through), &hangingRedis{healed: healed}
		client.AddHook(hook)
		var err error
		b.outbox, err = asynq.NewOutbox(b.store, connection{client}, b.config, asynq.OutboxOptions{Logger: slog.New(slog.DiscardHandler)})
		b.must(err)
		task, ids := hibiken.NewTask("a", nil, hibiken.Queue(b.queue)), 0
		newID := func() hibiken.Option { ids++; return hibiken.TaskID(strconv.Itoa(ids)) }

		if b.enqueue(task); hook.requests.Load() != 0 {
			t.Error("a task without a key has cost a request")
		}
		for range 20 {
			b.enqueue(task, newID())
		}
		if n := hook.requests.Load(); n > 1 {
			t.Errorf("%d tasks have waited for Redis, want only the first", n)
		}
		if _, err := b.outbox.EnqueueNow(t.Context(), task, hibiken.TaskID("1")); !errors.Is(err, hibiken.ErrTaskIDConflict) {
			t.Errorf("the id of a recorded task: got error %v", err)
		}
		heal()
		poll.Until(t, "the id of a plain task is refused", func() bool {
			id := newID()
			b.enqueuePlain(task, id, hibiken.ProcessIn(time.Hour))
			_, err := b.outbox.EnqueueNow(t.Context(), task, id)
			return errors.Is(err, hibiken.ErrTaskIDConflict)
		})
		proxy.Cut()
		b.enqueue(task, newID(), hibiken.Unique(time.Hour))
	})
}
