package asynq_test

import (
	"database/sql"
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
)

func TestInspectorHasAllMethods(t *testing.T) {
	t.Parallel()
	for method, want := range reflect.ValueOf(&hibiken.Inspector{}).Methods() {
		if got := reflect.ValueOf(&asynq.Inspector{}).MethodByName(method.Name); !got.IsValid() || got.Type() != want.Type() {
			t.Errorf("there is no method %s of type %s", method.Name, want.Type())
		}
		if _, ok := reflect.TypeFor[asynq.TaskInspector]().MethodByName(method.Name); !ok {
			t.Errorf("TaskInspector has no method %s", method.Name)
		}
	}
}

func TestInspectorDeletesInTransaction(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		b.start()
		b.enqueue(hibiken.NewTask("skip", nil), hibiken.TaskID("archived"))
		b.enqueue(hibiken.NewTask("fail", nil), hibiken.TaskID("retry"))
		b.work()
		b.enqueue(hibiken.NewTask("ok", nil), hibiken.TaskID("scheduled"), hibiken.ProcessIn(time.Hour))
		b.enqueue(hibiken.NewTask("ok", nil), hibiken.TaskID("pending"))
		b.awaitCopy("pending")
		var want []string
		for _, id := range []string{"archived", "none", "pending", "retry", "scheduled"} {
			for _, end := range []func(*sql.Tx) error{(*sql.Tx).Rollback, (*sql.Tx).Commit} {
				b.wantState(id, id)
				tx := b.begin(sql.LevelDefault)
				if err := b.inspector.DeleteTaskTx(b.Context(), waybill.FromSQL(tx), b.queue, id); id != "none" {
					b.ok(err)
				} else if !errors.Is(err, hibiken.ErrTaskNotFound) {
					b.Fatalf("delete an unknown task: %v", err)
				}
				_, err := b.outbox.Enqueue(b.Context(), waybill.FromSQL(tx), hibiken.NewTask("ok", []byte("new")), hibiken.Queue(b.queue), hibiken.TaskID(id))
				b.ok(errors.Join(err, end(tx)))
			}
			want = append(want, id+" new")
		}
		if runs := slices.Sorted(slices.Values(b.work())); !slices.Equal(runs, want) {
			b.Errorf("the runs are %q, want %q", runs, want)
		}
	})
}

func TestInspectorTransactionDecidesAboutFetchedTask(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		b.start()
		for want, end := range []func(*sql.Tx) error{(*sql.Tx).Commit, (*sql.Tx).Rollback} {
			id := b.enqueue(hibiken.NewTask("ok", nil)).ID
			b.awaitCopy(id)
			tx := b.begin(sql.LevelDefault)
			b.ok(b.inspector.DeleteTaskTx(b.Context(), waybill.FromSQL(tx), b.queue, id))
			b.ok(b.inspector.UnpauseQueue(b.queue))
			poll.Until(b.T, "the server fetches the task", func() bool { return pending(b, b.redis, b.queue) == 0 })
			b.ok(errors.Join(b.inspector.PauseQueue(b.queue), end(tx)))
			if runs := b.work(); len(runs) != want {
				b.Errorf("the runs are %q, want %d", runs, want)
			}
		}
	})
}

func TestInspectorIgnoresCopyOfDeletedTask(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		b.start()
		id := b.enqueue(hibiken.NewTask("ok", nil), hibiken.Retention(time.Hour)).ID
		b.awaitCopy(id)
		tx := b.begin(sql.LevelDefault)
		b.ok(errors.Join(b.inspector.DeleteTaskTx(b.Context(), waybill.FromSQL(tx), b.queue, id), tx.Commit()))
		for range 2 {
			b.wantState(id, "none")
			if info, err := b.inspector.GetQueueInfo(b.queue); err != nil || info.Size != 0 {
				b.Errorf("the queue is %+v: %v", info, err)
			}
			if runs := b.work(); len(runs) > 0 {
				b.Errorf("the deleted task ran: %q", runs)
			}
		}
	})
}

