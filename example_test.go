package waybill_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/sqlite"
)

// OrderPlaced is the event of the examples.
type OrderPlaced struct {
	ID    int    `json:"id"`
	Email string `json:"email"`
}

// An order is saved and its event is fired in one transaction. Then the receiver runs.
func Example() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()

	reg := waybill.NewRegistry()
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", func(ctx context.Context, order OrderPlaced) error {
		defer stop() // only because the example ends here
		fmt.Printf("receipt for order %d to %s, attempt %d\n", order.ID, order.Email, waybill.DeliveryFrom(ctx).Attempt)
		return nil
	})
	store, err := sqlite.Open(ctx, ":memory:", reg)
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	tx, err := store.DB().BeginTx(ctx, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(ctx, `CREATE TABLE orders (id INTEGER); INSERT INTO orders VALUES (7)`); err != nil {
		log.Fatal(err)
	}
	if _, err := store.Fire(ctx, waybill.FromSQL(tx), OrderPlaced{ID: 7, Email: "ada@example.com"}); err != nil {
		log.Fatal(err)
	}
	if err := tx.Commit(); err != nil {
		log.Fatal(err)
	}

	// local.New is a queue inside the process. Asynq, River and RabbitMQ work in the same way.
	if err := bridge.Run(ctx, store, local.New(), quiet); err != nil {
		log.Fatal(err)
	}
	// Output: receipt for order 7 to ada@example.com, attempt 1
}

var quiet = bridge.Options{Logger: slog.New(slog.DiscardHandler)}

// A receiver declared with OnTx writes in the transaction that records its success. The
// first attempt fails here, so its booking is rolled back.
func ExampleOnTx() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()

	reg := waybill.NewRegistry()
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.OnTx(reg, "stock.book", func(ctx context.Context, tx *sql.Tx, order OrderPlaced) error {
		if _, err := tx.ExecContext(ctx, `INSERT INTO booking VALUES (?)`, order.ID); err != nil {
			return err
		}
		if waybill.DeliveryFrom(ctx).Attempt == 1 {
			return fmt.Errorf("price list is locked: %w", waybill.RetryAfter(time.Millisecond))
		}
		stop() // only because the example ends here
		return nil
	})
	store, err := sqlite.Open(ctx, ":memory:", reg)
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
	if _, err := store.DB().ExecContext(ctx, `CREATE TABLE booking (order_id INTEGER)`); err != nil {
		log.Fatal(err)
	}
	if _, err := store.FireNow(ctx, OrderPlaced{ID: 7}); err != nil {
		log.Fatal(err)
	}
	if err := bridge.Run(ctx, store, local.New(), quiet); err != nil {
		log.Fatal(err)
	}

	var bookings int
	if err := store.DB().QueryRow(`SELECT count(*) FROM booking`).Scan(&bookings); err != nil {
		log.Fatal(err)
	}
	fmt.Println("bookings:", bookings)
	// Output: bookings: 1
}

// A dedupe key allows one event. The caller's transaction can go on after the error.
func ExampleEnvelope() {
	ctx := context.Background()
	reg := waybill.NewRegistry()
	waybill.Declare[OrderPlaced](reg, "order.placed")
	store, err := sqlite.Open(ctx, ":memory:", reg)
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	for range 2 {
		_, err := store.FireNow(ctx, waybill.Envelope{Event: OrderPlaced{ID: 7}, DedupeKey: "order-7"})
		fmt.Println("duplicate:", errors.Is(err, waybill.ErrDuplicate))
	}
	// Output:
	// duplicate: false
	// duplicate: true
}

// Upgrade converts payloads that an earlier release fired. The stored events stay as they
// are.
func ExampleDeclare_upgrade() {
	reg := waybill.NewRegistry()
	waybill.Declare[OrderPlaced](reg, "order.placed", waybill.EventOptions{
		Version: 2,
		Upgrade: func(payload json.RawMessage, from int) (json.RawMessage, error) {
			var v1 struct{ Number int }
			if err := json.Unmarshal(payload, &v1); err != nil {
				return nil, err
			}
			return json.Marshal(OrderPlaced{ID: v1.Number, Email: "unknown"})
		},
	})

	old := &waybill.Event{Name: "order.placed", Version: 1, Payload: json.RawMessage(`{"Number":7}`)}
	order, err := waybill.Decode[OrderPlaced](reg, old) // receivers get the same value
	fmt.Printf("%+v %v\n", order, err)
	// Output: {ID:7 Email:unknown} <nil>
}

// Three changes of one order within the delay cause one run, with the newest event.
func ExampleFlow_latest() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()

	reg := waybill.NewRegistry()
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "search.index", func(_ context.Context, order OrderPlaced) error {
		defer stop() // only because the example ends here
		fmt.Printf("order %d has the address %s\n", order.ID, order.Email)
		return nil
	}, waybill.Options{Delay: 100 * time.Millisecond, Flow: &waybill.Flow{
		Key:     waybill.KeyOf(func(order OrderPlaced) string { return fmt.Sprint("order-", order.ID) }),
		Ordered: true,
		Latest:  true,
	}})
	store, err := sqlite.Open(ctx, ":memory:", reg)
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	for _, email := range []string{"a@example.org", "ad@example.org", "ada@example.org"} {
		if _, err := store.FireNow(ctx, OrderPlaced{ID: 7, Email: email}); err != nil {
			log.Fatal(err)
		}
	}
	if err := bridge.Run(ctx, store, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)}); err != nil {
		log.Fatal(err)
	}
	// Output: order 7 has the address ada@example.org
}
