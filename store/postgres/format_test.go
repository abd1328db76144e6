package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/schema"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestOpenStoreNoticesEachNewFormat(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupFormat2(t)
		for _, step := range schema.Postgres("waybill").Steps(2) {
			format := int64(step.Format)
			if must(b.store.operations.HasFormat(t.Context(), format))(t) {
				t.Errorf("the store has format %d before its migration", format)
			}
			run(t, b.pool, step.SQL)
			if format >= schema.PostgresFlow && !must(b.store.operations.HasFormat(t.Context(), format))(t) {
				t.Errorf("the store has not noticed format %d", format)
			}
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
			if !s.operations.KnowsFormat(int64(step.Format)) {
				t.Errorf("the store lacks format %d", step.Format)
			}
		}
	})
}
