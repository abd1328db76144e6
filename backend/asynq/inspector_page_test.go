package asynq_test

import (
	"context"
	"database/sql"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// schedule adds n tasks that are due a second apart, and returns their ids. Each fourth one is recorded.
func (b *inspectBundle) schedule(n int, first time.Time) (ids []string) {
	b.Helper()
	client, tx := hibiken.NewClientFromRedisClient(b.redis), b.begin(sql.LevelDefault)
	for i := range n {
		task := hibiken.NewTask("ok", nil, hibiken.Queue(b.queue), hibiken.ProcessAt(first.Add(time.Duration(i)*time.Second)))
		var info *hibiken.TaskInfo
		var err error
		if i%4 == 0 {
			info, err = b.outbox.Enqueue(b.Context(), waybill.FromSQL(tx), task)
		} else {
			info, err = client.Enqueue(task)
		}
		b.ok(err)
		ids = append(ids, info.ID)
	}
	b.ok(tx.Commit())
	return ids
}

func TestInspectorKeepsLaterPagesCurrent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.SQLite(t, shared))
		due := time.Now().Add(time.Hour)
		ids := b.schedule(530, due)
		wantPage := func(when string, page int) {
			t.Helper()
			tasks, err := b.inspector.ListScheduledTasks(b.queue, hibiken.PageSize(10), hibiken.Page(page))
			b.ok(err)
			var got []string
			for _, task := range tasks {
				got = append(got, task.ID)
			}
			if want := ids[10*page-10 : min(10*page, len(ids))]; !slices.Equal(got, want) {
				t.Fatalf("%s, page %d has %q, want %q", when, page, got, want)
			}
		}
		addFirst := func() {
			due = due.Add(-time.Second)
			ids = append(b.schedule(1, due), ids...)
		}
		for page := 50; page <= 54; page++ {
			wantPage("without changes", page)
		}

		b.ok(b.plain.DeleteTask(b.queue, ids[501]))
		ids = slices.Delete(ids, 501, 502)
		wantPage("after another program has deleted one of its tasks", 51)

		b.ok(b.inspector.DeleteTask(b.queue, ids[0]))
		ids = ids[1:]
		wantPage("after this Inspector has deleted an earlier task", 52)

		for range 2 {
			wantPage("at the end", 53)
			ids = append(ids, b.schedule(1, due.Add(time.Duration(len(ids))*time.Hour))...)
		}

		wantPage("before a new last task", 52)
		ids = append(ids, b.schedule(1, due.Add(1000*time.Hour))...)
		wantPage("with a new last task", 54)

		wantPage("before a change", 51)
		addFirst()
		wantPage("with a new first task", 1)
		wantPage("after the first page", 51)

		addFirst()
		wantPage("right after a change", 52)
	})
}

// tripCounter counts the round trips to Redis. It leaves out the call of a script that Redis doesn't have yet.
type tripCounter struct{ atomic.Int64 }

func (*tripCounter) DialHook(next redis.DialHook) redis.DialHook { return next }

func (c *tripCounter) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		err := next(ctx, cmd)
		if !redis.HasErrorPrefix(err, "NOSCRIPT") {
			c.Add(1)
		}
		return err
	}
}

func (c *tripCounter) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		c.Add(1)
		return next(ctx, cmds)
	}
}

// countingInspector returns an Inspector with its own connections, so that the relay and the server are not counted.
func (b *inspectBundle) countingInspector() (*asynq.Inspector, *statementCounter, *tripCounter) {
	statements, trips := &statementCounter{}, &tripCounter{}
	config := b.db.Pool.Config()
	config.ConnConfig.Tracer = statements
	b.db.Connect(config)
	client := connect(b, b.redisURL)
	b.ok(client.Ping(b.Context()).Err())
	client.AddHook(trips)
	inspector, err := asynq.NewInspector(b.db.Open(waybill.NewRegistry("shop")), connection{client})
	b.ok(err)
	return inspector, statements, trips
}

