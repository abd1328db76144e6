//go:build system || soak

package queues_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func (l *load) await(key string, running, done int) {
	l.Helper()
	poll.Until(l, fmt.Sprintf("%s has %d running and %d ended runs", key, running, done), func() bool {
		r, d := l.counts(key)
		return r == running && d == done
	})
}

// countingQueue is a program's wrapper.
type countingQueue struct {
	backend.TaskBackend
	fetched atomic.Int64
}

func (q *countingQueue) Unwrap() backend.TaskBackend { return q.TaskBackend }

func (q *countingQueue) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	return q.TaskBackend.Consume(ctx, queue, slots, func(ctx context.Context, message waybill.Message) error {
		q.fetched.Add(1)
		return handle(ctx, message)
	})
}

func TestHangingReceiverStopsNoOtherOnAnyQueue(t *testing.T) {
	t.Parallel()
	for name, url := range map[string]func(testing.TB) string{
		"local":    func(testing.TB) string { return "local:" },
		"Asynq":    services.Redis,
		"RabbitMQ": services.RabbitMQ,
		"River":    func(t testing.TB) string { return "river+" + services.Postgres(t) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			options := wire.QueueOptions{URL: url(t)}
			if _, err := wire.MigrateQueue(t.Context(), options); err != nil {
				t.Fatal(err)
			}
			queue, closeQueue, err := wire.OpenQueue(t.Context(), options)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(closeQueue)
			wrapped := &countingQueue{TaskBackend: queue}
			l := startLoad(t, wrapped, 10, "export.hangs", "export.works", "mail.a")
			l.fire("export.hangs", 30, time.Hour)
			l.await("export.hangs", 8, 0)
			if n := wrapped.fetched.Load(); n != 8 {
				t.Errorf("the worker has fetched %d messages, although it can only start 8", n)
			}
			for _, key := range []string{"mail.a", "export.works"} {
				l.fire(key, 5, 0)
				l.await(key, 0, 5)
			}
			l.want("export.hangs", 8, 0)
		})
	}
}
