package asynq_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// Write makes a diary the destination of a logger.
func (d *diary) Write(line []byte) (int, error) {
	d.add("%s", line)
	return len(line), nil
}

func (d *diary) with(text string) []string {
	return slices.DeleteFunc(d.read(), func(line string) bool { return !strings.Contains(line, text) })
}

// startProcess runs an Outbox and a server on a store. A nil flow declares none.
func (b *outboxBundle) startProcess(st store.Store, f *waybill.Flow) (log *diary) {
	b.Helper()
	log = &diary{}
	options := asynq.OutboxOptions{Logger: slog.New(slog.NewTextHandler(log, nil))}
	if f != nil {
		options.Flows = &asynq.Flows{b.queue: *f}
	}
	var err error
	b.outbox, err = asynq.NewOutbox(st, connection{connect(b, b.redisURL)}, b.config, options)
	b.must(err)
	b.run(b.outbox)
	server := hibiken.NewServerFromRedisClient(connect(b, b.redisURL), b.config)
	b.must(server.Start(b.outbox.Handler(b.handler)))
	b.Cleanup(server.Shutdown)
	return log
}

func (b *outboxBundle) awaitSuccesses(st store.Store, want int) {
	b.Helper()
	poll.Until(b.T, fmt.Sprint(want, " tasks have succeeded"), func() bool {
		failed, err := st.Matching(b.Context(), store.CountRequest{Filter: store.Filter{Status: waybill.Failed}})
		if failed > 0 || err != nil {
			b.Fatalf("%d tasks are archived: %v", failed, err)
		}
		n, err := st.Matching(b.Context(), store.CountRequest{Filter: store.Filter{Status: waybill.Succeeded}})
		return err == nil && n == want
	})
}

func TestDeferPausesTheKeyInAllProcesses(t *testing.T) {
	t.Parallel()
	shared := &waybill.Flow{SharedRate: "shop", Limit: waybill.Limit{Rate: 100}}
	stores.Each(t, func(t *testing.T, db *stores.Database) { testDefer(t, db, shared) },
		stores.Options{Shared: true, Conns: 4, Timeout: time.Minute})
}

func taskWithKey(shop string) *hibiken.Task {
	return hibiken.NewTask("sync", []byte(shop), asynq.Key(shop))
}

func testDefer(t *testing.T, db *stores.Database, f *waybill.Flow) {
	const each, pause = 10, 20 * time.Second
	b := setupWithoutStore(t, services.Redis(t))
	b.config.Concurrency, b.config.TaskCheckInterval, b.config.DelayedTaskCheckInterval = 2, 500*time.Millisecond, time.Minute
	b.config.ErrorHandler = hibiken.ErrorHandlerFunc(func(_ context.Context, _ *hibiken.Task, err error) { t.Errorf("Asynq got %v", err) })
	var refused, calls atomic.Int64
	back := time.Now().Add(pause)
	b.handler = hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
		if string(task.Payload()) == "busy" && time.Now().Before(back) {
			refused.Add(1)
			return fmt.Errorf("429: %w", waybill.Defer(pause))
		}
		calls.Add(1)
		return nil
	})
	st := db.Open(waybill.NewRegistry("shop"))
	b.startProcess(st, f)
	b.startProcess(db.Open(waybill.NewRegistry("shop")), f)
	enqueue := func(shop string) {
		for range each {
			b.enqueue(taskWithKey(shop), hibiken.MaxRetry(0))
		}
	}
	enqueue("busy")
	enqueue("idle")
	b.awaitSuccesses(st, each)
	time.Sleep(2 * time.Second)
	enqueue("busy")
	enqueue("idle")
	b.awaitSuccesses(st, 2*each)
	if !time.Now().Before(back) {
		t.Error("the other tasks have waited for the pause")
	}
	inspector, err := asynq.NewInspector(st, connection{b.redis})
	b.must(err)
	info, err := inspector.GetQueueInfo(b.queue)
	b.must(err)
	if info.Pending+info.Retry != 2*each || info.Paused {
		t.Errorf("during the pause, the Inspector shows %+v", info)
	}
	b.awaitSuccesses(st, 4*each)
	if late := time.Since(back); refused.Load() > 4 || calls.Load() != 4*each || late > pause {
		t.Errorf("the shop refused %d calls and accepted %d, until %s after it was back", refused.Load(), calls.Load(), late)
	}
}

