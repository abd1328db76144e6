package asynq_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// The program's RedisConnOpt returns its one client, for the server and for the Outbox. Asynq's server
// panics if that client is closed before its Shutdown.
func TestProgramWithOneClientStops(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"Run", "the server"} {
		bubble.Run(t, first+" ends first", func(t *testing.T) {
			b := setupOutbox(t)
			shared := connection{connect(t, b.redisURL)}
			b.config.ShutdownTimeout = time.Minute
			var err error
			b.outbox, err = asynq.NewOutbox(b.store, shared, b.config, silent)
			b.must(err)
			begun, finish := make(chan struct{}), make(chan struct{})
			server := hibiken.NewServer(shared, b.config)
			b.must(server.Start(b.outbox.Handler(hibiken.HandlerFunc(func(ctx context.Context, _ *hibiken.Task) error {
				close(begun)
				<-finish
				return shared.client.Ping(ctx).Err()
			}))))
			stopRun := b.run(b.outbox)
			b.enqueue(hibiken.NewTask("a", nil))
			<-begun
			close(finish)
			if first == "Run" {
				stopRun()
				b.must(shared.client.Ping(t.Context()).Err())
			}
			server.Shutdown() // closes the client, as without Waybill
			stopRun()
			if d := b.await(1)[0]; d.Status != waybill.Succeeded || d.Attempts != 1 {
				t.Errorf("got %+v", d)
			}
		})
	}
}

// The server gives up a task in its Shutdown, and closes the client before the Outbox can ask Redis why.
func TestShutdownWithOneClientCostsNoAttempt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		client, slow := connect(t, b.redisURL), &slowPing{closed: make(chan struct{})}
		client.AddHook(slow)
		b.config.ShutdownTimeout = 100 * time.Millisecond
		var err error
		b.outbox, err = asynq.NewOutbox(b.store, connection{client}, b.config, silent)
		b.must(err)
		var runs diary
		server := hibiken.NewServer(connection{client}, b.config)
		b.must(server.Start(b.outbox.Handler(hibiken.HandlerFunc(func(ctx context.Context, _ *hibiken.Task) error {
			runs.add("begun")
			<-ctx.Done()
			runs.add("cancelled")
			return ctx.Err()
		}))))
		stop := b.run(b.outbox)
		b.enqueue(hibiken.NewTask("a", nil), hibiken.MaxRetry(0))
		poll.Until(t, "the task begins", func() bool { return len(runs.read()) == 1 })
		server.Shutdown()
		close(slow.closed)
		poll.Until(t, "the task is cancelled", func() bool { return len(runs.read()) == 2 })
		stop()
		rows, err := b.store.Deliveries(t.Context(), store.Filter{})
		b.must(err)
		if d := rows[0]; d.Status.Settled() || d.Attempts != 0 {
			t.Errorf("got %+v, want an owed task without an attempt", d)
		}
	})
}

// slowPing holds each PING until the client is closed.
type slowPing struct {
	rejecter
	closed chan struct{}
}

func (s *slowPing) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		if command.Name() == "ping" {
			<-s.closed
		}
		return next(ctx, command)
	}
}

var silent = asynq.OutboxOptions{Logger: slog.New(slog.DiscardHandler)}

func TestRefusedClientStaysOpen(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		client := connect(t, services.Redis(t)+"?read_timeout=-1")
		if _, err := asynq.NewFromRedisClient(client); err == nil || !strings.Contains(err.Error(), "has no timeout") {
			t.Errorf("got %v, want an error about the timeout", err)
		}
		if err := client.Ping(t.Context()).Err(); err != nil {
			t.Error(err)
		}
		for _, options := range []hibiken.RedisConnOpt{nil, connection{}, connection{(*redis.Client)(nil)}} {
			if _, err := asynq.New(options); err == nil {
				t.Errorf("%#v was accepted", options)
			}
		}
	})
}

// The test is not parallel, because it replaces layout.Verify.
func TestStartRefusesOtherLayout(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		verify := layout.Verify
		defer func() { layout.Verify = verify }()
		for _, want := range []error{nil, errors.New("another layout")} {
			layout.Verify = func() error { return want }
			_, errBackend := asynq.NewFromRedisClient(b.redis)
			_, errOutbox := asynq.NewOutboxFromRedisClient(b.store, b.redis, hibiken.Config{})
			_, errInspector := asynq.NewInspectorFromRedisClient(b.store, b.redis)
			for name, err := range map[string]error{"Backend": errBackend, "Outbox": errOutbox, "Inspector": errInspector} {
				if !errors.Is(err, want) {
					t.Errorf("%s: got %v, want %v", name, err, want)
				}
			}
		}
	})
}
