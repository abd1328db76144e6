//go:build system || soak

package manual_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	riverqueue "github.com/riverqueue/river"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

type SyncWanted struct{ Email string }

func declareReceipts(reg *waybill.Registry, send func(context.Context, OrderPlaced) error) {
	waybill.Declare[SyncWanted](reg, "sync.wanted")
	waybill.On(reg, "mail.receipt", func(ctx context.Context, order OrderPlaced) error {
		if order.Email == "" {
			return waybill.Permanent(errors.New("no address")) // was JobCancel
		}
		if err := send(ctx, order); err != nil {
			return err
		}
		hour := waybill.DeliveryFrom(ctx).Event.OccurredAt.Truncate(time.Hour) // was ByPeriod
		next := waybill.Envelope{Event: SyncWanted{order.Email}, DedupeKey: fmt.Sprintf("sync-%s-%d", order.Email, hour.Unix())}
		if _, err := postgres.StoreFrom(ctx).FireNow(ctx, next); !errors.Is(err, waybill.ErrDuplicate) {
			return err
		}
		return nil
	}, waybill.Options{Lane: "mail", MaxAttempts: 5, Timeout: time.Minute})
}

func TestRiversTerms(t *testing.T) {
	t.Parallel()
	checkExample(t, "river_terms_system_test.go", "backends/river.md", "## River's terms in Waybill")
	ctx := t.Context()
	b := &consumerBundle{T: t, pool: services.Pool(t, services.Migrated(t))}
	b.useRiver()
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	declareReceipts(reg, func(ctx context.Context, order OrderPlaced) error {
		switch order.Email {
		case "cancel":
			return riverqueue.JobCancel(errors.New("no address"))
		case "snooze":
			return riverqueue.JobSnooze(time.Hour)
		case "client":
			riverqueue.ClientFromContext[pgx.Tx](ctx)
		}
		return nil
	})
	st, err := postgres.Open(ctx, b.pool, reg, postgres.Options{Timeout: time.Minute})
	b.must(err)
	b.start(func(ctx context.Context) error { return bridge.Run(ctx, st, b.queue, bridge.Options{Logger: silent}) })

	noon := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		email    string
		minute   time.Duration
		status   waybill.Status
		attempts int // at least
		cause    string
		syncs    int // so far
	}{
		{"ada", 0, waybill.Succeeded, 1, "", 1},
		{"ada", 59, waybill.Succeeded, 1, "", 1},
		{"ada", 60, waybill.Succeeded, 1, "", 2},
		{"bob", 60, waybill.Succeeded, 1, "", 3},
		{"", 0, waybill.Failed, 1, "no address", 3},
		{"cancel", 0, waybill.Cancelled, 1, "JobCancelError", 3},
		{"snooze", 0, waybill.Pending, 0, "JobSnoozeError", 3},
		{"client", 0, "", 1, "panic", 3},
	} {
		event, err := st.FireNow(ctx, waybill.Envelope{Event: OrderPlaced{Email: c.email}, OccurredAt: noon.Add(c.minute * time.Minute)})
		b.must(err)
		poll.Until(t, fmt.Sprintf("the outcome %+v", c), func() bool {
			rows, err := st.Deliveries(ctx, store.Filter{Events: []int64{event}})
			b.must(err)
			d := rows[0]
			return (c.status == "" || d.Status == c.status) && d.Attempts >= c.attempts && strings.Contains(d.LastError, c.cause)
		})
		syncs, err := st.Events(ctx, store.EventFilter{Name: "sync.wanted"})
		b.must(err)
		if len(syncs) != c.syncs {
			t.Errorf("%+v: %d syncs", c, len(syncs))
		}
	}
}
