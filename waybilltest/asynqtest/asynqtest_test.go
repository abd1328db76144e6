//go:build system || soak

package asynqtest_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hibiken/asynq"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/waybilltest/asynqtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testBundle is an Outbox. Deliver runs its tasks through mux.
type testBundle struct {
	*testing.T
	store  store.Store
	outbox *waybillasynq.Outbox
	mux    *asynq.ServeMux
	errors int // calls of the ErrorHandler
}

type baseKey struct{}

func setup(t *testing.T, st store.Store) *testBundle {
	t.Helper()
	b := &testBundle{T: t, store: st, mux: asynq.NewServeMux()}
	var err error
	b.outbox, err = waybillasynq.NewOutbox(st, asynqtest.Redis(t), asynq.Config{
		Queues:         map[string]int{"default": 1, "Mail:out": 1},
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return time.Hour },
		ErrorHandler:   asynq.ErrorHandlerFunc(func(context.Context, *asynq.Task, error) { b.errors++ }),
		BaseContext:    func() context.Context { return context.WithValue(context.Background(), baseKey{}, "base") },
	})
	if err != nil {
		t.Fatal(err)
	}
	asynqtest.Serve(t, b.outbox, b.mux)
	return b
}

func onAllStores(t *testing.T, test func(*testBundle)) {
	t.Parallel()
	t.Run("SQLite", func(t *testing.T) {
		t.Parallel()
		test(setup(t, waybilltest.SQLite(t, waybill.NewRegistry("shop"))))
	})
	t.Run("Use", func(t *testing.T) {
		t.Parallel()
		st, err := postgres.NewFromURL(services.Postgres(t), waybill.NewRegistry("shop"))
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		if _, err := st.Migrate(t.Context()); err != nil {
			t.Fatal(err)
		}
		waybilltest.Use(t, st)
		test(setup(t, st))
	})
	t.Run("UseMySQL", func(t *testing.T) {
		t.Parallel()
		st, err := mysql.Open(t.Context(), services.MigratedMySQL(t, "waybill"), waybill.NewRegistry("shop"))
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		waybilltest.UseMySQL(t, st)
		test(setup(t, st))
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		pool := services.Pool(t, services.Postgres(t))
		st, tx := waybilltest.Postgres(t, pool, waybill.NewRegistry("shop"))
		b := setup(t, st)
		b.mux.Use(func(next asynq.Handler) asynq.Handler { // handlers can use the test's transaction
			return asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
				if _, err := tx.Exec(t.Context(), "SELECT pg_sleep(0.01)"); err != nil {
					t.Error(err)
				}
				return next.ProcessTask(ctx, task)
			})
		})
		test(b)
	})
}

func (b *testBundle) enqueue(kind string, opts ...asynq.Option) {
	b.Helper()
	task := asynq.NewTaskWithHeaders(kind, []byte{0xff}, map[string]string{"user": "ada"}, opts...)
	if _, err := b.outbox.TxOptional().EnqueueContext(b.Context(), task); err != nil {
		b.Error(err)
	}
}

func (b *testBundle) equal(want, got any) {
	b.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		b.Errorf("-want +got:\n%s", diff)
	}
}

func (b *testBundle) deliverAfter(d time.Duration, want waybilltest.Delivered) {
	b.Helper()
	waybilltest.Advance(b, b.store, d)
	b.equal(want, waybilltest.Deliver(b, b.store))
}

func (b *testBundle) wantTasks(want ...string) {
	b.Helper()
	var got []string
	for _, task := range asynqtest.Tasks(b, b.store) {
		got = append(got, fmt.Sprint(task.Type, " ", task.State, " ", task.Retried))
	}
	b.equal(want, got)
}

