//go:build system || soak

package cli

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// memoryQueue has an optional interface without errors, and is closed.
type memoryQueue struct {
	*local.Queue
	asked, closed atomic.Int64
}

func (q *memoryQueue) Room(queue string) (int, <-chan struct{}) {
	q.asked.Add(1)
	return q.Queue.Room(queue)
}

func (q *memoryQueue) Close() error {
	q.closed.Add(1)
	return nil
}

func TestOwnQueueDelivers(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{
		"alone":       {"--backend", "memory:"},
		"as fallback": {"--backend", "redis://" + closedPort(t), "--fallback-backend", "memory:"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var received atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received.Add(1) }))
			defer server.Close()
			b := setup(t, "receivers:\n- {key: a, event: '*', http: '"+server.URL+"'}\n")
			queue := &memoryQueue{Queue: local.New()}
			b.useQueues(Queues{"memory": func(context.Context, string, *slog.Logger) (backend.TaskBackend, error) { return queue, nil }})
			b.succeeds("fire", "order", "--payload", "{}")
			_, stop := b.start(append([]string{"run"}, flags...)...)
			poll.Until(t, "the event arrives", func() bool { return received.Load() > 0 })
			stops(t, "run", stop)
			if queue.closed.Load() != 1 || (name == "alone" && queue.asked.Load() == 0) {
				t.Errorf("%d calls of Close and %d of Room", queue.closed.Load(), queue.asked.Load())
			}
		})
	}
}
