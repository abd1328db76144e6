package postgres

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/storetest"
	"github.com/waybill-go/waybill/store"
)

// TestStore runs the conformance suite in simulated time.
func TestStore(t *testing.T) {
	t.Parallel()
	bubble.Suite(t)
	storetest.Run(t, func(t *testing.T, reg *waybill.Registry) storetest.Harness {
		return newHarness(t, newPool(t, services.MigratedIn(t, "shop"), 20), reg, "shop")
	})
}

func newHarness(t *testing.T, pool *pgxpool.Pool, reg *waybill.Registry, namespace string) storetest.Harness {
	t.Helper()
	options := Options{Namespace: namespace, Timeout: 30 * time.Second} // the machine may be busy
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
			migrate(t, pool, Options{Namespace: other})
			return newHarness(t, pool, reg, other)
		},
	}
}

func scanRow(r scan.Row, d *storetest.Row) error {
	return r.Scan(&d.ID, &d.EventID, &d.Receiver, &d.Target, &d.Status, &d.Attempts, &d.Starts, &d.MaxAttempts,
		scan.Time(&d.AvailableAt), scan.Time(&d.DueAt), scan.Time(&d.DeferredAt), &d.ClaimedBy, scan.Time(&d.ClaimedAt),
		scan.Time(&d.LeaseExpiresAt), scan.Time(&d.EnqueuedAt), scan.Time(&d.TakenAt), &d.LastError, &d.UniqueKeys[0], &d.UniqueKeys[1])
}

// TestStore gives the server a simulated clock. Here, leases expire by the server's own.
func TestLeasesOnTheServersClock(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	b := setup(t, 2, Options{Timeout: time.Hour})
	now := func() (now time.Time) {
		if err := b.pool.QueryRow(t.Context(), "SELECT pg_catalog.clock_timestamp()").Scan(&now); err != nil {
			t.Fatal(err)
		}
		return now
	}
	// The lease must begin during the step, however long that takes.
	wantLease := func(name string, lease time.Duration, step func()) {
		t.Helper()
		before := now()
		step()
		const leasedSQL = "SELECT count(*) FROM waybill.delivery WHERE lease_expires_at BETWEEN $1 AND $2"
		if count(t, b.pool, leasedSQL, before.Add(lease), now().Add(lease)) != 1 {
			t.Fatalf("the %s has not set a lease of %s", name, lease)
		}
	}
	extend := func(d *waybill.Delivery, lease time.Duration) {
		if held, err := b.store.Extend(t.Context(), d.Claim(), lease); err != nil || !held {
			t.Fatalf("Extend = %t, %v", held, err)
		}
	}
	claim := func(lease time.Duration, expired bool) []store.Claimed {
		request := store.ClaimRequest{Relay: "relay", Receivers: []string{"mail"}, Limit: 1, Lease: lease, Expired: expired}
		rows, err := b.store.Claim(t.Context(), request)
		if err != nil {
			t.Fatal(err)
		}
		return rows
	}

	b.fire(1)
	var rows []store.Claimed
	wantLease("claim", 20*time.Millisecond, func() { rows = claim(20*time.Millisecond, false) })
	first := rows[0].Message
	b.until("the lease expires", func() bool {
		rows = claim(time.Hour, true)
		return len(rows) == 1
	})
	if held := rows[0].ClaimedAt.Sub(first.ClaimedAt); held < 20*time.Millisecond {
		t.Errorf("the row was claimed again after %s, before the end of its lease", held)
	}
	var d *waybill.Delivery
	wantLease("take", time.Minute, func() { d = b.take(rows[0].Message)[0] })
	wantLease("extension", 24*time.Hour, func() { extend(d, 24*time.Hour) })
	if rows := claim(time.Hour, true); len(rows) != 0 {
		t.Errorf("a row was claimed during its lease: %+v", rows)
	}
}
