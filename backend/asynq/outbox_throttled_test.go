package asynq_test

import (
	"context"
	"strings"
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
			if got := b.problems(); !strings.Contains(got, "throttled") {
				t.Errorf("the status reports %q", got)
			}
		})
	}
}
