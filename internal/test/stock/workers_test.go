package stock

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// watched counts the calls that a worker only makes because of stock relays.
type watched struct {
	store.Store
	calls *atomic.Int64
}

func (w watched) Poll(ctx context.Context, lanes []string) (map[string]store.Lane, store.Work, error) {
	w.calls.Add(1)
	return w.Store.Poll(ctx, lanes)
}

func (w watched) Processes(ctx context.Context) ([]store.Process, error) {
	w.calls.Add(1)
	return w.Store.Processes(ctx)
}

func TestWorkersOnlyHelpWhileNoRelayHasTheCode(t *testing.T) {
	onSQLite(t, func(s *shop) {
		ledger, calls := s.on("ledger", inOrder), new(atomic.Int64)
		wantNoCalls := func() {
			s.Helper()
			time.Sleep(35 * time.Second)
			calls.Store(0)
			if time.Sleep(40 * time.Second); calls.Load() > 0 {
				s.Errorf("the worker has made %d calls beside a relay with the code", calls.Load())
			}
		}
		stop := s.relayWithCode(ledger)
		s.workerOn(watched{s.db.Open(s.program(ledger)), calls})
		s.stockRelay("mail")
		wantNoCalls()
		stop()
		s.fire(1)
		time.Sleep(35 * time.Second)
		s.wantRuns("ledger", "acme1")
		s.relayWithCode(ledger)
		wantNoCalls()
	})
}

// roundTrips counts the requests of a pool.
type roundTrips struct{ atomic.Int64 }

func (r *roundTrips) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	r.Add(1)
	return ctx
}

func (r *roundTrips) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	r.Add(1)
	return ctx
}

func (*roundTrips) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)     {}
func (*roundTrips) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*roundTrips) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}

func TestAFleetOfWorkersCostsLessThanOneOfRelays(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	size := soak.Size(6, 30)
	measure := func(isStock bool) (idle, busy int64) {
		bubble.Test(t, func(t *testing.T) {
			db, trips := stores.Postgres(t, stores.Options{Shared: true}), new(roundTrips)
			config := db.Pool.Config()
			config.ConnConfig.Tracer = trips
			db.Connect(config)
			s := newShop(t, db)
			parts := []part{s.on("ledger", inOrder), s.everyMinute}
			for range size {
				s.worker(parts...)
			}
			for i := 0; i < size && !isStock; i++ {
				s.relayWithCode(parts...)
			}
			if isStock {
				s.stockRelay("mail")
			}
			s.fire(0) // the relays learn of each other
			time.Sleep(15 * time.Second)
			trips.Store(0)
			time.Sleep(10 * time.Second)
			idle = trips.Swap(0)
			for n := range 100 {
				s.fire(n)
				time.Sleep(100 * time.Millisecond)
			}
			if busy = trips.Load(); len(s.ran("ledger")) != 101 {
				t.Errorf("%d of 101 events have run", len(s.ran("ledger")))
			}
		})
		return idle, busy
	}
	idleWithCode, busyWithCode := measure(false)
	idle, busy := measure(true)
	t.Logf("round trips in 10 s: %d instead of %d when idle, and %d instead of %d for 100 events", idle, idleWithCode, busy, busyWithCode)
	if idle > idleWithCode || busy > busyWithCode {
		t.Error("the workers cost more than relays with the code")
	}
}
