package asynq_test

import (
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func (b *inspectBundle) pruneSuccesses() {
	b.Helper()
	time.Sleep(time.Minute)
	_, err := b.store.Prune(b.Context(), store.PruneRequest{Keep: time.Second})
	b.ok(err)
	if n := b.db.Count("history WHERE outcome = 'succeeded'"); n > 0 {
		b.Fatalf("the prune has left %d successes", n)
	}
}

func (b *inspectBundle) wantCompleted(want int) {
	b.Helper()
	if info, err := b.inspector.GetQueueInfo(b.queue); err != nil || info.Completed != want {
		b.Errorf("the queue is %+v, want %d completed tasks: %v", info, want, err)
	}
}

func TestCompletedTasksOutliveTheirRows(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		headers := map[string]string{"tenant": "acme"}
		for _, id := range []string{"a", "b", "c"} {
			b.enqueue(hibiken.NewTaskWithHeaders("ok", []byte("ann"), headers), hibiken.TaskID(id), hibiken.Retention(time.Hour))
		}
		b.start()
		b.work()
		b.pruneSuccesses()

		b.wantCompleted(3)
		tasks, err := b.inspector.ListCompletedTasks(b.queue)
		if err != nil || len(tasks) != 3 {
			b.Errorf("the list has %d tasks, want 3: %v", len(tasks), err)
		}
		found, err := b.inspector.GetTaskInfo(b.queue, "a")
		b.ok(err)
		for _, task := range append(tasks, found) {
			hasData := string(task.Payload) == "ann" && string(task.Result) == "sent" && maps.Equal(task.Headers, headers)
			if !hasData || task.State != hibiken.TaskStateCompleted || task.CompletedAt.IsZero() {
				b.Errorf("the task is %+v", task)
			}
		}
		if err := b.inspector.ArchiveTask(b.queue, "a"); err == nil || !strings.Contains(err.Error(), "delete it and enqueue it") {
			b.Errorf("archiving a task without a row: %v", err)
		}
		b.ok(b.inspector.DeleteTask(b.queue, "a"))
		b.wantState("a", "none")
		b.enqueue(hibiken.NewTask("ok", nil), hibiken.TaskID("a")) // until then, the copy held this id
		if n, err := b.inspector.DeleteAllCompletedTasks(b.queue); n != 2 || err != nil {
			b.Errorf("deleted %d tasks, want 2: %v", n, err)
		}
		b.wantCompleted(0)
	})
}

func TestQueueInfoCostDoesNotGrowWithPrunedTasks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.SQLite(t, shared))
		id := b.enqueue(hibiken.NewTask("ok", nil), hibiken.Retention(time.Hour)).ID
		b.start()
		b.work()
		b.pruneSuccesses()
		work := func(n int) int {
			b.repeat("completed", id, n)
			return b.redisWork(func() { b.wantCompleted(n + 1) })
		}
		if few, many := work(1100), work(3000); many > few+few/10 {
			t.Errorf("Redis ran %d commands for 1,100 pruned tasks, and %d for 3,000", few, many)
		}
	})
}

// redisWork returns how many commands Redis has run during f, including those in scripts.
func (b *inspectBundle) redisWork(f func()) int {
	b.Helper()
	b.ok(b.redis.ConfigResetStat(b.Context()).Err())
	f()
	_, rest, _ := strings.Cut(b.redis.Info(b.Context(), "stats").Val(), "total_commands_processed:")
	number, _, _ := strings.Cut(rest, "\r")
	n, err := strconv.Atoi(number)
	b.ok(err)
	return n
}

// repeat duplicates a task in a sorted set under the ids from 1 to n, which is much faster than enqueuing as many.
func (b *inspectBundle) repeat(state, id string, n int) {
	b.Helper()
	b.ok(b.redis.Eval(b.Context(), `
		local fields, at = redis.call("HGETALL", KEYS[1] .. "t:" .. ARGV[2]), redis.call("ZSCORE", KEYS[1] .. ARGV[1], ARGV[2])
		for id = 1, ARGV[3] do
			redis.call("HSET", KEYS[1] .. "t:" .. id, unpack(fields))
			redis.call("ZADD", KEYS[1] .. ARGV[1], at + id, id)
		end
		return 0`, []string{"asynq:{" + b.queue + "}:"}, state, id, n).Err())
}
