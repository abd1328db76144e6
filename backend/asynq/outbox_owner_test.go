package asynq_test

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// relays change a task to what a relay of another release sends.
var relays = map[string]func(headers map[string]string){
	"this release":              func(map[string]string) {},
	"0.2.0":                     func(headers map[string]string) { delete(headers, "waybill-task") },
	"0.2.0 with a copied stamp": func(headers map[string]string) { headers["waybill-task"] = "1 a b c" },
}

func withHeaders(change func(map[string]string), next hibiken.Handler) hibiken.Handler {
	return hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
		headers := map[string]string{}
		maps.Copy(headers, task.Headers())
		change(headers)
		return next.ProcessTask(ctx, hibiken.NewTaskWithHeaders(task.Type(), task.Payload(), headers))
	})
}

// serve runs one server with the handler, and the Outboxes of the programs, until the test ends.
func (b *outboxBundle) serve(handler hibiken.Handler, programs ...*outboxBundle) {
	b.Helper()
	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	for _, program := range programs {
		running.Go(func() {
			if err := program.outbox.Run(b.Context()); err != nil {
				b.Error(err)
			}
		})
	}
	server := hibiken.NewServerFromRedisClient(connect(b, b.redisURL), b.config)
	if err := server.Start(handler); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(server.Shutdown)
}

// enqueuePlain enqueues a task with Asynq's client.
func (b *outboxBundle) enqueuePlain(task *hibiken.Task, opts ...hibiken.Option) {
	b.Helper()
	if _, err := hibiken.NewClientFromRedisClient(b.redis).Enqueue(task, append([]hibiken.Option{hibiken.Queue(b.queue)}, opts...)...); err != nil {
		b.Error(err)
	}
}

// wantRuns waits for the runs, and then for the end of all tasks in the server's queues.
func (b *outboxBundle) wantRuns(runs *diary, want ...string) {
	b.Helper()
	poll.Until(b.T, "the tasks run", func() bool { return len(runs.read()) >= len(want) })
	for queue := range b.config.Queues {
		poll.Until(b.T, "the queue is empty", func() bool {
			n, err := b.redis.Exists(b.Context(), "asynq:{"+queue+"}:pending", "asynq:{"+queue+"}:active").Result()
			return err == nil && n == 0
		})
	}
	if diff := cmp.Diff(want, runs.read()); diff != "" {
		b.Errorf("runs (-want +got):\n%s", diff)
	}
}

func TestCopiesOfTaskRun(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, relay func(map[string]string)) {
		b, other := setupOutbox(t), uniqueQueue(t)
		b.config.Queues[other] = 1
		var runs diary
		handler := hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
			id, _ := hibiken.GetTaskID(ctx)
			if queue, _ := hibiken.GetQueueName(ctx); queue == other {
				id += " in another queue"
			}
			runs.add("%s", id)
			if id == "parent" {
				b.enqueuePlain(task, hibiken.TaskID("again"))
				b.enqueuePlain(task, hibiken.TaskID(id), hibiken.Queue(other))
				child := hibiken.NewTaskWithHeaders("child", nil, task.Headers())
				b.enqueuePlain(child, hibiken.TaskID("child"))
				if relay == nil {
					b.enqueuePlain(child, hibiken.TaskID("second child"))
				} else {
					b.enqueue(child, hibiken.TaskID("second child"))
				}
			}
			return nil
		})
		if parent := hibiken.NewTask("a", nil, hibiken.TaskID("parent")); relay == nil {
			b.enqueuePlain(parent)
			b.serve(handler)
		} else {
			b.open()
			b.enqueue(parent)
			b.serve(withHeaders(relay, b.outbox.Handler(handler)), b)
			b.await(2)
		}
		b.wantRuns(&runs, "again", "child", "parent", "parent in another queue", "second child")
	}
	bubble.Run(t, "without Waybill", func(t *testing.T) { test(t, nil) })
	for name, relay := range relays {
		bubble.Run(t, name, func(t *testing.T) { test(t, relay) })
	}
}