func TestInspectorChangesQueuedTasks(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		b.start()
		for id, change := range map[string]func(queue, id string) error{"none": b.inspector.DeleteTask, "archived": b.inspector.ArchiveTask} {
			b.enqueue(hibiken.NewTask("ok", nil), hibiken.TaskID(id))
			b.awaitCopy(id)
			b.ok(change(b.queue, id))
			b.wantState(id, id)
		}
		_, err := hibiken.NewClientFromRedisClient(b.redis).Enqueue(hibiken.NewTask("ok", []byte("plain")), hibiken.Queue(b.queue), hibiken.TaskID("none"))
		b.ok(err)
		if runs := b.work(); !slices.Equal(runs, []string{"none plain"}) {
			b.Errorf("the runs are %q", runs)
		}
	})
}

func TestInspectorArchivesForAsynqsTools(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		named := hibiken.NewTask("ok", nil, hibiken.Queue(b.queue), hibiken.TaskID("mail"))
		unique := hibiken.NewTask("ok", nil, hibiken.Queue(b.queue), hibiken.Unique(time.Hour))
		b.ok(b.inspector.ArchiveTask(b.queue, b.enqueue(named, hibiken.ProcessIn(time.Hour)).ID))
		id := b.enqueue(unique).ID
		_, err := b.inspector.ArchiveAllPendingTasks(b.queue)
		b.ok(err)
		client := hibiken.NewClientFromRedisClient(b.redis)
		for task, want := range map[*hibiken.Task]error{named: hibiken.ErrTaskIDConflict, unique: hibiken.ErrDuplicateTask} {
			poll.Until(b.T, "the archived task keeps its key", func() bool { // Enqueue does not wait for a slow Redis
				tx := b.begin(sql.LevelDefault)
				defer tx.Rollback()
				_, err := b.outbox.Enqueue(b.Context(), waybill.FromSQL(tx), task)
				return errors.Is(err, want)
			})
		}
		b.ok(b.inspector.DeleteTask(b.queue, id))
		_, err = client.Enqueue(unique, hibiken.ProcessIn(time.Hour))
		b.ok(err)
		b.ok(b.plain.RunTask(b.queue, "mail"))
		b.start()
		var runs []string
		poll.Until(b.T, "the archived task runs", func() bool {
			runs = b.work()
			return len(runs) > 0
		})
		if !slices.Equal(runs, []string{"mail"}) {
			b.Errorf("the runs are %q", runs)
		}
		b.wantState("mail", "none")
	})
}

func TestInspectorLeavesTasksOfAnotherStore(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, other := setupInspect(t, stores.SQLite(t, shared)), setupInspect(t, stores.SQLite(t, shared))
		b.start()
		id := b.enqueue(hibiken.NewTask("ok", nil)).ID
		b.awaitCopy(id)
		sent, err := b.plain.GetTaskInfo(b.queue, id)
		b.ok(err)
		_, err = hibiken.NewClientFromRedisClient(b.redis).Enqueue(hibiken.NewTaskWithHeaders("ok", nil, sent.Headers), hibiken.Queue(b.queue))
		b.ok(err)
		if n, err := other.inspector.DeleteAllPendingTasks(b.queue); n != 1 || err != nil {
			t.Errorf("deleted %d tasks, want the plain one with copied headers: %v", n, err)
		}
		if left, err := b.plain.ListPendingTasks(b.queue); len(left) != 1 || left[0].ID != id {
			t.Errorf("Redis has %v: %v", left, err)
		}
	})
}

func TestInspectorPagesThroughBacklog(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		want, got := []string{b.enqueue(hibiken.NewTask("ok", nil)).ID}, []string{}
		if queues, err := b.inspector.Queues(); !slices.Contains(queues, b.queue) {
			b.Errorf("the queues are %q: %v", queues, err)
		}
		for range 20 {
			time.Sleep(time.Millisecond) // the pages are sorted by time
			info, err := hibiken.NewClientFromRedisClient(b.redis).Enqueue(hibiken.NewTask("ok", nil), hibiken.Queue(b.queue))
			b.ok(err)
			time.Sleep(time.Millisecond)
			want = append(want, info.ID, b.enqueue(hibiken.NewTask("ok", nil)).ID)
		}
		b.start()
		b.awaitCopy(want[0])
		for page := range 7 {
			tasks, err := b.inspector.ListPendingTasks(b.queue, hibiken.PageSize(7), hibiken.Page(page+1))
			b.ok(err)
			for _, task := range tasks {
				got = append(got, task.ID)
			}
		}
		if !slices.Equal(got, want) {
			b.Errorf("the pages have %q, want %q", got, want)
		}
	})
}

