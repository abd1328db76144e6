//go:build system || soak

// Package sqlmodule_test fires events in transactions of GORM, sqlc and bun, runs migration tools, and
// verifies webhooks. It is a separate module, so that users of Waybill do not depend on these libraries:
//
//	make sqlmodule
package sqlmodule_test

import (
	"context"
	"database/sql"
	_ "embed"
	"errors"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

//go:embed schema.sql
var schema string

// orderPlaced is fired for each order.
type orderPlaced struct {
	ID int64 `json:"id"`
}

// testBundle has a database with the tables of a shop and of the store.
type testBundle struct {
	*testing.T
	store *postgres.Store
	db    *sql.DB // of the library under test
}

func setup(t *testing.T, open func(url string) (*sql.DB, error)) *testBundle {
	t.Helper()
	url := services.Postgres(t)
	reg := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](reg, "order.placed")
	for _, receiver := range []string{"mail", "stock"} {
		waybill.On(reg, receiver, func(context.Context, orderPlaced) error { return nil })
	}
	store, err := postgres.NewFromURL(url, reg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	db, err := open(url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	if _, err := db.ExecContext(t.Context(), schema); err != nil {
		t.Fatal(err)
	}
	if _, err := store.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	return &testBundle{t, store, db}
}

var errRefused = errors.New("the card was refused")

// expectTogether calls place for an order that commits and for one that rolls back. An
// order and its deliveries must exist together, or not at all.
func (b *testBundle) expectTogether(place func(ctx context.Context, id int64, end error) error) {
	b.Helper()
	if err := place(b.Context(), 1, nil); err != nil {
		b.Fatal(err)
	}
	if err := place(b.Context(), 2, errRefused); !errors.Is(err, errRefused) {
		b.Fatalf("the transaction returned %v, want %v", err, errRefused)
	}
	for id, want := range map[int64]int{1: 1, 2: 0} {
		var orders, deliveries int
		err := b.db.QueryRowContext(b.Context(), `
SELECT (SELECT count(*) FROM shop_order WHERE id = $1),
       (SELECT count(*) FROM waybill.delivery AS d JOIN waybill.event AS e ON e.id = d.event_id
         WHERE (e.payload ->> 'id')::bigint = $1)`, id).Scan(&orders, &deliveries)
		if err != nil {
			b.Fatal(err)
		}
		if orders != want || deliveries != 2*want {
			b.Errorf("order %d: %d rows and %d deliveries, want %d and %d", id, orders, deliveries, want, 2*want)
		}
	}
}
