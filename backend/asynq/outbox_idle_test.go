package asynq_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

// idleProgram runs an Outbox on a database of its own.
type idleProgram struct {
	pool         *pgxpool.Pool
	transactions atomic.Int64
}

func startIdleProgram(t *testing.T, queues int) *idleProgram {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	p := &idleProgram{}
	config := services.PoolConfig(t, services.Migrated(t))
	config.MaxConns = 20
	config.AfterRelease = func(*pgx.Conn) bool { p.transactions.Add(1); return true }
	var err error
	p.pool, err = pgxpool.NewWithConfig(t.Context(), config)
	check(err)
	t.Cleanup(p.pool.Close)
	st, err := postgres.Open(t.Context(), p.pool, waybill.NewRegistry("shop"))
	check(err)
	redis := services.NewRedisClient(t, services.Redis(t))
	server := hibiken.Config{Queues: map[string]int{}}
	for i := range queues {
		server.Queues[fmt.Sprint("idle-", i)] = 1
	}
	outbox, err := asynq.NewOutbox(st, redis, server, asynq.OutboxOptions{Logger: slog.New(slog.DiscardHandler)})
	check(err)
	outbox.Handler(hibiken.NewServeMux())
	var running sync.WaitGroup
	running.Go(func() { _ = outbox.Run(t.Context()) })
	t.Cleanup(running.Wait)
	poll.Until(t, "all relays and the worker run", func() bool {
		processes, _ := st.Processes(t.Context())
		return len(processes) == queues+1 && p.sessions(t, listening) > 0
	})
	return p
}

// listening matches the last statement of a listener.
const listening = "LISTEN%due%|SHOW transaction_read_only"

func (p *idleProgram) sessions(t *testing.T, like string) (n int) {
	const query = `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND query SIMILAR TO $1`
	if err := p.pool.QueryRow(context.Background(), query, like).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

func TestIdleOutboxCostsTheSameForFiftyQueues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		fifty := startIdleProgram(t, 50)
		if n := fifty.sessions(t, listening); n != 1 {
			t.Errorf("%d connections listen, want 1", n)
		}
		one := startIdleProgram(t, 1)
		time.Sleep(time.Second)
		one.transactions.Store(0)
		fifty.transactions.Store(0)
		began := time.Now()
		poll.Until(t, "ten transactions for one queue", func() bool { return one.transactions.Load() >= 10 })
		few, many, connections := one.transactions.Load(), fifty.transactions.Load(), fifty.sessions(t, "%")
		t.Logf("in %s: %d transactions and %d connections for 1 queue, %d and %d for 50", time.Since(began), few, one.sessions(t, "%"), many, connections)
		if many > 2*few || connections > 12 {
			t.Error("50 queues cost more than twice as much as one")
		}
	})
}
