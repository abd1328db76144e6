package queues_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// A tool such as goose runs River's SQL, but doesn't fill river_migration. River advises leaving out migration 1, which
// creates that table.
func TestRiverTablesOfAnotherMigrationTool(t *testing.T) {
	t.Parallel()
	migrator, err := rivermigrate.New(riverpgxv5.New(nil), nil)
	if err != nil {
		t.Fatal(err)
	}
	printed, err := wire.RiverSQL("river:?schema=jobs")
	if err != nil {
		t.Fatal(err)
	}
	all, opts := migrator.AllVersions(), river.Options{Schema: "jobs"}
	for _, first := range []int{1, 2} {
		for _, last := range slices.Compact([]int{5, 6, len(all)}) {
			bubble.Run(t, fmt.Sprintf("migrations %d to %d", first, last), func(t *testing.T) {
				const queue = "mail"
				pool, ctx := services.Pool(t, services.Migrated(t)), t.Context()
				must := func(_ any, err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				must(pool.Exec(ctx, "CREATE SCHEMA jobs"))
				for _, migration := range all[first-1 : last] {
					must(pool.Exec(ctx, strings.ReplaceAll(migration.SQLUp, "/* TEMPLATE: schema */", "jobs.")))
				}
				b, err := river.Open(ctx, pool, opts)
				must(b, err)

				changed, migrateErr := river.Migrate(ctx, pool, opts)
				_, printedErr := pool.Exec(ctx, printed)
				var hasTable bool
				err = pool.QueryRow(ctx, "SELECT to_regclass('jobs.river_migration') IS NOT NULL").Scan(&hasTable)
				if err != nil || changed || hasTable != (first == 1) {
					t.Errorf("changed is %t, river_migration exists: %t, error %v", changed, hasTable, err)
				}
				tooOld := last < 6
				for step, err := range map[string]error{"check": b.Check(ctx, queue), "migrate": migrateErr, "SQL": printedErr} {
					if tooOld != (err != nil) || (tooOld && !strings.Contains(err.Error(), "up to 6 with your own tool")) {
						t.Errorf("%s: %v", step, err)
					}
				}
				if tooOld || t.Failed() {
					return
				}
				var calls atomic.Int64
				defer backendtest.Consume(t, b, queue, 1, func(context.Context, waybill.Message) error { calls.Add(1); return nil })()
				must(nil, b.Enqueue(ctx, queue, []waybill.Message{{DeliveryID: 1, ClaimedBy: "relay", ClaimedAt: time.Now()}}))
				poll.Until(t, "the message arrives", func() bool { return calls.Load() == 1 })
			})
		}
	}
}
