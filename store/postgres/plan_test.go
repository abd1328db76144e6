package postgres

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
)

// Plans depend on what the statistics say, and on the size of the table when a connection
// made them. These tests explain every step in states where both were wrong once.

// planBatch is the number of rows in each step.
const planBatch = 100

// planLane are the receivers of a lane. Half of the rows are the first's.
var planLane = func() (receivers []string) {
	for i := range 20 {
		receivers = append(receivers, fmt.Sprintf("mail.%02d", i))
	}
	return receivers
}()

func newPlanStore(t testing.TB, pool *pgxpool.Pool, receivers ...string) *Store {
	t.Helper()
	reg := waybill.NewRegistry("shop")
	for _, receiver := range receivers {
		reg.Add(waybill.Receiver{Key: receiver, Event: "filled",
			Run: func(context.Context, *waybill.Delivery) error { return nil }})
	}
	s, err := newStore(pool, reg, Options{Timeout: planTimeout})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// planTables are tables that only the test analyses.
type planTables struct {
	*testing.T
	pool *pgxpool.Pool
}

func newPlanTables(t *testing.T, url string) *planTables {
	t.Helper()
	p := &planTables{t, newPool(t, url, 1)}
	migrate(t, p.pool)
	p.run("ALTER TABLE waybill.delivery SET (autovacuum_enabled = false)")
	p.run("ALTER TABLE waybill.history SET (autovacuum_enabled = false)")
	p.run("ALTER TABLE waybill.event SET (autovacuum_enabled = false)")
	return p
}

func (p *planTables) run(text string, args ...any) {
	p.Helper()
	run(p, p.pool, text, args...)
}

// fillDue adds due rows for these receivers, in turn. Each has an event of its own.
func (p *planTables) fillDue(receivers []string, n, hoursAgo int) {
	p.Helper()
	p.run(`
WITH e AS (INSERT INTO waybill.event (name, version, payload) SELECT 'filled', 1, '{}'
       FROM generate_series(1, $1::integer) RETURNING id)
INSERT INTO waybill.delivery (event_id, receiver, target_digest, max_attempts, available_at, due_at)
SELECT id, ($2::text[])[1 + id % cardinality($2)], sha256(''), 5, now() - make_interval(hours => $3), now()
       FROM e`, n, receivers, hoursAgo)
}

// Relays of the same lane find different rows, and a row that changes during a
// claim does not make the claim begin again.
func TestRelaysOfOneLane(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const relays, rows = 3, 9_000
		url := services.Postgres(t)
		p := newPlanTables(t, url)
		p.fillDue(planLane[:3], rows, 1)
		p.fillDue([]string{"bulk"}, rows, 2)
		pool := newPool(t, url, relays+1)
		s := newPlanStore(t, pool, planLane...)
		var (
			claims, claimed atomic.Int64
			seen            sync.Map
			wg              sync.WaitGroup
		)
		for range relays {
			wg.Go(func() {
				for claimed.Load() < rows && t.Context().Err() == nil {
					time.Sleep(time.Millisecond) // simulated time must be able to pass
					messages := claimIn(t, s, planBatch, planLane[:3]...)
					for _, message := range messages {
						if _, twice := seen.LoadOrStore(message.DeliveryID, true); twice {
							t.Errorf("delivery %d was claimed twice", message.DeliveryID)
						}
					}
					claims.Add(1)
					claimed.Add(int64(len(messages)))
				}
			})
		}
		wg.Wait()
		if n := claims.Load(); n > 4*rows/planBatch {
			t.Errorf("%d claims for %d rows", n, rows)
		}
		pool.Close() // reports its counters
		flushCounters(p, p.pool)
		if read := count(t, p.pool, entriesReadSQL("delivery_due")); read > 60*rows {
			t.Errorf("%d index entries were read for %d rows", read, rows)
		}
	})
}
