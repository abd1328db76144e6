//go:build system || soak

package sqlmodule_test

import (
	"context"
	"database/sql"
	"testing"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect/pgdialect"

	"github.com/waybill-go/waybill"
)

func TestBun(t *testing.T) {
	t.Parallel()
	for _, driver := range []string{"pgx", "postgres"} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			b := setup(t, func(url string) (*sql.DB, error) { return sql.Open(driver, url) })
			db := bun.NewDB(b.db, pgdialect.New())
			b.expectTogether(func(ctx context.Context, id int64, end error) error {
				return db.RunInTx(ctx, nil, func(ctx context.Context, tx bun.Tx) error {
					if _, err := tx.NewInsert().Model(&order{ID: id, Item: "lamp"}).ModelTableExpr("shop_order").Exec(ctx); err != nil {
						return err
					}
					if _, err := b.store.Fire(ctx, waybill.FromSQL(tx), orderPlaced{ID: id}); err != nil {
						return err
					}
					return end
				})
			})
			if _, err := b.store.Fire(t.Context(), waybill.FromSQL(db), orderPlaced{ID: 3}); err == nil {
				t.Error("fired on the pool")
			}
		})
	}
}