func TestInspectorReadsPageWithFewRequests(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.Postgres(t, shared))
		inspector, statements, trips := b.countingInspector()
		const each = 10
		b.start()
		add := func(kind string, opts ...hibiken.Option) {
			task := hibiken.NewTask(kind, []byte("ann"), append(opts, hibiken.Queue(b.queue), hibiken.Retention(time.Hour))...)
			for range each {
				b.enqueue(task)
				_, err := hibiken.NewClientFromRedisClient(b.redis).Enqueue(task)
				b.ok(err)
			}
		}
		for _, kind := range []string{"ok", "fail", "skip", "block"} {
			add(kind)
		}
		b.work()
		add("ok")
		add("ok", hibiken.ProcessIn(time.Hour))
		for _, state := range inspectStates {
			statements.Store(0)
			trips.Store(0)
			tasks, err := state.list(inspector, b.queue)
			if err != nil || len(tasks) != 2*each || statements.Load() > 10 || trips.Load() > 5 {
				t.Errorf("%d %s tasks took %d statements and %d round trips, want %d tasks with at most 10 and 5: %v",
					len(tasks), state.name, statements.Load(), trips.Load(), 2*each, err)
			}
		}
	})
}

// Behind a backlog of plain tasks are copies, which GetQueueInfo has to count once without seeing them.
func TestQueueInfoLooksOnlyAtStartOfBacklog(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		const recorded, plain = 3, 10_050
		_, err := hibiken.NewClientFromRedisClient(b.redis).Enqueue(hibiken.NewTask("ok", nil), hibiken.Queue(b.queue), hibiken.TaskID("1"))
		b.ok(err)
		// The hash of task 10,001 is missing, so it is only counted by a call that doesn't look at it.
		b.ok(b.redis.Eval(b.Context(), `
			local fields = redis.call("HGETALL", KEYS[1] .. "t:1")
			for id = 2, ARGV[1] do
				if id ~= 10001 then redis.call("HSET", KEYS[1] .. "t:" .. id, unpack(fields)) end
				redis.call("LPUSH", KEYS[1] .. "pending", id)
			end
			return 0`, []string{"asynq:{" + b.queue + "}:"}, plain).Err())
		wantPending := func(want int) {
			b.Helper()
			if info, err := b.inspector.GetQueueInfo(b.queue); err != nil || info.Pending != want || info.Size != want {
				b.Fatalf("the queue is %+v, want %d pending tasks: %v", info, want, err)
			}
		}
		wantPending(plain)
		var ids []string
		for range recorded {
			ids = append(ids, b.enqueue(hibiken.NewTask("ok", nil)).ID)
		}
		wantPending(plain + recorded)
		b.start()
		for _, id := range ids {
			b.awaitCopy(id)
		}
		wantPending(plain + recorded)
	})
}

// A task that is cancelled while it waits for a retry leaves its copy in Redis until that retry is due.
func TestQueueInfoLeavesOutCopiesOfCancelledTasks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.SQLite(t, shared))
		id := b.enqueue(hibiken.NewTask("fail", nil)).ID
		b.start()
		b.work()
		// Running thousands of tasks would take too long, so this repeats the copy.
		b.ok(b.redis.Eval(b.Context(), `
			local fields, due = redis.call("HGETALL", KEYS[1] .. "t:" .. ARGV[1]), redis.call("ZSCORE", KEYS[1] .. "retry", ARGV[1])
			for id = 1, 11000 do
				redis.call("HSET", KEYS[1] .. "t:" .. id, unpack(fields))
				redis.call("ZADD", KEYS[1] .. "retry", due, id)
			end
			return 0`, []string{"asynq:{" + b.queue + "}:"}, id).Err())
		wantRetry := func(want int) {
			b.Helper()
			if info, err := b.inspector.GetQueueInfo(b.queue); err != nil || info.Retry != want || info.Size != want {
				b.Errorf("the queue is %+v, want %d tasks that wait for a retry: %v", info, want, err)
			}
		}
		wantRetry(1)
		_, _, err := ops.Cancel(b.Context(), b.store, store.Filter{Status: waybill.Pending}, ops.Action{By: "ann"})
		b.ok(err)
		wantRetry(0)
	})
}

func TestQueueInfoFailsWithoutDatabase(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.Postgres(t, shared))
		b.enqueue(hibiken.NewTask("ok", nil))
		_, err := b.inspector.GetQueueInfo(b.queue)
		b.ok(err)
		tx := b.begin(sql.LevelDefault)
		defer tx.Rollback()
		_, err = tx.Exec("LOCK TABLE " + b.db.Prefix + "delivery") // so that the database doesn't answer
		b.ok(err)
		if queues, err := b.inspector.Queues(); err == nil {
			t.Errorf("the queues are %q, want an error", queues)
		}
		if info, err := b.inspector.GetQueueInfo(b.queue); err == nil {
			t.Errorf("the queue is %+v, want an error", info)
		}
	})
}
