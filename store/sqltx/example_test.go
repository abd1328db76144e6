package sqltx_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/store/sqltx"
)

type OrderPlaced struct{ ID int64 }

func Example() {
	ctx := context.Background()
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	st, err := sqlite.Open(ctx, ":memory:", reg)
	if err != nil {
		log.Fatal(err)
	}
	defer st.Close()
	db := sqltx.NewDB(st.DB())
	if _, err := db.ExecContext(ctx, "CREATE TABLE orders (id integer)"); err != nil {
		log.Fatal(err)
	}

	err = db.InTx(ctx, func(ctx context.Context) error {
		if _, err := db.ExecContext(ctx, "INSERT INTO orders (id) VALUES (7)"); err != nil {
			return err
		}
		if _, err := st.Fire(ctx, waybill.TxFrom(ctx), OrderPlaced{ID: 7}); err != nil {
			return err
		}
		return errors.New("the card was refused") // undoes both the order and its event
	})
	fmt.Println(err)

	var orders int
	if err := db.QueryRowContext(ctx, "SELECT count(*) FROM orders").Scan(&orders); err != nil {
		log.Fatal(err)
	}
	fmt.Println(orders, "orders")
	// Output:
	// the card was refused
	// 0 orders
}