func TestDeferWithoutAKeyOnlyDelaysItsTask(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]*waybill.Flow{"no Flow": nil, "a Flow": {}} {
		bubble.Run(t, name, func(t *testing.T) {
			const others, wait = 50, 30 * time.Second
			b := setupOutbox(t)
			b.config.TaskCheckInterval, b.config.DelayedTaskCheckInterval = 500*time.Millisecond, time.Minute
			var deferred atomic.Bool
			b.handler = hibiken.HandlerFunc(func(context.Context, *hibiken.Task) error {
				if !deferred.Swap(true) {
					return waybill.Defer(wait)
				}
				return nil
			})
			b.startProcess(b.store, f)
			began := time.Now()
			b.enqueue(hibiken.NewTask("sync", nil), hibiken.MaxRetry(0))
			time.Sleep(3 * time.Second)
			for range others {
				b.enqueue(hibiken.NewTask("sync", nil))
			}
			b.awaitSuccesses(b.store, others)
			if took := time.Since(began); took >= wait {
				t.Errorf("the other tasks took %s", took)
			}
			b.awaitSuccesses(b.store, others+1)
			if took := time.Since(began); took < wait {
				t.Errorf("the deferred task ran again after %s", took)
			}
		})
	}
}

func TestExcusedErrorPausesNothingAndLogsNoWarning(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]*waybill.Flow{"no Flow": nil, "a Flow": {}} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setupOutbox(t)
			b.config.IsFailure = func(error) bool { return false }
			b.config.RetryDelayFunc = func(int, error, *hibiken.Task) time.Duration { return time.Hour }
			b.handler = hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
				if len(task.Payload()) > 0 {
					return errBusy
				}
				return nil
			})
			log := b.startProcess(b.store, f)
			began := time.Now()
			b.enqueue(hibiken.NewTask("sync", []byte("locked")))
			time.Sleep(2 * time.Second)
			b.enqueue(hibiken.NewTask("sync", nil))
			b.awaitSuccesses(b.store, 1)
			took, warnings := time.Since(began), append(log.with("level=WARN"), log.with("level=ERROR")...)
			if took > 5*time.Second || len(warnings) > 0 {
				t.Errorf("the next task took %s, and the log has %q", took, warnings)
			}
		})
	}
}

func TestOutcomesOfATask(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"an error":              {errBusy, "failed after 2 runs, 2 reported, 1 archived"},
		"RetryAfter":            {waybill.RetryAfter(time.Hour), "failed after 2 runs, 2 reported, 1 archived"},
		"Permanent":             {waybill.Permanent(errBusy), "failed after 1 runs, 1 reported, 1 archived"},
		"Permanent and excused": {waybill.Permanent(context.Canceled), "failed after 1 runs, 1 reported, 1 archived"},
		"SkipRetry and Defer":   {errors.Join(hibiken.SkipRetry, waybill.Defer(time.Hour)), "failed after 1 runs, 1 reported, 1 archived"},
		"RevokeTask":            {hibiken.RevokeTask, "cancelled after 1 runs, 1 reported, 0 archived"},
		"Cancel":                {waybill.Cancel(errBusy), "cancelled after 1 runs, 0 reported, 0 archived"},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setupOutbox(t)
			var runs atomic.Int64
			var reported diary
			b.config.IsFailure = func(err error) bool { return !errors.Is(err, context.Canceled) }
			b.config.ErrorHandler = hibiken.ErrorHandlerFunc(func(_ context.Context, _ *hibiken.Task, err error) { reported.add("%v", err) })
			b.handler = hibiken.HandlerFunc(func(context.Context, *hibiken.Task) error {
				runs.Add(1)
				return c.err
			})
			b.start()
			b.enqueue(hibiken.NewTask("sync", nil), hibiken.MaxRetry(1))
			time.Sleep(3 * time.Second)
			archived, err := hibiken.NewInspectorFromRedisClient(b.redis).ListArchivedTasks(b.queue)
			b.must(err)
			texts := reported.read()
			got := fmt.Sprintf("%s after %d runs, %d reported, %d archived", b.await(1)[0].Status, runs.Load(), len(texts), len(archived))
			if got != c.want || slices.ContainsFunc(texts, func(text string) bool { return text != c.err.Error() }) {
				t.Errorf("got %s, want %s; the errors were %s", got, c.want, strings.Join(texts, ", "))
			}
		})
	}
}
