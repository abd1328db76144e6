//go:build system || soak

package sqlmodule_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"gorm.io/driver/mysql"
	"gorm.io/driver/postgres"
	gormsqlite "gorm.io/driver/sqlite"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store/sqltx"
)

type parcel struct{ Weight int }

// AfterCreate fails after GORM has written the row.
func (p *parcel) AfterCreate(*gorm.DB) error {
	if p.Weight < 0 {
		return errors.New("too light")
	}
	return nil
}

func TestGORMFollowsTheRuleForTransactions(t *testing.T) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, database *stores.Database) {
		st, ctx := database.Open(waybill.NewRegistry("shop")), t.Context()
		database.Exec(`CREATE TABLE parcels (weight integer)`)
		wrapper := sqltx.NewDB(database.SQL())
		db := must(gorm.Open(stores.Pick(database, map[string]gorm.Dialector{
			"postgres": postgres.New(postgres.Config{Conn: wrapper}),
			"mysql":    mysql.New(mysql.Config{Conn: wrapper}),
			"sqlite":   gormsqlite.Dialector{Conn: wrapper},
		}), &gorm.Config{Logger: logger.Discard}))
		if db.Create(&parcel{-1}).Error == nil {
			t.Error("the hook hasn't failed")
		}
		err := wrapper.InTx(ctx, func(ctx context.Context) error { return db.WithContext(ctx).Create(&parcel{1}).Error })
		if !strings.Contains(fmt.Sprint(err), "SkipDefaultTransaction") {
			t.Errorf("inside InTx: %v", err)
		}

		for _, result := range []error{errors.New("refused"), nil} {
			send := func(ctx context.Context, db *gorm.DB) error {
				saveErr := db.Create(&parcel{1}).Error
				_, err := st.FireAll(ctx, waybill.Event{Name: "sent", Payload: []byte("{}")})
				if err = errors.Join(saveErr, err); err != nil {
					t.Error(err)
				}
				return result
			}
			_ = db.Transaction(func(tx *gorm.DB) error { return send(waybill.WithTx(ctx, waybill.FromSQL(tx.Statement.ConnPool)), tx) })
			_ = wrapper.InTx(ctx, func(ctx context.Context) error {
				return send(ctx, db.Session(&gorm.Session{Context: ctx, SkipDefaultTransaction: true}))
			})
		}
		var parcels int64
		if db.Model(&parcel{}).Count(&parcels); parcels != 2 || database.Count("event") != 2 {
			t.Errorf("%d parcels and %d events, want 2 of each", parcels, database.Count("event"))
		}
	})
}
