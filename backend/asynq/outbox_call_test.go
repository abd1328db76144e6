package asynq_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

func TestServerDecidesHowManyTasksRun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		b.outbox, b.config.Concurrency = b.outboxOn(b.store, hibiken.Config{Queues: b.config.Queues, Concurrency: 2}), 50
		var running atomic.Int64
		b.mux.HandleFunc("a", func(context.Context, *hibiken.Task) error {
			running.Add(1)
			<-t.Context().Done()
			return nil
		})
		for range 50 {
			b.enqueue(hibiken.NewTask("a", nil))
		}
		b.start()
		poll.Until(t, "50 tasks run at once", func() bool { return running.Load() == 50 })
	})
}

func TestTimeoutFreesTheSlot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		b.config.Concurrency = 2
		b.mux.HandleFunc("blocks", func(context.Context, *hibiken.Task) error {
			<-t.Context().Done()
			return nil
		})
		b.start()
		for range 3 {
			b.enqueue(hibiken.NewTask("blocks", nil), hibiken.Timeout(time.Second), hibiken.MaxRetry(0))
		}
		for _, d := range b.await(3) {
			if d.Status != waybill.Failed || d.LastError != "context deadline exceeded" {
				t.Errorf("got %+v", d)
			}
		}
	})
}

func TestLeaseBringsBackTasksOfKilledServer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		open := func(lease time.Duration) (err error) {
			b.outbox, err = asynq.NewOutbox(b.store, connection{b.redis}, b.config, asynq.OutboxOptions{Lease: lease, Logger: slog.New(slog.DiscardHandler)})
			return err
		}
		if open(30) == nil {
			t.Error("a lease of 30 ns is accepted")
		}
		b.must(open(time.Second))
		b.enqueue(hibiken.NewTask("a", nil))
		b.mux.HandleFunc("a", func(context.Context, *hibiken.Task) error { return nil })
		var killed atomic.Bool
		handler := b.outbox.Handler(b.mux)
		b.serve(hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
			if killed.Swap(true) {
				return handler.ProcessTask(ctx, task)
			}
			rows, err := b.store.Lookup(ctx, []int64{1})
			if err == nil {
				_, err = b.store.Take(ctx, waybill.TakeRequest{Worker: "killed", Messages: []waybill.Message{rows[0].Message}})
			}
			<-t.Context().Done() // the task stays active in Redis
			return err
		}), b)
		if d := b.await(1)[0]; d.Status != waybill.Succeeded {
			t.Errorf("got %+v", d)
		}
		if open(time.Minute) == nil {
			t.Error("a second lease for the queue is accepted")
		}
	})
}

// Only an operator runs a failed task again.
func TestLateMessageOfFailedTaskDoesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		b.open()
		b.enqueue(hibiken.NewTask("a", nil), hibiken.TaskID("7"), hibiken.Retention(time.Hour))
		var runs, arrivals atomic.Int64
		handler := b.outbox.Handler(hibiken.HandlerFunc(func(context.Context, *hibiken.Task) error {
			runs.Add(1)
			return hibiken.SkipRetry
		}))
		b.serve(hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
			err := errors.Join(handler.ProcessTask(ctx, task), handler.ProcessTask(ctx, task))
			if arrivals.Add(1) == 1 {
				return hibiken.ErrLeaseExpired // as after a crash
			}
			return err
		}), b)
		poll.Until(t, "Asynq's retry is gone, and is not shown as completed", func() bool {
			return arrivals.Load() >= 2 && b.redis.Exists(t.Context(), "asynq:{"+b.queue+"}:t:7").Val() == 0
		})
		if d := b.await(1)[0]; d.Status != waybill.Failed || runs.Load() != 1 {
			t.Errorf("got %d runs and %+v", runs.Load(), d)
		}
	})
}

// lockedProcesses is a store with a lock on its table of processes.
type lockedProcesses struct {
	store.Store
	unlocked <-chan struct{}
}

func (l lockedProcesses) Processes(ctx context.Context) ([]store.Process, error) {
	<-l.unlocked
	return l.Store.Processes(ctx)
}

func TestLockedProcessTableDelaysNoTask(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		b.outbox = b.outboxOn(lockedProcesses{b.store, t.Context().Done()}, b.config)
		b.mux.HandleFunc("a", func(context.Context, *hibiken.Task) error { return nil })
		b.start()
		for i := range 3 {
			b.enqueue(hibiken.NewTask("a", nil))
			if d := b.await(i + 1)[0]; d.Status != waybill.Succeeded {
				t.Errorf("got %+v", d)
			}
		}
	})
}

// frozenOnce is the store of a server that freezes after its first take.
type frozenOnce struct {
	store.Store
	done atomic.Bool
}

func (s *frozenOnce) Take(ctx context.Context, request waybill.TakeRequest) ([]*waybill.Delivery, error) {
	if !s.done.Swap(true) {
		defer time.Sleep(4600 * time.Millisecond)
	}
	return s.Store.Take(ctx, request)
}

func TestNoTaskStartsAfterItsLease(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		var seen diary
		b.config.ErrorHandler = hibiken.ErrorHandlerFunc(func(_ context.Context, _ *hibiken.Task, err error) { seen.add("%v", err) })
		b.mux.HandleFunc("sync", func(context.Context, *hibiken.Task) error {
			seen.add("ran")
			return nil
		})
		var err error
		options := asynq.OutboxOptions{Lease: 5 * time.Second, Logger: slog.New(slog.DiscardHandler)}
		b.outbox, err = asynq.NewOutbox(&frozenOnce{Store: b.store}, connection{b.redis}, b.config, options)
		b.must(err)
		b.enqueue(hibiken.NewTask("sync", nil), hibiken.MaxRetry(0))
		b.start()
		time.Sleep(9 * time.Second)
		early := seen.inOrder()
		if d := b.await(1)[0]; len(early) > 0 || d.Attempts != 1 || !slices.Equal(seen.inOrder(), []string{"ran"}) {
			t.Errorf("the program saw %q after the freeze and %q in all, in %d attempts", early, seen.inOrder(), d.Attempts)
		}
	})
}

func TestHandlerWaitsWithoutAnAttempt(t *testing.T) {
	t.Parallel()
	for name, err := range map[string]error{"Snooze": waybill.Snooze(15 * time.Second), "Unavailable": waybill.Unavailable(errors.New("down"))} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setupOutbox(t)
			b.config.ErrorHandler = hibiken.ErrorHandlerFunc(func(_ context.Context, _ *hibiken.Task, err error) { t.Errorf("Asynq got %v", err) })
			back := time.Now().Add(10 * time.Second)
			b.mux.HandleFunc("a", func(context.Context, *hibiken.Task) error {
				if time.Now().Before(back) {
					return err
				}
				return nil
			})
			b.start()
			for i := range 20 {
				b.enqueue(hibiken.NewTask("a", nil), hibiken.MaxRetry(i%2), hibiken.Retention(time.Duration(i%3)*time.Hour))
			}
			for _, d := range b.await(20) {
				if d.Status != waybill.Succeeded || d.Attempts != 1 || d.SettledAt.Sub(back) > 10*time.Second {
					t.Errorf("got %+v", d)
				}
			}
		})
	}
}
