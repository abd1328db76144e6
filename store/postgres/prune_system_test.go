//go:build system || soak

package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// A prune reads only what it deletes, even with the plans of empty tables.
func TestPruneBesideAHistory(t *testing.T) {
	t.Parallel()
	const settled = 20_000
	url := services.Postgres(t)
	p := newPlanTables(t, url)
	pool := newPool(t, url, 1)
	s := newPlanStore(t, pool, planLane...)
	prune := func(want int64) {
		t.Helper()
		pruned, err := s.Prune(t.Context(), store.PruneRequest{Keep: month, Limit: planBatch})
		if err != nil || pruned.Events != want || pruned.Attempts != want {
			t.Fatalf("pruned %+v, want %d events with one attempt each: %v", pruned, want, err)
		}
	}
	for range 10 {
		prune(0)
	}
	p.fillSettled(planLane, settled)
	p.run("UPDATE waybill.event SET recorded_at = now() - interval '40 days' WHERE id <= $1", settled/2)
	p.run("UPDATE waybill.history SET ended_at = now() - interval '40 days' WHERE event_id <= $1", settled/2)
	before := p.rowsRead(pool)
	prune(planBatch)
	if read := p.rowsRead(pool) - before; read > 20*planBatch {
		t.Errorf("%d rows were read to prune %d events", read, planBatch)
	}
}

// rowsRead returns how many rows of the three large tables were read, when the connection of
// a pool has reported its counters.
func (p *planTables) rowsRead(pool *pgxpool.Pool) int {
	p.Helper()
	flushCounters(p, pool)
	flushCounters(p, p.pool)
	return count(p, p.pool, `SELECT sum(seq_tup_read + COALESCE(idx_tup_fetch, 0)) FROM pg_stat_user_tables
 WHERE relname IN ('event', 'delivery', 'history')`)
}
