package asynq_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

// A task can be deferred forever, so only the status tells anyone about it.
func TestStatusReportsThrottledTasks(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]*waybill.Flow{"no Flow": nil, "a Flow": {}} {
		bubble.Run(t, name, func(t *testing.T) {
			bubble.Slow(t)
			b := setupOutbox(t)
			b.config.TaskCheckInterval, b.config.DelayedTaskCheckInterval = 5*time.Second, time.Minute
			b.handler = hibiken.HandlerFunc(func(context.Context, *hibiken.Task) error { return waybill.Defer(4 * time.Minute) })
			b.startProcess(b.store, f)
			for range 20 {
				b.enqueue(hibiken.NewTask("sync", nil))
			}
			time.Sleep(time.Minute)
			if got := b.problems(); got != "" {
				t.Errorf("after a minute, the status reports %q", got)
			}
			time.Sleep(6 * time.Minute)
			if got := b.problems(); !strings.Contains(got, "throttled") || !strings.Contains(got, "--show-payload") {
				t.Errorf("the status reports %q", got)
			}
		})
	}
}

// One customer is over its quota for good. Its tasks are the oldest, and there are enough of them for all slots.
func TestTasksThatKeepDeferringLetTheOthersRun(t *testing.T) {
	t.Parallel()
	const pause = 5 * time.Second
	for name, c := range map[string]struct {
		flow          *waybill.Flow
		stuck, others int
		answer        time.Duration
	}{
		"slow refusals":                {&waybill.Flow{}, 4, 6, 2 * time.Second},
		"a Flow":                       {&waybill.Flow{}, 3, 30, 0},
		"a Flow with one task at once": {&waybill.Flow{PerKey: waybill.Limit{Concurrency: 1}}, 2, 10, 0},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setupOutbox(t)
			b.config.Concurrency, b.config.TaskCheckInterval, b.config.DelayedTaskCheckInterval = 2, 500*time.Millisecond, time.Minute
			var refused, succeeded atomic.Int64
			b.handler = hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
				if string(task.Payload()) == "stuck" {
					refused.Add(1)
					time.Sleep(c.answer)
					return waybill.Defer(pause)
				}
				succeeded.Add(1)
				time.Sleep(10 * time.Millisecond)
				return nil
			})
			b.startProcess(b.store, c.flow)
			for range c.stuck {
				b.enqueue(hibiken.NewTask("sync", []byte("stuck")), asynq.Key("shop"))
			}
			for range c.others {
				b.enqueue(hibiken.NewTask("sync", nil), asynq.Key("shop"))
			}
			allHadTheirTurn := func() bool { return succeeded.Load() == int64(c.others) && refused.Load() > int64(c.stuck) }
			for end := time.Now().Add(time.Minute); !allHadTheirTurn() && time.Now().Before(end); {
				time.Sleep(time.Second)
			}
			if !allHadTheirTurn() {
				t.Errorf("%d of %d other tasks have run, and the %d stuck ones ran %d times", succeeded.Load(), c.others, c.stuck, refused.Load())
			}
		})
	}
}

// Asynq's own server sleeps for about a second whenever its queue is empty.
func TestServerThatPollsReachesARate(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const rate, seconds = 20, 10
		b := setupOutbox(t)
		b.config.Concurrency, b.config.TaskCheckInterval, b.config.DelayedTaskCheckInterval = 50, time.Second, time.Minute
		b.handler = hibiken.HandlerFunc(func(context.Context, *hibiken.Task) error { return nil })
		b.startProcess(b.store, &waybill.Flow{Limit: waybill.Limit{Rate: rate}})
		began := time.Now()
		for range rate * seconds {
			b.enqueue(hibiken.NewTask("sync", nil))
		}
		b.awaitSuccesses(b.store, rate*seconds)
		took := time.Since(began)
		if took > 2*seconds*time.Second {
			t.Errorf("%d seconds' worth of tasks took %s", seconds, took)
		}
	})
}
