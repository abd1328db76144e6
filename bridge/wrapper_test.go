package bridge_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
)

const stagingPrefix = "staging-"

// staging renames its queues, because it shares a server with production.
type staging struct{ backend.TaskBackend }

func (s staging) Enqueue(ctx context.Context, queue string, messages []waybill.Message) error {
	return s.TaskBackend.Enqueue(ctx, stagingPrefix+queue, messages)
}

func (s staging) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	return s.TaskBackend.Consume(ctx, stagingPrefix+queue, slots, handle)
}

// sharedServer refuses checks of production's queues, which are paused.
type sharedServer struct {
	messages chan waybill.Message
	refused  atomic.Int64
}

func (s *sharedServer) Enqueue(_ context.Context, _ string, messages []waybill.Message) error {
	for _, message := range messages {
		s.messages <- message
	}
	return nil
}

func (s *sharedServer) Consume(ctx context.Context, _ string, _ int, handle backend.Handler) error {
	for {
		select {
		case message := <-s.messages:
			_ = handle(ctx, message)
		case <-ctx.Done():
			return nil
		}
	}
}

func (s *sharedServer) Check(_ context.Context, queue string) error {
	if strings.HasPrefix(queue, stagingPrefix) {
		return nil
	}
	s.refused.Add(1)
	return errors.New("no permission")
}

func (s *sharedServer) Depth(ctx context.Context, queue string) (backend.Depth, error) {
	return backend.Depth{}, s.Check(ctx, queue)
}

func (*sharedServer) PausedSince(context.Context, string) (time.Time, error) {
	return time.Unix(1000, 0), nil
}

func (*sharedServer) Unpause(context.Context, string) error { return nil }

func TestWrapperThatRenamesQueuesIsNotJudgedByTheOriginalNames(t *testing.T) {
	t.Parallel()
	type queue = backend.TaskBackend
	logger := slog.New(slog.DiscardHandler)
	failover := func(first queue) queue {
		return backend.Failover(first, local.New(), backend.FailoverOptions{Logger: logger})
	}
	for name, wrap := range map[string]func(queue) queue{
		"alone":           func(q queue) queue { return staging{q} },
		"inside Failover": func(q queue) queue { return failover(staging{q}) },
		"around Failover": func(q queue) queue { return staging{failover(q)} },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			ctx, reg := t.Context(), waybill.NewRegistry("shop")
			reg.Add(waybill.Receiver{Key: "a", Event: "e", Run: func(context.Context, *waybill.Delivery) error {
				time.Sleep(5 * time.Second)
				return nil
			}})
			st, server := sqlitetest.Memory(t, reg), &sharedServer{messages: make(chan waybill.Message, 100)}
			wrapped := wrap(server)
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			running.Go(func() { _ = bridge.Run(ctx, st, wrapped, bridge.Options{Logger: logger, Slots: 1}) })
			for range 2 {
				time.Sleep(time.Second)
				if _, err := st.FireAll(ctx, waybill.Event{Name: "e", Payload: []byte("{}")}); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(3 * time.Second)
			report, err := ops.Status(ctx, st, wrapped)
			if err != nil {
				t.Fatal(err)
			}
			if len(report.Pauses) > 0 {
				t.Errorf("the status shows production's pause: %+v", report.Pauses[0])
			}
			if err := bridge.Check(ctx, st, wrapped); err != nil || server.refused.Load() > 0 {
				t.Errorf("the server has refused %d requests, and Check returns %v", server.refused.Load(), err)
			}
		})
	}
}
