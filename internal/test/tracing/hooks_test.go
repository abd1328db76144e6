package tracing_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"
	"go.opentelemetry.io/otel/baggage"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

// start calls run until stop is called.
func start(t *testing.T, ctx context.Context, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx); err != nil {
			t.Error(err)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// hook counts the calls of a pgx pool and of a Redis client, as a library for tracing sees them.
type hook struct{ all, inTrace atomic.Int64 }

func (h *hook) count(ctx context.Context) context.Context {
	h.all.Add(1)
	if trace.SpanContextFromContext(ctx).TraceID().String() == traceID || baggage.FromContext(ctx).Len() > 0 {
		h.inTrace.Add(1)
	}
	return ctx
}

func (h *hook) TraceAcquireStart(ctx context.Context, _ *pgxpool.Pool, _ pgxpool.TraceAcquireStartData) context.Context {
	return h.count(ctx)
}

func (h *hook) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return h.count(ctx)
}

func (*hook) TraceAcquireEnd(context.Context, *pgxpool.Pool, pgxpool.TraceAcquireEndData) {}
func (*hook) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)             {}
func (*hook) DialHook(next redis.DialHook) redis.DialHook                                 { return next }

func (h *hook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error { return next(h.count(ctx), cmd) }
}

func (h *hook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error { return next(h.count(ctx), cmds) }
}

// open returns a store on a pool with the hook.
func (h *hook) open(t *testing.T, reg *waybill.Registry) *postgres.Store {
	config := services.PoolConfig(t, services.Migrated(t)+"&pool_max_conns=20")
	config.ConnConfig.Tracer = h
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	st, err := postgres.Open(t.Context(), pool, reg)
	if err != nil {
		t.Fatal(err)
	}
	return st
}

// wantNoTrace lets the start pass, and then watches two minutes.
func (h *hook) wantNoTrace(t *testing.T) {
	time.Sleep(10 * time.Second)
	h.all.Store(0)
	h.inTrace.Store(0)
	time.Sleep(2 * time.Minute)
	if all, inTrace := h.all.Load(), h.inTrace.Load(); all == 0 || inTrace > 0 {
		t.Errorf("%d of %d calls have the trace or the baggage of the program's start", inTrace, all)
	}
}

func TestBridgeLeavesTheTraceOfItsStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		propagate(t, propagation.Baggage{})
		b, h := setup(t, true), new(hook)
		type tick struct{}
		var ticks atomic.Int64
		waybill.Declare[tick](b.reg, "tick")
		waybill.Every(b.reg, "tick", "* * * * *", func(time.Time) tick { return tick{} })
		waybill.On(b.reg, "count", func(ctx context.Context, _ tick) error {
			h.count(ctx)
			ticks.Add(1)
			return nil
		})
		st := h.open(t, b.reg)
		defer start(t, withMember(t, b.request, "tenant", "acme"), func(ctx context.Context) error {
			return bridge.Run(ctx, st, local.New())
		})()
		h.wantNoTrace(t)
		if ticks.Load() == 0 {
			t.Error("the schedule has not run")
		}
	})
}

func TestAsynqOutboxLeavesTheTraceOfItsStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, h := setup(t, true), new(hook)
		client := services.NewRedisClient(t, services.Redis(t))
		client.AddHook(h)
		runTask(t, b.request, h.open(t, b.reg), client, func() { h.wantNoTrace(t) })
	})
}
