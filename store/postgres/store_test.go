package postgres

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/internal/scan"
	"github.com/waybill-go/waybill/store/storetest"
)

// TestStore runs the conformance suite, each test in a schema of its own.
func TestStore(t *testing.T) {
	t.Parallel()
	pool := newPool(t, services.Postgres(t), 20)
	var schemas atomic.Int64
	storetest.Run(t, func(t *testing.T, reg *waybill.Registry) storetest.Harness {
		return newHarness(t, pool, reg, fmt.Sprintf("test_%d", schemas.Add(1)))
	})
}

func newHarness(t *testing.T, pool *pgxpool.Pool, reg *waybill.Registry, namespace string) storetest.Harness {
	t.Helper()
	options := Options{Namespace: namespace, Timeout: 30 * time.Second} // the machine may be busy
	migrate(t, pool, options)
	s, err := newStore(pool, reg, options)
	if err != nil {
		t.Fatal(err)
	}
	s.operations.notices.burst = 0 // no limit
	return storetest.Harness{
		Store: s, SetClock: s.SetClockOffset, RowLocks: true,
		Rows: func(ctx context.Context) (rows []storetest.Row, err error) {
			err = s.operations.send(ctx, query(&rows, scanRow, `
SELECT id, event_id, receiver, target, status, attempts, starts, max_attempts, available_at, due_at, deferred_at,
       claimed_by, claimed_at, lease_expires_at, enqueued_at, taken_at, last_error,
       COALESCE(unique_key_1, ''), COALESCE(unique_key_2, '')
  FROM waybill.delivery ORDER BY id`))
			return rows, err
		},
		Second: func(t *testing.T, reg *waybill.Registry, other string) storetest.Harness {
			if other == "" {
				other = namespace
			}
			return newHarness(t, pool, reg, other)
		},
	}
}

func scanRow(r scan.Row, d *storetest.Row) error {
	return r.Scan(&d.ID, &d.EventID, &d.Receiver, &d.Target, &d.Status, &d.Attempts, &d.Starts, &d.MaxAttempts,
		scan.Time(&d.AvailableAt), scan.Time(&d.DueAt), scan.Time(&d.DeferredAt), &d.ClaimedBy, scan.Time(&d.ClaimedAt),
		scan.Time(&d.LeaseExpiresAt), scan.Time(&d.EnqueuedAt), scan.Time(&d.TakenAt), &d.LastError, &d.UniqueKeys[0], &d.UniqueKeys[1])
}
