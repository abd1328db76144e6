package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

func TestOpenStoreNoticesEachNewFormat(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupFormat2(t)
		for _, step := range schema.Postgres("waybill").Steps(2) {
			check := func(want int) {
				for _, name := range append(schema.PostgresAddedTables(), "incoming.due_at", "batch.parent_id", "delivery.may_finish", sqldb.Format9) {
					if has := must(b.store.operations.Has(t.Context(), name))(t); has != (schema.PostgresFormatWith(name) <= want) {
						t.Errorf("at format %d, Has(%s) is %t", want, name, has)
					}
				}
			}
			check(step.Format - 1)
			run(t, b.pool, step.SQL)
			check(step.Format)
		}
		if len(b.store.operations.noticeMigration()) > 0 {
			t.Error("the store still looks for a migration")
		}
	})
}

// A team that doesn't need format 10 can stay on format 9 for good, so its polls mustn't read the catalog.
func TestOnlyHeartbeatsLookForFormat10(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, reads := setupFormat2(t), &statementCount{part: "pg_attribute"}
		steps := schema.Postgres("waybill").Steps(2)
		run(t, b.pool, schema.Script(steps[:9-schema.Oldest]))
		config := services.PoolConfig(t, b.pool.Config().ConnString())
		config.ConnConfig.Tracer = reads
		pool := must(pgxpool.NewWithConfig(t.Context(), config))(t)
		defer pool.Close()
		s := must(Open(t.Context(), pool, orders()))(t)

		reads.Store(0)
		must(s.Lane(t.Context(), waybill.DefaultLane))(t)
		if n := reads.Load(); n > 0 {
			t.Errorf("a poll has read the catalog %d times", n)
		}
		migrate(t, b.pool)
		if err := s.Heartbeat(t.Context(), store.Process{ID: "relay", Kind: "relay"}); err != nil || !s.operations.Knows("shared_rate") {
			t.Errorf("a heartbeat hasn't noticed the migration: %v", err)
		}
	})
}

func TestOpenTxHasTheNewestFormat(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		tx := setup(t, 2).beginAt(pgx.ReadCommitted)
		s := must(OpenTx(t.Context(), tx, waybill.NewRegistry(), Options{Namespace: "own"}))(t)
		for _, step := range schema.Postgres("own").Steps(0) {
			if !s.operations.knowsFormat(step.Format) {
				t.Errorf("the store lacks format %d", step.Format)
			}
		}
	})
}
