// Package asynqtest helps you test code that enqueues through the Asynq Outbox. It lists and runs the recorded tasks,
// without a Redis server.
//
//	store := waybilltest.SQLite(t, waybill.NewRegistry("shop"))
//	outbox, err := waybillasynq.NewOutbox(store, asynqtest.Redis(t), config)
//	asynqtest.Serve(t, outbox, mux)
//	placeOrder(t, outbox) // the code under test
//	waybilltest.Deliver(t, store)
//	tasks := asynqtest.Tasks(t, store)
//
// It is separate from [waybilltest] so that other tests don't have to depend on Asynq.
//
// [waybilltest]: https://pkg.go.dev/github.com/waybill-go/waybill/waybilltest
package asynqtest

import (
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/hibiken/asynq"

	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/engine/testhook"
	"github.com/waybill-go/waybill/store"
)

// Redis starts an empty in-process Redis (miniredis), and returns the connection options to pass to NewOutbox.
func Redis(t testing.TB) asynq.RedisClientOpt {
	t.Helper()
	return asynq.RedisClientOpt{Addr: miniredis.RunT(t).Addr()}
}

// Serve makes waybilltest.Deliver run the tasks of the Outbox's queues through handler. It replaces
// Outbox.Run and the server. Retries and scheduled tasks are due after waybilltest.Advance.
//
// Each task runs in an Asynq server with the Config of NewOutbox, or with that of an earlier HandlerFor
// for its queue. So Asynq's context functions, the ResultWriter and the functions of the Config work as
// in production.
//
// There are three differences: queue priorities have no effect, tasks from a plain asynq.Client don't run, and because
// Advance doesn't change time.Now, it doesn't make a Timeout, Deadline or Unique expire.
func Serve(t testing.TB, outbox *waybillasynq.Outbox, handler asynq.Handler) {
	t.Helper()
	if outbox == nil || handler == nil {
		t.Fatal("serve tasks: the Outbox or the handler is nil")
	}
	connections, err := testhook.ServeTasks(outbox, handler, Redis(t).Addr)
	if err != nil {
		t.Fatalf("serve tasks: %v", err)
	}
	t.Cleanup(func() { connections.Close() })
}

// Tasks returns the tasks that your code has enqueued through the Outbox, in order and across all queues. It includes
// completed tasks, even without Retention, but not deleted ones.
func Tasks(t testing.TB, st store.Store) (tasks []*asynq.TaskInfo) {
	t.Helper()
	events, err := st.Events(t.Context(), store.EventFilter{Limit: -1, NoPayload: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, event := range events {
		found, err := testhook.Task(t.Context(), st, event)
		if err != nil {
			t.Fatalf("event %d: %v", event.ID, err)
		}
		if task, ok := found.(*asynq.TaskInfo); ok {
			tasks = append(tasks, task)
		}
	}
	return tasks
}