// A plain task can have the headers, the id and the queue of a recorded task that has ended.
func TestCopyWithSameIDRuns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		var runs diary
		headers := make(chan map[string]string, 10)
		b.handler = hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
			headers <- task.Headers()
			runs.add("%s", task.Type())
			return nil
		})
		b.start()
		b.enqueue(hibiken.NewTask("1 recorded", nil), hibiken.TaskID("7"))
		b.await(1)
		copied := hibiken.NewTaskWithHeaders("3 copy", nil, <-headers, hibiken.Queue(b.queue), hibiken.TaskID("7"), hibiken.ProcessIn(time.Hour))
		tx, err := b.store.DB().BeginTx(t.Context(), nil)
		b.must(err)
		_, err = b.outbox.Enqueue(t.Context(), waybill.FromSQL(tx), hibiken.NewTask("4 must not replace the copy", nil), hibiken.Queue(b.queue), hibiken.TaskID("7"))
		b.must(err)
		poll.Until(t, "the id is free", func() bool { // Asynq deletes the task after its row has ended
			_, err := hibiken.NewClientFromRedisClient(b.redis).Enqueue(copied)
			return err == nil
		})
		b.must(tx.Commit())
		b.enqueue(hibiken.NewTask("2 other", nil))
		b.wantRuns(&runs, "1 recorded", "2 other")
		if err := hibiken.NewInspectorFromRedisClient(b.redis).RunTask(b.queue, "7"); err != nil {
			t.Fatal(err)
		}
		b.wantRuns(&runs, "1 recorded", "2 other", "3 copy", "4 must not replace the copy")
	})
}

// A relay replaces the waiting copy that a relay of release 0.2.0 has sent.
func TestTaskOfOlderRelayIsReplaced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		b.handler = hibiken.HandlerFunc(func(context.Context, *hibiken.Task) error { return nil })
		b.open()
		for i, name := range []string{"0.2.0", "0.2.0 with a copied stamp"} {
			headers := map[string]string{"waybill-delivery-id": strconv.Itoa(i + 1), "waybill-claimed-by": "relay", "waybill-claimed-at": "1764500000000001"}
			relays[name](headers)
			b.enqueuePlain(hibiken.NewTaskWithHeaders("a", nil, headers), hibiken.TaskID(name), hibiken.ProcessIn(time.Hour))
			b.enqueue(hibiken.NewTask("a", nil), hibiken.TaskID(name))
		}
		b.start()
		for _, d := range b.await(2) {
			if d.Status != waybill.Succeeded {
				t.Errorf("got %+v", d)
			}
		}
	})
}

// A task whose row refuses it must not run as a plain task.
func TestRepeatedTaskRunsOnce(t *testing.T) {
	t.Parallel()
	for name, relay := range relays {
		bubble.Run(t, name, func(t *testing.T) {
			b := setupOutbox(t)
			b.open()
			b.enqueue(hibiken.NewTask("a", nil))
			var runs diary
			handler := withHeaders(relay, b.outbox.Handler(hibiken.HandlerFunc(func(context.Context, *hibiken.Task) error {
				runs.add("a")
				return nil
			})))
			b.serve(hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
				return errors.Join(handler.ProcessTask(ctx, task), handler.ProcessTask(ctx, task))
			}), b)
			b.await(1)
			b.wantRuns(&runs, "a")
		})
	}
}

func TestNestedHandlers(t *testing.T) {
	t.Parallel()
	newTask := func(next hibiken.Handler) hibiken.Handler { return withHeaders(func(map[string]string) {}, next) }
	newContext := func(next hibiken.Handler) hibiken.Handler {
		return hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error { return next.ProcessTask(context.Background(), task) })
	}
	for name, between := range map[string][]hibiken.MiddlewareFunc{
		"directly": nil, "with a new task": {newTask}, "with a new context": {newContext}, "with both": {newTask, newContext},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setupOutbox(t)
			b.open()
			b.mux.Use(append(between, b.outbox.Handler)...)
			var runs diary
			b.mux.HandleFunc("a", func(context.Context, *hibiken.Task) error {
				runs.add("a")
				return nil
			})
			b.enqueue(hibiken.NewTask("a", nil))
			b.start()
			b.await(1)
			b.wantRuns(&runs, "a")
		})
	}
}

