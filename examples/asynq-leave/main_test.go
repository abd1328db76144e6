//go:build system || soak

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type testBundle struct {
	*testing.T
	db        *stores.Database
	store     store.Store
	redis     asynq.RedisConnOpt
	config    asynq.Config
	outbox    *waybillasynq.Outbox
	inspector *waybillasynq.Inspector
	plain     *asynq.Inspector
	client    *asynq.Client
	queues    []string
}

func setup(t *testing.T, db *stores.Database) *testBundle {
	b := &testBundle{T: t, redis: must(asynq.ParseRedisURI(services.Redis(t)))}
	b.queues = []string{services.Unique(t) + "-mail", services.Unique(t) + "-video"}
	b.db, b.store = db, db.Open(waybill.NewRegistry("shop"))
	b.config = asynq.Config{
		Queues: map[string]int{b.queues[0]: 1, b.queues[1]: 1}, Concurrency: 10, LogLevel: asynq.FatalLevel,
		TaskCheckInterval: 20 * time.Millisecond,
		RetryDelayFunc:    func(int, error, *asynq.Task) time.Duration { return time.Hour },
	}
	options := waybillasynq.OutboxOptions{Logger: slog.New(slog.DiscardHandler)}
	b.outbox = must(waybillasynq.NewOutbox(b.store, b.redis, b.config, options))
	b.inspector = must(waybillasynq.NewInspector(b.store, b.redis))
	b.plain = asynq.NewInspector(b.redis)
	b.client = asynq.NewClient(b.redis)
	t.Cleanup(func() {
		for _, queue := range b.queues {
			_ = b.plain.DeleteQueue(queue, true) // a test may not have used it
		}
		b.outbox.Close()
		b.inspector.Close()
		b.plain.Close()
		b.client.Close()
	})
	return b
}

// record enqueues a task that has its id as the payload.
func (b *testBundle) record(queue, id string, opts ...asynq.Option) {
	task := asynq.NewTaskWithHeaders("work", []byte(id), map[string]string{"tenant": "acme"})
	must(b.outbox.EnqueueNow(b.Context(), task, append(opts, asynq.Queue(queue), asynq.TaskID(id))...))
}

func (b *testBundle) awaitInRedis(queue, id string, state asynq.TaskState) {
	b.Helper()
	poll.Until(b, fmt.Sprintf("task %s to be %s", id, state), func() bool {
		task, err := b.plain.GetTaskInfo(queue, id)
		return err == nil && task.State == state
	})
}

// runOutbox leaves copies in Redis: an archived one, one that waits for a retry, and two pending ones.
// The task of one pending copy is cancelled.
func (b *testBundle) runOutbox(queue string) {
	ctx, stop := context.WithCancel(b.Context())
	ended := make(chan error)
	go func() { ended <- b.outbox.Run(ctx) }()
	server := asynq.NewServer(b.redis, b.config)
	fail := asynq.HandlerFunc(func(context.Context, *asynq.Task) error { return errors.New("the mail server is down") })
	if err := server.Start(b.outbox.Handler(fail)); err != nil {
		b.Fatal(err)
	}
	b.record(queue, "retry", asynq.MaxRetry(5))
	b.record(queue, "archived", asynq.MaxRetry(0))
	b.awaitInRedis(queue, "retry", asynq.TaskStateRetry)
	b.awaitInRedis(queue, "archived", asynq.TaskStateArchived)
	if err := leave(ctx, b.store, b.redis, b.queues); err == nil || !strings.Contains(err.Error(), "a server runs") {
		b.Errorf("got %v beside a server, want a refusal", err)
	}
	server.Shutdown()
	for _, id := range []string{"cancelled", "sent"} {
		b.record(queue, id)
		b.awaitInRedis(queue, id, asynq.TaskStatePending)
	}
	stop()
	if err := <-ended; err != nil {
		b.Fatal(err)
	}
	if err := leave(b.Context(), b.store, b.redis, []string{queue}); !strings.Contains(fmt.Sprint(err), "1 failed delivery") {
		b.Fatalf("got %v, want a refusal that names the failed task", err)
	}
	if _, _, err := ops.Cancel(b.Context(), b.store, store.Filter{Status: waybill.Failed}, ops.Action{By: "test"}); err != nil {
		b.Fatal(err)
	}
	tx := must(b.db.SQL().BeginTx(b.Context(), nil))
	err := b.inspector.DeleteTaskTx(b.Context(), waybill.FromSQL(tx), queue, "cancelled")
	if err := errors.Join(err, tx.Commit()); err != nil {
		b.Fatal(err)
	}
}

// describe returns the waiting tasks by id, in the form that must survive the handover.
func (b *testBundle) describe(inspector waybillasynq.TaskInspector) map[string]asynq.TaskInfo {
	found := map[string]asynq.TaskInfo{}
	for _, queue := range b.queues {
		for _, t := range must(waiting(inspector, queue)) {
			if t.State == asynq.TaskStatePending {
				t.NextProcessAt = time.Time{}
			}
			found[t.ID] = asynq.TaskInfo{
				Queue: t.Queue, Type: t.Type, Payload: t.Payload, Headers: t.Headers, NextProcessAt: t.NextProcessAt,
				MaxRetry: t.MaxRetry - t.Retried, Timeout: t.Timeout, Deadline: t.Deadline, Retention: t.Retention,
			}
		}
	}
	return found
}

