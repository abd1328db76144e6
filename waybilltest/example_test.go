package waybilltest_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/examplet"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/waybilltest"
)

// placeOrder is the code under test.
func placeOrder(ctx context.Context, st *sqlite.Store, id int, email string) error {
	_, err := st.FireNow(ctx, orderPlaced{ID: id, Email: email})
	return err
}

// A test of an order and its receipt, without a server.
func Example() {
	t := examplet.New() // in a real test, t is the parameter
	defer t.End()

	var sent []string
	reg := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", func(_ context.Context, order orderPlaced) error {
		sent = append(sent, order.Email)
		return nil
	})

	st := waybilltest.SQLite(t, reg)
	if err := placeOrder(t.Context(), st, 42, "ada@example.com"); err != nil {
		t.Fatal(err)
	}
	fmt.Println("fired:", waybilltest.Fired[orderPlaced](t, st))
	waybilltest.Deliver(t, st)
	fmt.Println("sent to:", sent)
	// Output:
	// fired: [{42 ada@example.com}]
	// sent to: [ada@example.com]
}

// Run needs no database.
func ExampleRun() {
	t := examplet.New() // in a real test, t is the parameter
	defer t.End()

	reg := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", func(_ context.Context, order orderPlaced) error {
		if order.Email == "" {
			return waybill.Permanent(errors.New("no address"))
		}
		return nil
	})

	fmt.Println(waybilltest.Run(t, reg, "mail.receipt", orderPlaced{ID: 42, Email: "ada@example.com"}))
	err := waybilltest.Run(t, reg, "mail.receipt", orderPlaced{ID: 43})
	fmt.Println(err, waybill.IsPermanent(err))
	// Output:
	// <nil>
	// no address true
}

// A failed receiver runs again after its backoff.
func ExampleAdvance() {
	t := examplet.New() // in a real test, t is the parameter
	defer t.End()

	reg := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](reg, "order.placed")
	waybill.On(reg, "crm.sync", func(ctx context.Context, _ orderPlaced) error {
		if waybill.DeliveryFrom(ctx).Attempt == 1 {
			return errors.New("no connection")
		}
		return nil
	})
	st := waybilltest.SQLite(t, reg)
	if err := placeOrder(t.Context(), st, 42, "ada@example.com"); err != nil {
		t.Fatal(err)
	}

	fmt.Printf("%+v\n", waybilltest.Deliver(t, st))
	fmt.Printf("%+v\n", waybilltest.Deliver(t, st))
	waybilltest.Advance(t, st, time.Minute)
	fmt.Printf("%+v\n", waybilltest.Deliver(t, st))
	// Output:
	// {Succeeded:0 Failed:0 Retried:1}
	// {Succeeded:0 Failed:0 Retried:0}
	// {Succeeded:1 Failed:0 Retried:0}
}
