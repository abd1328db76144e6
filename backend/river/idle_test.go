package river_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// cost counts what the consumers of one Backend use.
type cost struct{ connections, statements atomic.Int64 }

func (c *cost) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	c.statements.Add(1)
	return ctx
}

func (*cost) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func (c *cost) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	c.statements.Add(1)
	return ctx
}

func (*cost) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*cost) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}

// idleLanes returns when each lane has run a job, and the consumers are idle.
func idleLanes(t *testing.T, lanes int) *cost {
	t.Helper()
	b, c := setup(t), new(cost)
	config := b.pool.Config()
	config.ConnConfig.Tracer = c
	config.AfterConnect = func(context.Context, *pgx.Conn) error {
		c.connections.Add(1)
		return nil
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	measured := open(t, pool)
	for i := range lanes {
		name := fmt.Sprint("lane-", i)
		backendtest.Consume(t, measured, name, 2, count(new(atomic.Int64)))
		if err := b.Enqueue(t.Context(), name, messages(i+1, 1)); err != nil {
			t.Fatal(err)
		}
	}
	poll.Until(t, "all jobs are completed in registered queues", func() bool {
		return b.jobs(t, "state = 'completed' AND queue IN (SELECT name FROM river_queue)") == lanes
	})
	poll.Until(t, "one connection listens", func() bool {
		var listeners int
		err := b.pool.QueryRow(t.Context(),
			"SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'LISTEN%'").Scan(&listeners)
		return err == nil && listeners == 1
	})
	return c
}

func TestIdleCostOfManyLanes(t *testing.T) {
	t.Parallel()
	many, one := idleLanes(t, 50), idleLanes(t, 1)
	many.statements.Store(0)
	one.statements.Store(0)
	began := time.Now()
	poll.Until(t, "one lane has sent more statements than a cleanup has", func() bool { return one.statements.Load() >= 8 })
	t.Logf("in %s, 1 and 50 lanes: %d and %d statements, %d and %d connections", time.Since(began),
		one.statements.Load(), many.statements.Load(), one.connections.Load(), many.connections.Load())
	if many.statements.Load() > 2*one.statements.Load() || many.connections.Load() > 2*one.connections.Load() {
		t.Error("50 lanes cost more than twice as much as one")
	}
}

// The jobs have no notifications, so only the shared poll finds them.
func TestLanesStopSeparately(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var calls atomic.Int64
	works := func(name string) {
		t.Helper()
		b.exec(t, `INSERT INTO river_job (kind, args, max_attempts, queue, scheduled_at)
			VALUES ('waybill.delivery', '{}', 1, '`+name+`', now() + interval '200 ms')`)
		poll.Until(t, "the job of "+name+" is completed", func() bool { return b.jobs(t, "state <> 'completed'") == 0 })
	}
	stop := backendtest.Consume(t, b, "first", 1, count(&calls))
	works("first")
	stopSecond := backendtest.Consume(t, b, "second", 1, count(&calls))
	works("second")
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	works("second")
	if err := stopSecond(); err != nil {
		t.Fatal(err)
	}
	backendtest.Consume(t, b, "first", 1, count(&calls))
	works("first")
}
