package mysql_test

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/examplet"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

type OrderPlaced struct {
	ID int `json:"id"`
}

// The event commits together with your own rows, or not at all.
func ExampleStore_Fire() {
	t := examplet.New()
	defer t.End()
	ctx, dsn := context.Background(), services.MySQLDSN(t, services.MySQL(t)) // such as "shop:secret@tcp(db:3306)/shop"

	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", func(context.Context, OrderPlaced) error { return nil })
	if _, err := mysql.Migrate(ctx, dsn); err != nil {
		panic(err)
	}
	st, err := mysql.Open(ctx, dsn, reg)
	if err != nil {
		panic(err)
	}
	defer st.Close()
	db, err := sql.Open("mysql", dsn)
	if err != nil {
		panic(err)
	}
	defer db.Close()

	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		panic(err)
	}
	defer tx.Rollback()
	if _, err := st.Fire(ctx, waybill.FromSQL(tx), OrderPlaced{ID: 7}); err != nil {
		panic(err)
	}
	if err := tx.Commit(); err != nil {
		panic(err)
	}

	deliveries, err := st.Deliveries(ctx, store.Filter{})
	if err != nil {
		panic(err)
	}
	fmt.Println(deliveries[0].Receiver, deliveries[0].Status)
	// Output: mail.receipt pending
}