func TestRetry(t *testing.T) {
	onAllStores(t, func(b *testBundle) {
		var runs []string
		b.mux.HandleFunc("mail", func(ctx context.Context, task *asynq.Task) error {
			id, _ := asynq.GetTaskID(ctx)
			queue, _ := asynq.GetQueueName(ctx)
			retried, _ := asynq.GetRetryCount(ctx)
			most, _ := asynq.GetMaxRetry(ctx)
			runs = append(runs, fmt.Sprintf("%s %s %d/%d %x %s %s", id, queue, retried, most, task.Payload(), task.Headers()["user"], ctx.Value(baseKey{})))
			if retried == 0 {
				return errors.New("no stamp")
			}
			_, err := task.ResultWriter().Write([]byte("sent"))
			return err
		})
		b.enqueue("mail", asynq.Queue("Mail:out"), asynq.TaskID("42"), asynq.MaxRetry(3), asynq.Retention(time.Hour))
		b.wantTasks("mail pending 0")
		b.deliverAfter(0, waybilltest.Delivered{Retried: 1})
		b.wantTasks("mail retry 1")
		b.equal("no stamp", asynqtest.Tasks(b, b.store)[0].LastErr)
		b.deliverAfter(30*time.Minute, waybilltest.Delivered{})
		b.deliverAfter(30*time.Minute, waybilltest.Delivered{Succeeded: 1})
		b.wantTasks("mail completed 1")
		b.equal([]string{"42 Mail:out 0/3 ff ada base", "42 Mail:out 1/3 ff ada base"}, runs)
		task := asynqtest.Tasks(b, b.store)[0]
		b.equal("42 Mail:out ff map[user:ada] sent", fmt.Sprintf("%s %s %x %v %s", task.ID, task.Queue, task.Payload, task.Headers, task.Result))
	})
}

func TestFailures(t *testing.T) {
	onAllStores(t, func(b *testBundle) {
		b.mux.HandleFunc("skips", func(context.Context, *asynq.Task) error { return asynq.SkipRetry })
		b.mux.HandleFunc("panics", func(context.Context, *asynq.Task) error { panic("no ink") })
		b.enqueue("skips")
		b.enqueue("panics", asynq.MaxRetry(1))
		b.enqueue("unknown", asynq.MaxRetry(0))
		b.enqueue("late", asynq.MaxRetry(0), asynq.Deadline(time.Now().Add(-time.Hour)))
		b.deliverAfter(0, waybilltest.Delivered{Failed: 3, Retried: 1})
		b.deliverAfter(time.Hour, waybilltest.Delivered{Failed: 1})
		b.wantTasks("skips archived 0", "panics archived 1", "unknown archived 0", "late archived 0")
		b.equal(5, b.errors)
	})
}

func TestHandlerCancelsItsTask(t *testing.T) {
	onAllStores(t, func(b *testBundle) {
		b.mux.HandleFunc("mail", func(context.Context, *asynq.Task) error { return waybill.Cancel(nil) })
		b.enqueue("mail")
		b.deliverAfter(0, waybilltest.Delivered{})
		cancelled, err := b.store.Matching(b.Context(), store.CountRequest{Filter: store.Filter{Status: waybill.Cancelled}})
		b.equal(nil, err)
		b.equal(1, cancelled)
		b.equal(0, b.errors)
	})
}

func TestScheduled(t *testing.T) {
	onAllStores(t, func(b *testBundle) {
		const day = 24 * time.Hour
		b.mux.HandleFunc("mail", func(context.Context, *asynq.Task) error { return nil })
		b.mux.HandleFunc("daily", func(context.Context, *asynq.Task) error {
			b.enqueue("mail")
			b.enqueue("daily", asynq.ProcessIn(day))
			return nil
		})
		b.enqueue("daily", asynq.ProcessIn(day))
		b.deliverAfter(day-time.Hour, waybilltest.Delivered{})
		b.deliverAfter(time.Hour, waybilltest.Delivered{Succeeded: 2})
		b.wantTasks("daily completed 0", "mail completed 0", "daily scheduled 0")
		b.enqueue("mail", asynq.ProcessAt(time.Now().Add(day+time.Hour)))
		b.deliverAfter(time.Hour, waybilltest.Delivered{Succeeded: 1})
		b.deliverAfter(day-time.Hour, waybilltest.Delivered{Succeeded: 2})
	})
}

