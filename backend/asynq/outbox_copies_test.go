package asynq_test

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// resendCounter counts the messages that a relay takes for lost.
type resendCounter struct {
	store.Store
	resent atomic.Int64
}

func (s *resendCounter) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	rows, err := s.Store.Claim(ctx, request)
	if request.Lost {
		s.resent.Add(int64(len(rows)))
	}
	return rows, err
}

// A rate limiter around the Handler holds a task before its row is taken.
func TestHeldTaskGetsNoSecondCopy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		st := &resendCounter{Store: b.store}
		b.outbox = b.outboxOn(st, b.config)
		handler := b.outbox.Handler(hibiken.HandlerFunc(func(context.Context, *hibiken.Task) error { return nil }))
		held, release := context.WithCancel(t.Context())
		defer release()
		var arrivals atomic.Int64
		server := hibiken.NewServerFromRedisClient(b.redis, b.config)
		b.must(server.Start(hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
			arrivals.Add(1)
			<-held.Done()
			return handler.ProcessTask(ctx, task)
		})))
		t.Cleanup(server.Shutdown)
		var running sync.WaitGroup
		running.Go(func() { b.outbox.Run(t.Context()) })
		t.Cleanup(running.Wait)

		b.enqueue(hibiken.NewTask("a", nil))
		poll.Until(t, "the relay has sent probes", func() bool { return st.resent.Load() >= 2 && arrivals.Load() > 0 })
		info, err := hibiken.NewInspectorFromRedisClient(b.redis).GetQueueInfo(b.queue)
		b.must(err)
		if arrivals.Load() != 1 || info.Pending != 0 {
			t.Errorf("the task has arrived %d times, and %d copies are pending", arrivals.Load(), info.Pending)
		}
		release()
		if d := b.await(1)[0]; d.Status != waybill.Succeeded {
			t.Errorf("got %+v", d)
		}
	})
}

// A payload can have the headers of a recorded task, for example in a report of its failure.
func TestPayloadMakesNoCopyOfPlainTask(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.SQLite(t, shared))
		b.outbox.AwaitRedis()
		for id, payload := range map[string]string{"json": `{"waybill-delivery-id":"7"}`, "protobuf": "\x7a\x18\x0a\x13waybill-delivery-id\x12\x017"} {
			b.enqueuePlain(hibiken.NewTask("a", []byte(payload)), hibiken.TaskID(id), hibiken.MaxRetry(1<<30))
			_, err := b.outbox.EnqueueNow(t.Context(), hibiken.NewTask("a", nil), hibiken.Queue(b.queue), hibiken.TaskID(id))
			if !errors.Is(err, hibiken.ErrTaskIDConflict) {
				t.Errorf("%s: got %v", id, err)
			}
			b.wantState(id, "pending")
		}
	})
}

// Asynq can keep a copy for longer than the store keeps its row.
func TestPrunedTaskRunsOnlyFromTheArchive(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		b.start()
		b.enqueue(hibiken.NewTask("fail", nil), hibiken.TaskID("deleted"), hibiken.MaxRetry(1))
		b.enqueue(hibiken.NewTask("fail", nil), hibiken.TaskID("archived"), hibiken.MaxRetry(0))
		b.awaitCopy("deleted")
		b.awaitCopy("archived")
		b.work()
		tx := b.begin(sql.LevelDefault)
		b.ok(b.inspector.DeleteTaskTx(b.Context(), waybill.FromSQL(tx), b.queue, "deleted"))
		b.ok(tx.Commit())
		poll.Until(b.T, "the rows are pruned", func() bool {
			_, err := b.store.Prune(b.Context(), store.PruneRequest{Keep: time.Millisecond})
			b.ok(err)
			rows, err := b.store.Deliveries(b.Context(), store.Filter{})
			return err == nil && len(rows) == 0
		})
		b.ok(b.plain.RunTask(b.queue, "deleted")) // as when its retry is due
		b.ok(b.plain.RunTask(b.queue, "archived"))
		if runs := b.work(); !slices.Equal(runs, []string{"archived"}) {
			b.Errorf("got the runs %q", runs)
		}
	})
}

// Asynq ends an attempt by the task's id. That would remove the copy and the cancellation of the next one.
func TestRetryWaitsForSlowErrorHandler(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		held, release := context.WithCancel(t.Context())
		defer release()
		b.config.ErrorHandler = hibiken.ErrorHandlerFunc(func(context.Context, *hibiken.Task, error) { <-held.Done() })
		st := &resendCounter{Store: b.store}
		var runs atomic.Int64
		b.mux.HandleFunc("a", func(context.Context, *hibiken.Task) error {
			if runs.Add(1) == 1 {
				st.resent.Store(0)
				return errBusy
			}
			return nil
		})
		b.outbox = b.outboxOn(st, b.config)
		b.start()
		b.enqueue(hibiken.NewTask("a", nil))
		poll.Until(t, "the relay has tried to send the retry", func() bool { return runs.Load() > 1 || (runs.Load() == 1 && st.resent.Load() > 0) })
		if runs.Load() > 1 {
			t.Error("the retry ran beside the ErrorHandler")
		}
		release()
		if d := b.await(1)[0]; d.Status != waybill.Succeeded || runs.Load() != 2 {
			t.Errorf("got %+v after %d runs", d, runs.Load())
		}
	})
}

// slowReads is a store with reads that time out, as those of a busy database do.
type slowReads struct {
	store.Store
	failed *atomic.Int64
}

func (s slowReads) Events(ctx context.Context, filter store.EventFilter) ([]*waybill.Event, error) {
	if !filter.NoPayload || len(filter.IDs) != 1 {
		return s.Store.Events(ctx, filter)
	}
	s.failed.Add(1)
	<-ctx.Done()
	return nil, ctx.Err()
}

// Asynq's own retry brings an old claim. The row is owed, so a slow database is no failure of the task.
func TestSlowDatabaseDoesNotFailARetry(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		var seen diary
		b.config.RetryDelayFunc = func(int, error, *hibiken.Task) time.Duration { return 900 * time.Millisecond } // Asynq rounds down
		b.config.ErrorHandler = hibiken.ErrorHandlerFunc(func(_ context.Context, _ *hibiken.Task, err error) { seen.add("%v", err) })
		b.mux.HandleFunc("sync", func(ctx context.Context, _ *hibiken.Task) error {
			if retried, _ := hibiken.GetRetryCount(ctx); retried == 0 {
				return errBusy
			}
			seen.add("done")
			return nil
		})
		var failed atomic.Int64
		b.outbox = b.outboxOn(slowReads{b.store, &failed}, b.config)
		b.enqueue(hibiken.NewTask("sync", nil))
		b.start()
		b.await(1)
		time.Sleep(6 * time.Second)
		if got := seen.inOrder(); failed.Load() != 1 || !slices.Equal(got, []string{"busy", "done"}) {
			t.Errorf("after %d failed reads, the program saw %q", failed.Load(), got)
		}
	})
}
