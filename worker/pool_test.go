package worker_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/worker"
)

// TestSmallestPoolIsEnough: New allows a pool with one connection more than slots. While
// every slot has a transaction open, takes and acks must get by with that one.
func TestSmallestPoolIsEnough(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const slots = 4
		config := services.PoolConfig(t, services.Postgres(t))
		config.MaxConns = slots + 1
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(pool.Close)
		if _, err := postgres.Migrate(t.Context(), pool); err != nil {
			t.Fatal(err)
		}

		var running atomic.Int64
		allRun := make(chan struct{})
		reg := waybill.NewRegistry("shop")
		waybill.Declare[parcelSent](reg, "parcel.sent")
		waybill.OnTx(reg, "stock", func(ctx context.Context, tx pgx.Tx, _ parcelSent) error {
			if running.Add(1) == slots {
				close(allRun)
			}
			select {
			case <-allRun:
			case <-ctx.Done():
				return ctx.Err()
			}
			_, err := tx.Exec(ctx, "SELECT 1")
			return err
		})
		st, err := postgres.Open(t.Context(), pool, reg)
		if err != nil {
			t.Fatal(err)
		}
		for range 3 * slots {
			if _, err := st.FireNow(t.Context(), parcelSent{}); err != nil {
				t.Fatal(err)
			}
		}
		rows, err := st.Claim(t.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{"stock"}, Limit: 100, Lease: time.Minute})
		if err != nil || len(rows) != 3*slots {
			t.Fatalf("claimed %d rows, %v", len(rows), err)
		}

		var succeeded atomic.Int64
		logger, log := logtest.New()
		b := &testBundle{T: t, log: log, config: worker.Config{Store: st, Slots: slots, Logger: logger, Hooks: worker.Hooks{
			Acked: func(_ *waybill.Delivery, ack store.Ack) {
				if ack.Status == waybill.Succeeded {
					succeeded.Add(1)
				}
			},
		}}}
		b.start()
		messages := make([]waybill.Message, len(rows))
		for i, row := range rows {
			messages[i] = row.Message
		}
		b.deliver(t.Context(), messages...)
		poll.Until(t, "all deliveries to succeed", func() bool { return succeeded.Load() == 3*slots })
		b.stop()
	})
}

type parcelSent struct{}

// TestOutcomeThatPostgresRefuses is recorded without the text at fault, and the outcomes
// alongside it are recorded as they are.
func TestOutcomeThatPostgresRefuses(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const rows = 10
		pool := services.Pool(t, services.Migrated(t))
		if _, err := pool.Exec(t.Context(), `ALTER TABLE waybill.history ADD CHECK (answer <> 'refused')`); err != nil {
			t.Fatal(err)
		}
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "a", Event: "*", Run: func(_ context.Context, d *waybill.Delivery) error {
			if d.ID%rows == 0 {
				d.Answer = "refused"
			}
			return nil
		}})
		st, err := postgres.Open(t.Context(), pool, reg)
		if err != nil {
			t.Fatal(err)
		}
		logger, log := logtest.New()
		b := &testBundle{T: t, log: log, config: worker.Config{Store: st, Logger: logger}}
		b.start()
		for range rows {
			if _, err := st.FireNow(t.Context(), waybill.Event{Name: "parcel.sent", Payload: []byte(`{}`)}); err != nil {
				t.Fatal(err)
			}
		}
		claimed, err := st.Claim(t.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{"a"}, Limit: rows, Lease: time.Minute})
		if err != nil || len(claimed) != rows {
			t.Fatalf("claimed %d rows, %v", len(claimed), err)
		}
		for _, row := range claimed {
			if err := b.Deliver(t.Context(), row.Message); err != nil {
				t.Error(err)
			}
		}
		var found []store.Delivery
		poll.Until(t, "all deliveries to succeed", func() bool {
			found, err = st.Deliveries(t.Context(), store.Filter{Status: waybill.Succeeded})
			return err == nil && len(found) == rows
		})
		b.stop()
		for _, d := range found {
			if refused := d.ID%rows == 0; strings.Contains(d.LastError, "the database refuses the outcome") != refused {
				t.Errorf("delivery %d has the error %q, want the refusal: %t", d.ID, d.LastError, refused)
			}
		}
	})
}
