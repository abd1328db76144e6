package postgres

import (
	"context"
	"fmt"
	"sync"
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
	var free schemas
	storetest.Run(t, func(t *testing.T, reg *waybill.Registry) storetest.Harness {
		return newHarness(t, pool, reg, free.take(t, pool))
	})
}

// schemas are emptied and used again, because creating one takes longer than most tests.
type schemas struct {
	mu      sync.Mutex
	free    []string
	created int
}

func (s *schemas) take(t *testing.T, pool *pgxpool.Pool) (name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.free) > 0 {
		name, s.free = s.free[0], s.free[1:]
	} else {
		s.created++
		name = fmt.Sprintf("test_%d", s.created)
		migrate(t, pool, Options{Namespace: name})
	}
	t.Cleanup(func() {
		if t.Failed() { // it can have left a transaction open
			return
		}
		run(t, pool, fmt.Sprintf(emptySchemaSQL, name))
		s.mu.Lock()
		defer s.mu.Unlock()
		s.free = append(s.free, name)
	})
	return name
}

const emptySchemaSQL = `
DELETE FROM %[1]s.delivery; DELETE FROM %[1]s.event; DELETE FROM %[1]s.history;
DELETE FROM %[1]s.tally; DELETE FROM %[1]s.process; DELETE FROM %[1]s.pause`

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
