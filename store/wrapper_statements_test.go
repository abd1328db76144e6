package store_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// traffic is a tracer of pgx.
type traffic struct {
	sync.Mutex
	statements map[string]int
	roundTrips int
}

func (c *traffic) add(ctx context.Context, statements ...*pgx.QueuedQuery) context.Context {
	c.Lock()
	defer c.Unlock()
	c.roundTrips++
	for _, statement := range statements {
		c.statements[statement.SQL]++
	}
	return ctx
}

func (c *traffic) TraceQueryStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	return c.add(ctx, &pgx.QueuedQuery{SQL: data.SQL})
}

func (c *traffic) TraceBatchStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	return c.add(ctx, data.Batch.QueuedQueries...)
}

func (*traffic) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)     {}
func (*traffic) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*traffic) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}

// trafficOf runs a program with five lanes for two minutes, in which it fires ten events.
func trafficOf(t *testing.T, wrap func(store.Store) store.Store) *traffic {
	sent := &traffic{statements: map[string]int{}}
	bubble.Test(t, func(t *testing.T) {
		config := services.PoolConfig(t, services.Migrated(t))
		config.ConnConfig.Tracer, config.MaxConns = sent, 4
		pool, err := pgxpool.NewWithConfig(context.Background(), config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(pool.Close)
		reg := waybill.NewRegistry("shop")
		waybill.Declare[tick](reg, "tick")
		for i := range 5 {
			lane := fmt.Sprint("lane", i)
			waybill.On(reg, lane, func(context.Context, tick) error { return nil }, waybill.Options{Lane: lane})
		}
		opened, err := postgres.Open(t.Context(), pool, reg)
		if err != nil {
			t.Fatal(err)
		}
		st := wrap(opened)
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() {
			if err := bridge.Run(t.Context(), st, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)}); err != nil {
				t.Error(err)
			}
		})
		for range 10 {
			time.Sleep(12 * time.Second)
			if _, err := st.FireAll(t.Context(), tick{}); err != nil {
				t.Fatal(err)
			}
		}
	})
	return sent
}

func TestEmptyWrapperCausesTheStatementsOfItsStore(t *testing.T) {
	t.Parallel()
	bare := trafficOf(t, func(st store.Store) store.Store { return st })
	wrapped := trafficOf(t, func(st store.Store) store.Store { return struct{ store.Store }{st} })
	for _, pair := range [][2]*traffic{{bare, wrapped}, {wrapped, bare}} {
		for text, times := range pair[0].statements {
			if times > 5 && pair[1].statements[text] == 0 { // rarer ones can be housekeeping, which starts at a random time
				t.Errorf("the bare store sends this %d times, and the wrapper %d:\n%s", bare.statements[text], wrapped.statements[text], text)
			}
		}
	}
	t.Logf("%d round trips, and %d with the wrapper", bare.roundTrips, wrapped.roundTrips)
	if wrapped.roundTrips > bare.roundTrips*5/4 { // polls have a jitter
		t.Error("the wrapper causes more round trips")
	}
}