// Both stores have the same namespace and the same delivery ids.
func TestTwoStoresInOneServer(t *testing.T) {
	t.Parallel()
	for name, relay := range relays {
		for _, queues := range []string{"one queue", "two queues"} {
			bubble.Run(t, name+", "+queues, func(t *testing.T) {
				outer, inner := setupOutbox(t), setupOutbox(t)
				if queues == "one queue" {
					inner.queue, inner.config = outer.queue, outer.config
				}
				outer.open()
				inner.open()
				outer.config.Queues = map[string]int{outer.queue: 1, inner.queue: 1}
				var runs diary
				handler := hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
					retried, _ := hibiken.GetRetryCount(ctx)
					if runs.add("%s %d", task.Type(), retried); retried == 0 {
						return errBusy
					}
					return nil
				})
				outer.enqueue(hibiken.NewTask("outer", nil))
				inner.enqueue(hibiken.NewTask("inner", nil))
				inner.enqueue(hibiken.NewTask("more", nil))
				outer.enqueuePlain(hibiken.NewTask("plain", nil))
				outer.serve(withHeaders(relay, outer.outbox.Handler(inner.outbox.Handler(handler))), outer, inner)
				for _, d := range append(outer.await(1), inner.await(2)...) {
					if d.Status != waybill.Succeeded || d.Attempts != 2 {
						t.Errorf("got %+v", d)
					}
				}
				outer.wantRuns(&runs, "inner 0", "inner 1", "more 0", "more 1", "outer 0", "outer 1", "plain 0", "plain 1")
			})
		}
	}
}

// A program makes a new Outbox when it reloads its settings. The earlier one must not count as that of
// another store.
func TestOutboxAfterReloadSkipsCopyWithoutRow(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		b.open()
		b.enqueue(hibiken.NewTask("pruned", nil))
		b.outbox.Handler(b.mux)
		stop := b.run(b.outbox)
		poll.Until(t, "the task is sent", func() bool { return pending(t, b.redis, b.queue) == 1 })
		stop()
		_, err := b.store.DB().ExecContext(t.Context(), "DELETE FROM waybill_delivery")
		b.must(err)

		var runs diary
		b.handler = hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
			runs.add("%s", task.Type())
			return nil
		})
		b.open()
		b.enqueuePlain(hibiken.NewTask("plain", nil))
		b.start()
		b.wantRuns(&runs, "plain")
	})
}

// Both stores have a delivery 1. After the inner Outbox has ended, the outer one gets its tasks.
func TestTaskOfEndedOutboxChangesNoOtherStore(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		outer, inner := setupOutbox(t), setupOutbox(t)
		inner.queue, inner.config = outer.queue, outer.config
		outer.open()
		inner.open()
		var runs diary
		handler := outer.outbox.Handler(inner.outbox.Handler(hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
			runs.add("%s", task.Type())
			return hibiken.SkipRetry
		})))
		stopInner := inner.run(inner.outbox)
		outer.serve(handler, outer)
		archive := func(b *outboxBundle, id string) {
			b.enqueue(hibiken.NewTask(id, nil), hibiken.TaskID(id))
			b.await(1)
			b.awaitInRedis(id, hibiken.TaskStateArchived)
		}
		archive(outer, "outer")
		archive(inner, "inner")
		stopInner()
		outer.must(hibiken.NewInspectorFromRedisClient(outer.redis).RunTask(outer.queue, "inner"))
		outer.wantRuns(&runs, "inner", "outer")
		if d := outer.await(1)[0]; d.Attempts != 1 || len(runs.read()) != 2 {
			t.Errorf("the other store's task ran again: %+v", d)
		}
	})
}