// A program can pass the handler of its server, which the Outbox has wrapped.
func TestWrappedHandler(t *testing.T) {
	onAllStores(t, func(b *testBundle) {
		runs := 0
		b.mux.HandleFunc("mail", func(context.Context, *asynq.Task) error { runs++; return nil })
		asynqtest.Serve(b, b.outbox, b.outbox.Handler(b.mux))
		b.enqueue("mail")
		b.deliverAfter(0, waybilltest.Delivered{Succeeded: 1})
		b.equal(1, runs)
	})
}

func TestConfigOfHandlerFor(t *testing.T) {
	t.Parallel()
	st, runs := waybilltest.SQLite(t, waybill.NewRegistry("shop")), 0
	outbox, err := waybillasynq.NewOutbox(st, asynqtest.Redis(t), asynq.Config{})
	if err != nil {
		t.Fatal(err)
	}
	config := asynq.Config{RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return 48 * time.Hour }}
	handler, err := outbox.HandlerFor(config, asynq.HandlerFunc(func(context.Context, *asynq.Task) error {
		runs++
		return errors.New("busy")
	}))
	if err != nil {
		t.Fatal(err)
	}
	asynqtest.Serve(t, outbox, handler)
	if _, err := outbox.EnqueueNow(t.Context(), asynq.NewTask("a", nil)); err != nil {
		t.Fatal(err)
	}
	waybilltest.Deliver(t, st)
	if task := asynqtest.Tasks(t, st)[0]; runs != 1 || time.Until(task.NextProcessAt) < 47*time.Hour {
		t.Errorf("after %d runs the task is due at %s, want one run and the delay of its server", runs, task.NextProcessAt)
	}
}

func TestTxOptional(t *testing.T) {
	t.Parallel()
	st := waybilltest.SQLite(t, waybill.NewRegistry("shop"))
	b := setup(t, st)
	enqueue := func(ctx context.Context, client waybillasynq.Client, kind string) error {
		_, err := client.EnqueueContext(ctx, asynq.NewTask(kind, nil))
		return err
	}
	for kind, end := range map[string]func(*sql.Tx) error{"committed": (*sql.Tx).Commit, "rolled back": (*sql.Tx).Rollback} {
		tx, err := st.DB().BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		ctx := waybill.WithTx(t.Context(), waybill.FromSQL(tx))
		if err := errors.Join(enqueue(ctx, b.outbox.TxOptional(), kind), end(tx)); err != nil {
			t.Fatal(err)
		}
		if enqueue(ctx, b.outbox.TxOptional(), "late") == nil {
			t.Error("enqueued in a transaction that has ended")
		}
	}
	if enqueue(t.Context(), b.outbox, "refused") == nil {
		t.Error("the Outbox enqueued without a transaction")
	}
	b.enqueue("alone")
	b.wantTasks("committed pending 0", "alone pending 0")
}

func TestInspector(t *testing.T) {
	onAllStores(t, func(b *testBundle) {
		inspector, err := waybillasynq.NewInspector(b.store, asynqtest.Redis(b))
		if err != nil {
			b.Fatal(err)
		}
		defer inspector.Close()
		for _, id := range []string{"delete", "archive", "run"} {
			b.enqueue(id, asynq.TaskID(id), asynq.ProcessIn(time.Hour))
		}
		b.equal(nil, errors.Join(inspector.DeleteTask("default", "delete"),
			inspector.ArchiveTask("default", "archive"), inspector.RunTask("default", "run")))
		b.wantTasks("archive archived 0", "run pending 0")
		b.equal(nil, inspector.DeleteTask("default", "archive"))
		b.wantTasks("run pending 0")
	})
}

func TestHandlerIgnoresTimeout(t *testing.T) {
	t.Parallel()
	b := setup(t, waybilltest.SQLite(t, waybill.NewRegistry("shop")))
	b.mux.HandleFunc("blocks", func(context.Context, *asynq.Task) error { <-t.Context().Done(); return nil })
	b.enqueue("blocks", asynq.Timeout(time.Second))
	b.deliverAfter(0, waybilltest.Delivered{Retried: 1})
	b.wantTasks("blocks retry 1")
}
