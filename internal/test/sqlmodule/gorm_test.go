//go:build system || soak

package sqlmodule_test

import (
	"context"
	"database/sql"
	"testing"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// order is a row of the shop, for GORM and bun.
type order struct {
	ID   int64 `bun:",pk"`
	Item string
}

func (order) TableName() string { return "shop_order" }

func TestGORM(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]bool{"plain": false, "PrepareStmt": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var db *gorm.DB
			b := setup(t, func(url string) (_ *sql.DB, err error) {
				if db, err = gorm.Open(postgres.Open(url), &gorm.Config{PrepareStmt: prepare, Logger: logger.Discard}); err != nil {
					return nil, err
				}
				return db.DB()
			})
			b.expectTogether(func(ctx context.Context, id int64, end error) error {
				return db.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
					if err := tx.Create(&order{ID: id, Item: "lamp"}).Error; err != nil {
						return err
					}
					if _, err := b.store.Fire(ctx, waybill.FromSQL(tx.Statement.ConnPool), orderPlaced{ID: id}); err != nil {
						return err
					}
					return end
				})
			})
			if _, err := b.store.Fire(t.Context(), waybill.FromSQL(db.Statement.ConnPool), orderPlaced{ID: 3}); err == nil {
				t.Error("fired on the pool")
			}
		})
	}
}

// A receiver declared with OnTx[*sql.Tx] can write with GORM.
func TestGORMInReceiverTransaction(t *testing.T) {
	t.Parallel()
	b := setup(t, func(url string) (*sql.DB, error) { return sql.Open("pgx", url) })
	err := b.store.Transaction(t.Context(), "*sql.Tx", func(_ context.Context, tx any, _ store.Store) error {
		db, err := gorm.Open(postgres.New(postgres.Config{Conn: tx.(*sql.Tx)}), &gorm.Config{SkipDefaultTransaction: true, Logger: logger.Discard})
		if err != nil {
			return err
		}
		return db.Create(&order{ID: 1, Item: "lamp"}).Error
	})
	if err != nil {
		t.Fatal(err)
	}
	var orders int
	if err := b.db.QueryRow("SELECT count(*) FROM shop_order").Scan(&orders); err != nil || orders != 1 {
		t.Errorf("%d orders, %v; want 1", orders, err)
	}
}