func TestInspectorFindsTasksOfEarlierReleases(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		if b.db.Name == "mysql" {
			b.Skip("no release without ids in dedupe_key has run on MySQL")
		}
		later := hibiken.NewTask("ok", nil, hibiken.ProcessIn(time.Hour))
		states := map[string]string{}
		for _, state := range []string{"archived", "scheduled"} {
			_, err := b.inspector.ArchiveAllScheduledTasks(b.queue)
			if len(states) > 0 {
				b.ok(err)
			}
			states[b.enqueue(later).ID], states[b.enqueue(later, hibiken.TaskID(state)).ID] = state, state
		}
		b.db.Exec("UPDATE #event SET dedupe_key = NULL")
		for id, state := range states {
			b.wantState(id, state)
			b.ok(b.inspector.DeleteTask(b.queue, id))
			b.wantState(id, "none")
		}
	})
}

func TestInspectorLabelFindsTaskForShow(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		for range 2 {
			b.enqueue(hibiken.NewTask("ok", nil), hibiken.TaskID("mail"))
			b.ok(b.inspector.DeleteTask(b.queue, "mail"))
		}
		b.db.Exec("UPDATE #event SET headers = NULL") // a search without the index needs them
		if delivery, err := ops.FindTask(b.Context(), b.store, "mail"); delivery != 2 {
			b.Errorf("found delivery %d, want the newest: %v", delivery, err)
		}
	})
}

func TestInspectorLabelKeepsTransactionsSerializable(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.Postgres(t, shared))
		txs := []*sql.Tx{b.begin(sql.LevelSerializable), b.begin(sql.LevelSerializable)}
		for n := range 6 {
			_, err := b.outbox.Enqueue(t.Context(), waybill.FromSQL(txs[n%2]), hibiken.NewTask("ok", nil), hibiken.Queue(b.queue))
			b.ok(err)
		}
		b.ok(errors.Join(txs[0].Commit(), txs[1].Commit()))
	})
}

func TestInspectorChangesRowsWithoutRedis(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.SQLite(t, shared))
		id := b.enqueue(hibiken.NewTask("ok", nil)).ID
		b.ok(b.redis.Close())
		b.ok(b.inspector.ArchiveTask(b.queue, id))
		b.wantState(id, "archived")
		b.ok(b.inspector.DeleteTask(b.queue, id))
		if err := b.inspector.DeleteTask(b.queue, "plain"); err == nil || errors.Is(err, hibiken.ErrTaskNotFound) {
			t.Errorf("delete a task that Redis may have: %v", err)
		}
	})
}

// The id has a task at all times, so each delete finds one.
func TestTransactionsRescheduleOneTask(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		task := hibiken.NewTask("a", nil, hibiken.Queue(b.queue), hibiken.TaskID("reminder"), hibiken.ProcessIn(time.Hour))
		b.enqueue(task)
		var all errgroup.Group
		all.SetLimit(4)
		for range soak.Size(20, 60) {
			all.Go(func() error {
				tx, err := b.db.SQL().BeginTx(b.Context(), nil)
				if err != nil {
					return err
				}
				defer tx.Rollback()
				if err := b.inspector.DeleteTaskTx(b.Context(), waybill.FromSQL(tx), b.queue, "reminder"); err != nil {
					return err
				}
				if _, err := b.outbox.Enqueue(b.Context(), waybill.FromSQL(tx), task); err != nil {
					return err
				}
				return tx.Commit()
			})
		}
		b.ok(all.Wait())
		b.wantState("reminder", "scheduled")
	})
}
