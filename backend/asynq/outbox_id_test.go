package asynq_test

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/taskrows"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestLabelsOfNewTasksAreAppendedToTheIndex(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		b.enqueue(hibiken.NewTask("ok", nil), hibiken.TaskID("mail"))
		var ids []string
		for n := range 5 {
			for _, option := range []hibiken.Option{hibiken.MaxRetry(1), hibiken.ProcessIn(time.Minute), hibiken.Unique(time.Hour)} {
				ids = append(ids, b.enqueue(hibiken.NewTask("ok", fmt.Append(nil, n)), option).ID)
			}
		}
		if n := b.db.Count(`event AS a JOIN ` + b.db.Prefix + `event AS b ON a.id < b.id AND a.dedupe_key >= b.dedupe_key`); n > 0 {
			b.Errorf("%d pairs of tasks have their labels in the wrong order", n)
		}

		b.wantState(ids[0], "pending")
		b.wantState(ids[1], "scheduled")
		b.ok(b.inspector.ArchiveTask(b.queue, ids[0]))
		b.wantState(ids[0], "archived")
		b.db.Exec("UPDATE #event SET headers = NULL") // a search without the index needs them
		if delivery, err := ops.FindTask(b.Context(), b.store, ids[0]); delivery != 2 {
			b.Errorf("found delivery %d, want 2: %v", delivery, err)
		}
	})
}

// The condition is the lookup of release 0.8.0, so it must not change.
func TestAnEarlierInspectorFindsNewTasks(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		wantFound := func(id string) {
			b.Helper()
			key := sha256.Sum256([]byte("id\x00" + b.queue + "\x00" + id))
			if n := b.db.Count(fmt.Sprintf(`delivery WHERE unique_key_1 = 'asynq:%x'`, key)); n != 1 {
				b.Errorf("%d deliveries have the key of task %s", n, id)
			}
		}
		for _, option := range []hibiken.Option{hibiken.MaxRetry(1), hibiken.ProcessIn(time.Minute), hibiken.Unique(time.Hour)} {
			id := b.enqueue(hibiken.NewTask("ok", nil), option).ID
			wantFound(id)
			b.ok(errors.Join(b.inspector.ArchiveTask(b.queue, id), b.inspector.RunTask(b.queue, id)))
			wantFound(id)
		}

		reminder := b.enqueue(hibiken.NewTask("ok", nil), hibiken.ProcessIn(24*time.Hour)).ID
		if version := uuid.MustParse(reminder).Version(); version != 4 {
			b.Errorf("a task for tomorrow has an id of version %d, so it would add to the index of unique keys", version)
		}
	})
}

func TestAProgramCanUseAGeneratedIDAgain(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		id := b.enqueue(hibiken.NewTask("ok", nil)).ID
		for range 2 {
			_, err := b.outbox.EnqueueNow(b.Context(), hibiken.NewTask("ok", nil), hibiken.Queue(b.queue), hibiken.TaskID(id))
			if !errors.Is(err, hibiken.ErrTaskIDConflict) {
				b.Fatalf("enqueue a task with an id that is in use: %v", err)
			}
			b.ok(b.inspector.DeleteTask(b.queue, id))
			b.wantState(id, "none")
			b.enqueue(hibiken.NewTask("ok", nil), hibiken.TaskID(id), hibiken.ProcessIn(time.Minute))
			b.wantState(id, "scheduled")
		}
	})
}

// Each transaction cancels an old reminder, and enqueues a task. PostgreSQL detects conflicts by index page, so other
// rows keep the two reminders apart from each other and from the new tasks.
func TestCancellingOldTasksKeepsTransactionsSerializable(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, option func(n int) hibiken.Option) {
		b := setupInspect(t, stores.Postgres(t, shared))
		var reminders []string
		for n := range 2 {
			reminders = append(reminders, b.enqueue(hibiken.NewTask("ok", nil), hibiken.ProcessIn(24*time.Hour), option(n)).ID)
			b.db.Exec(`
				WITH e AS (
					INSERT INTO #event (name, version, payload, correlation_id, dedupe_key)
					SELECT 'old', 1, '{}', '', 'asynq:2' || gen_random_uuid() FROM generate_series(1, 800) RETURNING id
				), d AS (
					INSERT INTO #delivery (event_id, receiver, target_digest, max_attempts, available_at, due_at)
					SELECT id, 'old', '', 1, now(), now() FROM e RETURNING id, event_id
				)
				INSERT INTO #history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts,
				       max_attempts, due_at, claimed_by, ended_at)
				SELECT id, event_id, 'old', '', '', 'retry', 1, 1, 1, now(), '', now() FROM d`)
		}
		b.db.Exec(`ANALYZE #event, #delivery, #history`)
		txs := []*sql.Tx{b.begin(sql.LevelSerializable), b.begin(sql.LevelSerializable)}
		for i, tx := range txs {
			b.ok(b.inspector.DeleteTaskTx(t.Context(), waybill.FromSQL(tx), b.queue, reminders[i]))
		}
		for _, tx := range txs {
			_, err := b.outbox.Enqueue(t.Context(), waybill.FromSQL(tx), hibiken.NewTask("ok", nil), hibiken.Queue(b.queue))
			b.ok(err)
		}
		b.ok(errors.Join(txs[0].Commit(), txs[1].Commit()))
	}
	bubble.Run(t, "generated ids", func(t *testing.T) {
		test(t, func(int) hibiken.Option { return hibiken.MaxRetry(1) })
	})
	bubble.Run(t, "TaskID", func(t *testing.T) {
		test(t, func(n int) hibiken.Option { return hibiken.TaskID(fmt.Sprint("order-", n)) })
	})
}

func TestInspectorFindsTheOldestUseOfAnID(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		id := uuid.NewString()
		for range taskrows.Newest + 1 {
			b.enqueue(hibiken.NewTask("ok", nil), hibiken.TaskID(id))
			b.ok(b.inspector.DeleteTask(b.queue, id))
			time.Sleep(time.Millisecond) // labels have the time in milliseconds
		}
		_, err := b.store.Retry(b.Context(), store.Filter{IDs: []int64{1}, Status: waybill.Cancelled})
		b.ok(err)
		b.wantState(id, "pending")
	})
}

func TestANewIDNeedsNoGrantToReadDeliveries(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.Postgres(t, shared))
		b.store.Info().Registry.Add(waybill.Receiver{
			Key: "audit", Event: "waybill.asynq." + b.queue, Run: func(context.Context, *waybill.Delivery) error { return nil },
		})
		tx, role := b.begin(sql.LevelDefault), pgx.Identifier{services.Unique(t)}.Sanitize()
		defer tx.Rollback()
		_, err := tx.Exec("CREATE ROLE " + role + "; GRANT USAGE ON SCHEMA waybill TO " + role + "; GRANT SELECT, INSERT ON waybill.event TO " +
			role + "; GRANT INSERT ON waybill.delivery TO " + role + "; SET LOCAL ROLE " + role)
		b.ok(err)
		_, err = b.outbox.Enqueue(t.Context(), waybill.FromSQL(tx), hibiken.NewTask("ok", nil), hibiken.Queue(b.queue))
		b.ok(err)
		var deliveries, keys int
		_, err = tx.Exec("RESET ROLE")
		b.ok(errors.Join(err, tx.QueryRow("SELECT count(*), count(unique_key_1) FROM waybill.delivery").Scan(&deliveries, &keys)))
		if deliveries != 2 || keys != 1 {
			t.Errorf("%d of %d deliveries have a key, want 1 of 2", keys, deliveries)
		}
	})
}
