package asynq_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/budget"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

func TestBudgetOfTheOutbox(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		services.RequireRedis(t) // miniredis would allocate in this process
		meter, b := budget.New(t), setupWithoutStore(t, services.Redis(t))
		st, err := postgres.Open(t.Context(), meter.Pool, waybill.NewRegistry("shop"))
		b.must(err)
		b.config = hibiken.Config{Queues: b.config.Queues, Concurrency: 10, LogLevel: hibiken.FatalLevel}
		b.outbox = b.outboxOn(st, b.config)
		var ran atomic.Int64
		b.mux.HandleFunc("mail", func(context.Context, *hibiken.Task) error { ran.Add(1); return nil })
		server := b.outbox.NewServer(connection{connect(t, b.redisURL)}, b.config)
		b.run(b.outbox)
		b.must(server.Start(b.outbox.Handler(b.mux)))
		defer server.Shutdown()

		task := hibiken.NewTask("mail", []byte(`"`+strings.Repeat("n", 200)+`"`), hibiken.Queue(b.queue))
		enqueue := func(tx pgx.Tx) error {
			_, err := b.outbox.Enqueue(t.Context(), tx, task)
			return err
		}
		meter.Check(budget.Cost{Statements: 5.32, RoundTrips: 4.02, Allocations: 645}, enqueue, func() int { return int(ran.Load()) })
	})
}