// crashing fails after Redis has the tasks and before their rows are cancelled.
type crashing struct{ store.Store }

var errCrash = errors.New("crash")

func (crashing) Cancel(context.Context, store.Filter) (int, int, error) { return 0, 0, errCrash }

func TestPlainAsynqRunsEachOwedTaskOnce(t *testing.T) {
	t.Parallel()
	stores.EachOnWallClock(t, plainAsynqRunsEachOwedTaskOnce, stores.Options{Shared: true})
}

func plainAsynqRunsEachOwedTaskOnce(t *testing.T, db *stores.Database) {
	b := setup(t, db)
	mail, video := b.queues[0], b.queues[1]
	b.runOutbox(mail)
	nextYear := time.Now().AddDate(1, 0, 0).Truncate(time.Second)
	b.record(video, "next-year", asynq.ProcessAt(nextYear), asynq.Timeout(time.Minute), asynq.Retention(time.Hour),
		asynq.Deadline(nextYear.Add(time.Hour)), asynq.Unique(time.Hour))
	passedOn := must(b.plain.GetTaskInfo(mail, "sent")).Headers
	must(b.client.Enqueue(asynq.NewTaskWithHeaders("work", []byte("plain"), passedOn), asynq.Queue(mail)))
	due := map[string]int{"sent": 1, "plain": 1}
	for n := range batchSize + 1 {
		id := fmt.Sprint("backlog-", n)
		b.record(video, id)
		due[id] = 1
	}
	want := b.describe(b.inspector)
	if control := b.describe(b.plain); len(control) != 4 || control["cancelled"].Type == "" {
		t.Fatalf("Redis has %v, want only the plain task and three copies", control)
	}

	if err := leave(t.Context(), crashing{b.store}, b.redis, b.queues); !errors.Is(err, errCrash) {
		t.Fatalf("got %v, want the crash", err)
	}
	for range 2 {
		if err := leave(t.Context(), b.store, b.redis, b.queues); err != nil {
			t.Fatal(err)
		}
	}
	if owed := must(b.store.Deliveries(t.Context(), store.Filter{State: "owed"})); len(owed) > 0 {
		t.Errorf("%d tasks are still owed", len(owed))
	}
	if db.Pool != nil { // the manual's tests drop the tables of the other databases
		if err := postgres.Drop(t.Context(), db.Pool); err != nil {
			t.Fatal(err)
		}
	}
	got := b.describe(b.plain)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("tasks in Redis (-want +got):\n%s", diff)
	}
	if far, retry := got["next-year"], got["retry"]; !far.NextProcessAt.Equal(nextYear) || retry.MaxRetry != 4 ||
		time.Until(retry.NextProcessAt) < 30*time.Minute {
		t.Errorf("got %+v and %+v, want next year, and 4 retries from an hour on", far, retry)
	}
	b.awaitInRedis(mail, "archived", asynq.TaskStateArchived)

	var mu sync.Mutex
	runs := map[string]int{}
	server := asynq.NewServer(b.redis, b.config)
	err := server.Start(asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		mu.Lock()
		defer mu.Unlock()
		runs[string(task.Payload())]++
		return nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer server.Shutdown()
	expect := func(want map[string]int) {
		t.Helper()
		poll.Until(t, "empty queues", func() bool {
			first, second := must(b.plain.GetQueueInfo(mail)), must(b.plain.GetQueueInfo(video))
			return first.Pending+first.Active+second.Pending+second.Active == 0
		})
		mu.Lock()
		defer mu.Unlock()
		if diff := cmp.Diff(want, runs); diff != "" {
			t.Fatalf("runs (-want +got):\n%s", diff)
		}
	}
	expect(due)
	must(b.plain.RunAllScheduledTasks(mail))
	must(b.plain.RunAllScheduledTasks(video))
	maps.Copy(due, map[string]int{"retry": 1, "next-year": 1})
	expect(due)
}

func TestLeaveRefusesARedisDatabaseWithoutQueues(t *testing.T) {
	t.Parallel()
	b := setup(t, stores.Postgres(t))
	b.record(b.queues[0], "reminder", asynq.ProcessIn(time.Hour))
	wrong := b.redis.(asynq.RedisClientOpt)
	wrong.DB = 13 // no other test uses it
	if err := leave(t.Context(), b.store, wrong, nil); !strings.Contains(fmt.Sprint(err), "REDIS_URL") {
		t.Errorf("got %v, want a refusal", err)
	}
	if rows := must(b.store.Deliveries(t.Context(), store.Filter{State: "owed"})); len(rows) != 1 {
		t.Errorf("%d tasks are unfinished, want 1", len(rows))
	}
}

func TestTaskStaysOwedIfAnotherHasItsID(t *testing.T) {
	t.Parallel()
	b := setup(t, stores.Postgres(t))
	queue := b.queues[0]
	b.record(queue, "reminder", asynq.ProcessIn(time.Hour))
	must(b.client.Enqueue(asynq.NewTask("work", []byte("other")), asynq.Queue(queue), asynq.TaskID("reminder")))
	err := leave(t.Context(), b.store, b.redis, []string{queue})
	if err == nil || !strings.Contains(err.Error(), "this id") {
		t.Errorf("got %v, want a conflict", err)
	}
	if owed := must(b.store.Deliveries(t.Context(), store.Filter{State: "owed"})); len(owed) != 1 {
		t.Errorf("%d tasks are owed, want 1", len(owed))
	}
}
