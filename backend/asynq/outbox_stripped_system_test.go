//go:build system || soak

package asynq_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

// A server of Asynq 0.25 writes a task without its headers when it retries, archives or retains it.
func TestRollbackToAsynq025BlocksNoTask(t *testing.T) {
	t.Parallel()
	oldServer := filepath.Join(t.TempDir(), "server")
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-o", oldServer)
	build.Dir, build.Env = "testdata/asynq025", append(os.Environ(), "GOFLAGS=", "GOWORK=off")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}

	b := setupOutbox(t)
	b.open()
	inRedis := hibiken.NewInspectorFromRedisClient(b.redis)
	inspector, err := asynq.NewInspector(b.store, connection{b.redis})
	b.must(err)
	record := func(kind, id string, opts ...hibiken.Option) {
		b.enqueue(hibiken.NewTaskWithHeaders(kind, nil, map[string]string{"tenant": "acme"}), append(opts, hibiken.TaskID(id))...)
	}
	record("fail", "archived", hibiken.MaxRetry(0))
	record("fail", "retry")
	record("fail", "due retry")
	record("succeed", "retained", hibiken.Retention(time.Hour))
	record("fail", "deleted", hibiken.MaxRetry(0))
	b.enqueuePlain(hibiken.NewTask("fail", nil), hibiken.TaskID("plain retry"))
	b.enqueuePlain(hibiken.NewTask("fail", nil), hibiken.TaskID("plain archived"), hibiken.MaxRetry(0))

	b.outbox.Handler(b.mux) // no server has it, so only the old server fetches tasks
	stop := b.run(b.outbox)
	poll.Until(t, "the tasks are sent", func() bool { return pending(t, b.redis, b.queue) == 7 })
	stop()
	if output, err := exec.CommandContext(t.Context(), oldServer, b.redisURL, "7", b.queue).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	for id, state := range map[string]hibiken.TaskState{
		"archived": hibiken.TaskStateArchived, "retry": hibiken.TaskStateRetry, "retained": hibiken.TaskStateCompleted,
	} {
		if info, err := inRedis.GetTaskInfo(b.queue, id); err != nil || info.State != state || len(info.Headers) > 0 {
			t.Fatalf("the old server has left %+v, %v, want a task in state %s without headers", info, err, state)
		}
	}

	if tasks, err := inspector.ListArchivedTasks(b.queue); err != nil || len(tasks) != 1 || tasks[0].ID != "plain archived" {
		t.Errorf("the archive has %d tasks, %v, want only the plain one", len(tasks), err)
	}
	b.must(inspector.DeleteTask(b.queue, "deleted"))
	if _, err := inRedis.GetTaskInfo(b.queue, "deleted"); err == nil {
		t.Fatal("the copy of a deleted task keeps its id")
	}

	b.open()
	var runs diary
	b.must(inRedis.RunTask(b.queue, "due retry"))
	b.must(inRedis.RunTask(b.queue, "plain retry"))
	b.serve(b.outbox.Handler(hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
		id, _ := hibiken.GetTaskID(ctx)
		runs.add("%s of %q", id, task.Headers()["tenant"])
		return nil
	})))
	b.wantRuns(&runs, `plain retry of ""`)

	rows, err := b.store.Lookup(t.Context(), []int64{1, 2, 3, 4})
	b.must(err)
	for _, row := range rows { // as after their leases
		_, err := b.store.Release(t.Context(), store.ReleaseRequest{Claims: []waybill.Message{row.Message}})
		b.must(err)
	}
	b.run(b.outbox)
	b.wantRuns(&runs, `archived of "acme"`, `due retry of "acme"`, `plain retry of ""`, `retained of "acme"`, `retry of "acme"`)
	for _, d := range b.await(5) {
		if d.Status != waybill.Succeeded && d.Status != waybill.Cancelled {
			t.Errorf("got %+v", d)
		}
	}
	if info, err := inRedis.GetTaskInfo(b.queue, "plain archived"); err != nil || info.State != hibiken.TaskStateArchived {
		t.Errorf("the plain task in the archive: %+v, %v", info, err)
	}
}
