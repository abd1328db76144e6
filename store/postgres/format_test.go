package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/test/bubble"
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
