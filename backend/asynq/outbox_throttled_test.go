package asynq_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

// A task can be deferred forever, so only the status tells anyone about it.
func TestStatusReportsAThrottledTaskType(t *testing.T) {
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
			if got := b.problems(); !strings.Contains(got, "throttled") || !strings.Contains(got, "set a Key or return Snooze") {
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
		"no Flow":                      {nil, 3, 30, 0},
		"no Flow, and slow refusals":   {nil, 4, 6, 2 * time.Second},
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
				b.enqueue(hibiken.NewTask("sync", []byte("stuck")))
			}
			for range c.others {
				b.enqueue(hibiken.NewTask("sync", nil))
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

func TestDeferResendsNoTaskOfAnotherTypeAndLogsNoRefusal(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const others = 8
		b := setupOutbox(t)
		b.config.Concurrency, b.config.TaskCheckInterval, b.config.DelayedTaskCheckInterval = 2, 500*time.Millisecond, time.Minute
		began := time.Now()
		b.handler = hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
			if task.Type() == "sync" {
				time.Sleep(time.Second)
				return waybill.Defer(time.Hour)
			}
			if sent := waybill.DeliveryFrom(ctx).EnqueuedAt.Sub(began); sent >= time.Second {
				t.Errorf("a task was sent again after %s", sent)
			}
			time.Sleep(2 * time.Second)
			return nil
		})
		log := b.startProcess(b.store, nil)
		for range others {
			b.enqueue(hibiken.NewTask("sync", nil))
			b.enqueue(hibiken.NewTask("mail", nil))
		}
		b.awaitSuccesses(b.store, others)
		if lines := log.with("message refused"); len(lines) > 0 {
			t.Errorf("the log has %q", lines)
		}
	})
}
