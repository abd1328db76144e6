package ops_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

// The backlog has 20 receivers. Every third row is held, for one of 1,000 keys. No vacuum has run, as in a burst.
const (
	backlogSQL = `
WITH RECURSIVE s (i) AS (SELECT %d UNION ALL SELECT i + 1 FROM s WHERE i < %d)
INSERT INTO %s (event_id, receiver, target_digest, max_attempts, available_at, due_at)
SELECT i, 'r' || (i %% 20), %s FROM s`
	postgresBacklog = `'', 20, CASE i % 3 WHEN 0 THEN '6000-01-01'::timestamptz + i % 1000 * interval '1 s' ELSE now() END, now()`
	sqliteBacklog   = `x'', 20, CASE i % 3 WHEN 0 THEN 127174492800000000 + i % 1000 ELSE i END, i`
)

// BenchmarkStatus shows whether the time for each owed row grows with the backlog.
func BenchmarkStatus(b *testing.B) {
	must := func(_ any, err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	ctx := b.Context()
	pool, err := pgxpool.New(ctx, services.Postgres(b))
	must(nil, err)
	defer pool.Close()
	must(postgres.Migrate(ctx, pool))
	must(pool.Exec(ctx, `ALTER TABLE waybill.delivery SET (autovacuum_enabled = false)`))
	inPostgres, err := postgres.Open(ctx, pool, waybill.NewRegistry())
	must(nil, err)
	inSQLite, err := sqlite.Open(ctx, filepath.Join(b.TempDir(), "waybill.db"), waybill.NewRegistry())
	must(nil, err)
	defer inSQLite.Close()

	owed := 0
	for _, rows := range []int{200_000, 2_000_000} {
		must(pool.Exec(ctx, fmt.Sprintf(backlogSQL, owed+1, rows, "waybill.delivery", postgresBacklog)))
		must(inSQLite.DB().ExecContext(ctx, `PRAGMA foreign_keys = off;`+fmt.Sprintf(backlogSQL, owed+1, rows, "waybill_delivery", sqliteBacklog)))
		owed = rows
		for name, st := range map[string]store.Store{"postgres": inPostgres, "sqlite": inSQLite} {
			b.Run(fmt.Sprint(name, "/", rows), func(b *testing.B) {
				for b.Loop() {
					if report, err := ops.Status(ctx, st, nil); err != nil || report.Owed != int64(rows) {
						b.Fatalf("%+v, %v", report, err)
					}
				}
			})
		}
	}
}
