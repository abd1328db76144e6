//go:build system || soak

package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// serve runs a server with a new Outbox, until stop is called. The process can exit as soon as Shutdown has returned,
// before the cleanup that follows the end of a task's context. Here that context never ends, with the same result.
func (b *testBundle) serve(handler asynq.HandlerFunc) (stop func()) {
	config := b.config
	config.ShutdownTimeout = 2 * time.Second
	options := waybillasynq.OutboxOptions{Logger: slog.New(slog.DiscardHandler)}
	outbox := must(waybillasynq.NewOutbox(b.db.Open(waybill.NewRegistry("shop")), b.redis, config, options))
	if err := outbox.Every("yearly", "@every 8760h", asynq.NewTask("work", nil), asynq.Queue(b.queues[0])); err != nil {
		b.Fatal(err)
	}
	server, withOutbox := asynq.NewServer(b.redis, config), outbox.Handler(handler)
	err := server.Start(asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		return withOutbox.ProcessTask(context.WithoutCancel(ctx), task)
	}))
	if err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithCancel(b.Context())
	ended := make(chan error)
	go func() { ended <- outbox.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		server.Stop()
		cancel()
		if err := <-ended; err != nil {
			b.Error(err)
		}
		server.Shutdown()
		outbox.Close()
	})
	b.Cleanup(stop)
	return stop
}

// Redis keeps the Outbox's copy under the task's id, although the task still has to run.
func TestLeaveReplacesACopyThatHasEnded(t *testing.T) {
	t.Parallel()
	b := setup(t, stores.Postgres(t, stores.Options{Shared: true}))
	queue, started := b.queues[0], make(chan bool, 1)
	b.record(queue, "interrupted", asynq.Retention(time.Hour))
	b.record(queue, "retried", asynq.MaxRetry(0))
	stop := b.serve(func(ctx context.Context, task *asynq.Task) error {
		if string(task.Payload()) == "retried" {
			return asynq.SkipRetry
		}
		started <- true
		<-ctx.Done()
		return ctx.Err()
	})
	<-started
	b.awaitInRedis(queue, "retried", asynq.TaskStateArchived)
	stop()
	b.awaitInRedis(queue, "interrupted", asynq.TaskStateCompleted)
	must(retriedOnly(ops.Retry(t.Context(), b.store, store.Filter{Status: waybill.Failed}, ops.Action{By: "test"})))

	for range 2 {
		if err := leave(t.Context(), b.store, b.redis, []string{queue}); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range []string{"interrupted", "retried"} {
		if task := must(b.plain.GetTaskInfo(queue, id)); task.State != asynq.TaskStatePending || task.Headers[stampHeader] != "" {
			t.Errorf("got %+v, want a plain pending task", task)
		}
	}
}

// This follows docs/remove.md from its first step to its last, with ten open batches, a scheduled task, an archived one
// and a schedule.
func TestFollowTheGuide(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "bridge")
	if out, err := exec.Command("go", "build", "-o", program, "../../cmd/bridge").CombinedOutput(); err != nil {
		t.Fatalf("build bridge: %v\n%s", err, out)
	}
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
		b, guide := setup(t, db), string(must(os.ReadFile("../../docs/remove.md")))
		bridge := func(args string) (string, error) {
			out, err := exec.Command(program, append(strings.Fields(args), "--store", db.URL())...).CombinedOutput()
			return string(out), err
		}
		queue, want := b.queues[0], map[string]int{"later": 1}
		for n := range 10 {
			b.startBatch(queue, fmt.Sprint("member-", n), fmt.Sprint("completion-", n))
			want[fmt.Sprint("member-", n)], want[fmt.Sprint("completion-", n)] = 1, 1
		}
		b.record(queue, "later", asynq.ProcessIn(24*time.Hour))
		b.record(queue, "archived", asynq.MaxRetry(0))
		var mu sync.Mutex
		runs := map[string]int{}
		handler := asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
			if string(task.Payload()) == "archived" {
				return asynq.SkipRetry
			}
			mu.Lock()
			defer mu.Unlock()
			runs[string(task.Payload())]++
			return nil
		})

		if err := leave(t.Context(), b.store, b.redis, []string{queue}); !strings.Contains(fmt.Sprint(err), "10 open batches") {
			t.Fatalf("got %v, want a refusal that names the batches", err)
		}
		stop := b.serve(handler)
		poll.Until(t, "the batches", func() bool {
			return db.Count("batch WHERE ended_at IS NULL") == 0 && db.Count("schedule") == 1
		})
		b.awaitInRedis(queue, "archived", asynq.TaskStateArchived)
		poll.Until(t, "the completion tasks", func() bool { return db.Count("delivery") == 1 })
		if out, err := bridge("cancel --status failed --queue " + queue); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		stop()
		if err := leave(t.Context(), b.store, b.redis, []string{queue}); err != nil {
			t.Fatal(err)
		}

		check := regexp.MustCompile(`(?m)^    bridge (.+)`).FindStringSubmatch(guide)[1]
		out, err := bridge(check)
		advice := regexp.MustCompile("run `bridge ([^`]+)`").FindAllStringSubmatch(out, -1)
		if err == nil || len(advice) != 1 {
			t.Fatalf("got %v, want advice for the schedule:\n%s", err, out)
		}
		for _, args := range []string{advice[0][1], check} {
			if out, err := bridge(args); err != nil {
				t.Fatalf("%s: %v\n%s", args, err, out)
			}
		}
		dropTables(db, guide)

		must(b.plain.RunAllScheduledTasks(queue))
		server := asynq.NewServer(b.redis, b.config)
		if err := server.Start(handler); err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "an empty queue", func() bool {
			info := must(b.plain.GetQueueInfo(queue))
			return info.Pending+info.Active == 0
		})
		server.Shutdown()
		if diff := cmp.Diff(want, runs); diff != "" {
			t.Errorf("runs (-want +got):\n%s", diff)
		}
		if out, err := bridge(check); err == nil || !strings.Contains(out, "no tables") {
			t.Errorf("got %v and %q after the last step, want an error", err, out)
		}
	}, stores.Options{Shared: true})
}

func (b *testBundle) startBatch(queue, member, completion string) {
	tx := must(b.db.SQL().BeginTx(b.Context(), nil))
	id := must(b.outbox.Fire(b.Context(), waybill.FromSQL(tx), asynq.NewTask("work", []byte(member)), asynq.Queue(queue)))
	then := must(b.outbox.Event(asynq.NewTask("work", []byte(completion)), asynq.Queue(queue)))
	must(batch.Start(b.Context(), b.store, waybill.FromSQL(tx), then, []int64{id}))
	must(0, tx.Commit())
}

// dropTables runs the guide's SQL, and any statements that it prints.
func dropTables(db *stores.Database, guide string) {
	heading := stores.Pick(db, map[string]string{"postgres": "PostgreSQL", "mysql": "MySQL", "sqlite": "SQLite"})
	rows := must(db.SQL().Query(regexp.MustCompile("(?s)### " + heading + ".*?```sql(.*?)```").FindStringSubmatch(guide)[1]))
	var statements []string
	for rows.Next() {
		var statement string
		must(0, rows.Scan(&statement))
		statements = append(statements, statement)
	}
	must(0, rows.Err())
	for _, statement := range statements {
		db.Exec(statement)
	}
}

// retriedOnly drops the number of handled failures from the results of ops.Retry.
func retriedOnly(n, _ int, err error) (int, error) { return n, err }
