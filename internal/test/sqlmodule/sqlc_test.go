//go:build system || soak

package sqlmodule_test

import (
	"context"
	"database/sql"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/sqlmodule/shop"
)

func TestSQLC(t *testing.T) {
	t.Parallel()
	for _, driver := range []string{"pgx", "postgres"} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			b := setup(t, func(url string) (*sql.DB, error) { return sql.Open(driver, url) })
			queries := shop.New(b.db)
			b.expectTogether(func(ctx context.Context, id int64, end error) error {
				tx, err := b.db.BeginTx(ctx, nil)
				if err != nil {
					return err
				}
				defer tx.Rollback()
				if err := queries.WithTx(tx).PlaceOrder(ctx, shop.PlaceOrderParams{ID: id, Item: "lamp"}); err != nil {
					return err
				}
				var conn shop.DBTX = tx // the type that applications use
				if _, err := b.store.Fire(ctx, waybill.FromSQL(conn), orderPlaced{ID: id}); err != nil {
					return err
				}
				if end != nil {
					return end
				}
				return tx.Commit()
			})
			if got, err := queries.GetOrder(t.Context(), 1); err != nil || got.Item != "lamp" {
				t.Errorf("order 1 is %+v, %v", got, err)
			}
		})
	}
}
