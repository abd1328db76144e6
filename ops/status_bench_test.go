package ops_test

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

// backlogs writes many deliveries into a store of each kind. No vacuum runs, as in a burst.
type backlogs struct {
	testing.TB
	pool     *pgxpool.Pool
	postgres *postgres.Store
	sqlite   *sqlite.Store
	began    time.Time
}

func setupBacklogs(t testing.TB) *backlogs {
	b, ctx := &backlogs{TB: t, began: time.Now().Truncate(time.Second)}, t.Context()
	var err error
	b.pool, err = pgxpool.New(ctx, services.Postgres(t))
	b.must(nil, err)
	t.Cleanup(b.pool.Close)
	b.must(postgres.Migrate(ctx, b.pool))
	b.must(b.pool.Exec(ctx, `ALTER TABLE waybill.delivery SET (autovacuum_enabled = false)`))
	reg := waybill.NewRegistry("shop")
	run := func(context.Context, *waybill.Delivery) error { return nil }
	key := func(_ *waybill.Registry, e *waybill.Event) (string, error) { return e.Name, nil }
	reg.Add(waybill.Receiver{Key: "gone", Event: "a", Run: run})
	reg.Add(waybill.Receiver{Key: "keyed", Event: "a", Run: run, Options: waybill.Options{Flow: &waybill.Flow{Key: key}}})
	b.postgres, err = postgres.Open(ctx, b.pool, reg, postgres.Options{Timeout: time.Minute})
	b.must(nil, err)
	b.sqlite, err = sqlite.Open(ctx, filepath.Join(t.TempDir(), "waybill.db"), reg, sqlite.Options{Timeout: time.Minute})
	b.must(nil, err)
	t.Cleanup(func() { b.sqlite.Close() })
	return b
}

func (b *backlogs) must(_ any, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *backlogs) stores() map[string]store.Store {
	return map[string]store.Store{"postgres": b.postgres, "sqlite": b.sqlite}
}

// rows are deliveries with the ids from first to last. The texts are SQL for PostgreSQL and SQLite, in which i is the id.
type rows struct {
	first, last                  int
	receiver, target, err, claim string
	due                          time.Duration // after the start
	held                         string
}

func (b *backlogs) add(r rows) {
	b.Helper()
	text := func(table, digest string, at func(micros string) string) string {
		due := fmt.Sprint(b.began.Add(r.due).UnixMicro())
		available := fmt.Sprintf(`CASE WHEN %s THEN %d + i %% 1000 * 1000000 ELSE %s END`, cmp.Or(r.held, "false"), stored.OwnKey+1e6, due)
		return fmt.Sprintf(`
WITH RECURSIVE s (i) AS (SELECT %d UNION ALL SELECT i + 1 FROM s WHERE i < %d)
INSERT INTO %s (id, event_id, receiver, target, target_digest, max_attempts, last_error, status, available_at, due_at)
SELECT i, i, %s, %s, %s, 20, %s, %s, %s, %s FROM s`, r.first, r.last, table,
			r.receiver, cmp.Or(r.target, `''`), digest, cmp.Or(r.err, `''`), cmp.Or(r.claim, `'pending'`), at(available), at(due))
	}
	b.must(b.pool.Exec(b.Context(), text("waybill.delivery", `''`, func(micros string) string {
		return `to_timestamp((` + micros + `) / 1000000)`
	})))
	b.must(b.sqlite.DB().ExecContext(b.Context(), `PRAGMA foreign_keys = off;`+text("waybill_delivery", `x''`, func(micros string) string {
		return micros
	})))
}

// BenchmarkStatus shows whether the time grows with the backlog. It has 20 receivers, and is three hours old. The first
// 2,000 rows are retrying. In the mixed backlog, one receiver is an Asynq queue, and every third row is held, for one of
// 1,000 keys.
func BenchmarkStatus(b *testing.B) {
	for kind, r := range map[string]rows{
		"plain": {receiver: `'r' || (i % 20)`},
		"mixed": {receiver: `CASE WHEN i % 20 = 0 THEN ` + asynqQueueSQL + ` ELSE 'r' || (i % 20) END`, held: `i % 3 = 0`},
	} {
		b.Run(kind, func(b *testing.B) {
			all := setupBacklogs(b)
			r.due, r.err = -3*time.Hour, `CASE WHEN i <= 2000 THEN 'refused' ELSE '' END`
			for _, owed := range []int{200_000, 2_000_000} {
				r.first, r.last = r.last+1, owed
				all.add(r)
				for name, st := range all.stores() {
					b.Run(fmt.Sprint(name, "/", owed), func(b *testing.B) { benchmarkStatus(b, st, owed) })
				}
			}
		})
	}
}

func benchmarkStatus(b *testing.B, st store.Store, owed int) {
	for b.Loop() {
		report, err := ops.Status(b.Context(), st, nil)
		if err != nil || math.Abs(float64(report.Owed)/float64(owed)-1) > 0.01 || len(report.Warnings) > 0 {
			b.Fatalf("%+v, %v", report, err)
		}
	}
}

var asynqQueueSQL = "'" + stored.AsynqOutbox("default") + "'"
