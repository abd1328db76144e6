package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

type OrderPlaced struct {
	ID int `json:"id"`
}

func receivers() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", func(context.Context, OrderPlaced) error { return nil })
	return reg
}

// openExample opens a store with tables of its own. Call end to delete them.
func openExample(ctx context.Context, namespace string) (pool *pgxpool.Pool, st *postgres.Store, end func(), err error) {
	pool, err = pgxpool.New(ctx, os.Getenv("WAYBILL_TEST_POSTGRES"))
	if err != nil {
		return nil, nil, nil, err
	}
	options := postgres.Options{Namespace: namespace}
	err = postgres.Drop(ctx, pool, options) // of a test that was killed
	if err == nil {
		_, err = postgres.Migrate(ctx, pool, options)
	}
	if err == nil {
		st, err = postgres.Open(ctx, pool, receivers(), options)
	}
	return pool, st, func() {
		if err := postgres.Drop(ctx, pool, options); err != nil {
			fmt.Println(err)
		}
		pool.Close()
	}, err
}

// The event belongs to the transaction that saves the order.
func ExampleStore_Fire() {
	ctx := context.Background()
	pool, st, end, err := openExample(ctx, "example_fire")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer end()
	for range 2 {
		err := pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			// … save the order …
			id, err := st.Fire(ctx, tx, waybill.Envelope{Event: OrderPlaced{ID: 7}, DedupeKey: "order-7"})
			if errors.Is(err, waybill.ErrDuplicate) {
				fmt.Println("fired before as event", id)
				return nil // the transaction can go on
			}
			fmt.Println("fired as event", id)
			return err
		})
		if err != nil {
			fmt.Println(err)
		}
	}
	// Output:
	// fired as event 1
	// fired before as event 1
}

// The order and its deliveries are cancelled together.
func ExampleStore_cancel() {
	ctx := context.Background()
	pool, st, end, err := openExample(ctx, "example_with_tx")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer end()
	id, err := st.FireNow(ctx, OrderPlaced{ID: 7})
	if err != nil {
		fmt.Println(err)
		return
	}
	err = pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		// … cancel the order …
		cancelled, busy, err := st.Cancel(waybill.WithTx(ctx, tx), store.Filter{Events: []int64{id}})
		fmt.Println("cancelled:", cancelled, "too late:", busy)
		return err
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// cancelled: 1 too late: 0
}
