package ops_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
)

// pausedQueue is a queue that its own tools have paused.
type pausedQueue struct {
	down    error
	resumed atomic.Bool
}

func (q *pausedQueue) Enqueue(context.Context, string, []waybill.Message) error { return q.down }

func (q *pausedQueue) Consume(ctx context.Context, _ string, _ int, _ backend.Handler) error {
	<-ctx.Done()
	return nil
}

func (q *pausedQueue) Depth(context.Context, string) (backend.Depth, error) {
	return backend.Depth{}, q.down
}

func (q *pausedQueue) PausedBy() string { return "River" }

func (q *pausedQueue) PausedSince(context.Context, string) (time.Time, error) {
	if q.resumed.Load() {
		return time.Time{}, q.down
	}
	return time.Unix(1000, 0), q.down
}

func (q *pausedQueue) Unpause(context.Context, string) error {
	q.resumed.Store(true)
	return q.down
}

func TestWrappedQueueKeepsItsPause(t *testing.T) {
	t.Parallel()
	type queue = backend.TaskBackend
	type traced struct{ backend.TaskBackend }
	logger := slog.New(slog.DiscardHandler)
	failover := func(first, second queue) queue {
		return backend.Failover(first, second, backend.FailoverOptions{Logger: logger})
	}
	for name, wrap := range map[string]func(queue) queue{
		"wrapper":  func(q queue) queue { return traced{q} },
		"first":    func(q queue) queue { return &traced{failover(traced{q}, &pausedQueue{})} },
		"fallback": func(q queue) queue { return failover(&pausedQueue{down: errors.New("refused")}, q) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				reg := waybill.NewRegistry("shop")
				reg.Add(waybill.Receiver{Key: "a", Event: "e", Run: func(context.Context, *waybill.Delivery) error { return nil }})
				st, paused := sqlitetest.Memory(t, reg), &pausedQueue{}
				fireSome(t, st, 1)
				var running sync.WaitGroup
				t.Cleanup(running.Wait)
				running.Go(func() {
					if err := bridge.Run(t.Context(), st, wrap(paused), bridge.Options{Logger: logger}); err != nil {
						t.Error(err)
					}
				})
				time.Sleep(5 * time.Second)
				report, err := ops.Status(t.Context(), st, nil)
				if err != nil {
					t.Fatal(err)
				}
				if len(report.Pauses) != 1 || report.Pauses[0].By != "River" {
					t.Fatalf("the pauses are %+v, want one by River", report.Pauses)
				}
				_, err = ops.Resume(t.Context(), st, waybill.DefaultLane, "", ops.Action{By: "ann"})
				time.Sleep(2 * time.Second)
				if err != nil || !paused.resumed.Load() {
					t.Errorf("the queue is still paused: %v", err)
				}
			})
		})
	}
}
