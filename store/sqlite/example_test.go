package sqlite_test

import (
	"context"
	"fmt"
	"log"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

type OrderPlaced struct {
	ID int `json:"id"`
}

func sendReceipt(context.Context, OrderPlaced) error { return nil }

// openShop opens a database with a table of the application.
func openShop(ctx context.Context) *sqlite.Store {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", sendReceipt)
	st, err := sqlite.Open(ctx, ":memory:", reg) // a file's path, outside of tests
	if err != nil {
		log.Fatal(err)
	}
	if _, err := st.DB().ExecContext(ctx, `CREATE TABLE orders (id INTEGER PRIMARY KEY)`); err != nil {
		log.Fatal(err)
	}
	return st
}

// An order and its event are committed together, or not at all.
func ExampleStore_Fire() {
	ctx := context.Background()
	st := openShop(ctx)
	defer st.Close()

	place := func(id int) error {
		tx, err := st.DB().BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback() // does nothing after a commit
		if _, err := st.Fire(ctx, waybill.FromSQL(tx), OrderPlaced{ID: id}); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, `INSERT INTO orders (id) VALUES (?)`, id); err != nil {
			return err
		}
		return tx.Commit()
	}
	fmt.Println("first order failed:", place(7) != nil)
	fmt.Println("same order failed:", place(7) != nil)

	events, err := st.Events(ctx, store.EventFilter{})
	if err != nil {
		log.Fatal(err)
	}
	for _, event := range events {
		fmt.Println(event.Name, string(event.Payload))
	}
	// Output:
	// first order failed: false
	// same order failed: true
	// order.placed {"id":7}
}

// An order that is withdrawn needs no receipt. The receipt is cancelled if the order is
// deleted, and only then.
func ExampleStore_cancel() {
	ctx := context.Background()
	st := openShop(ctx)
	defer st.Close()
	event, err := st.FireNow(ctx, OrderPlaced{ID: 7})
	if err != nil {
		log.Fatal(err)
	}

	tx, err := st.DB().BeginTx(ctx, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(ctx, `DELETE FROM orders WHERE id = 7`); err != nil {
		log.Fatal(err)
	}
	cancelled, busy, err := st.Cancel(waybill.WithTx(ctx, waybill.FromSQL(tx)), store.Filter{Events: []int64{event}})
	if err != nil {
		log.Fatal(err)
	}
	if err := tx.Commit(); err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%d cancelled, %d in progress\n", cancelled, busy)
	// Output: 1 cancelled, 0 in progress
}
