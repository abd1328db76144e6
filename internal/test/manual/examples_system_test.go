//go:build system || soak

package manual_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

type OrderPlaced struct {
	ID    int64
	Email string
}

func sendReceipt(context.Context, OrderPlaced) error  { return nil }
func sendReminder(context.Context, OrderPlaced) error { return nil }

func saveOrder(context.Context, *postgres.DB, OrderPlaced) error { return nil }

func firingExample(ctx context.Context, pool *pgxpool.Pool) error {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", sendReceipt)
	st, err := postgres.Open(ctx, pool, reg)
	if err != nil {
		return err
	}
	db := postgres.NewDB(pool)
	return db.InTx(ctx, func(ctx context.Context) error {
		order := OrderPlaced{ID: 7}
		if err := saveOrder(ctx, db, order); err != nil {
			return err
		}
		_, err := st.Fire(ctx, waybill.TxFrom(ctx), order)
		return err
	})
}

func schedulingExample(ctx context.Context, pool *pgxpool.Pool) error {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", sendReceipt)
	waybill.On(reg, "mail.reminder", sendReminder, waybill.Options{Delay: 7 * 24 * time.Hour})
	st, err := postgres.Open(ctx, pool, reg)
	if err != nil {
		return err
	}
	eventID, err := st.FireNow(ctx, OrderPlaced{ID: 7})
	if err != nil {
		return err
	}
	return markPaid(ctx, postgres.NewDB(pool), st, eventID)
}

func markPaid(ctx context.Context, db *postgres.DB, st *postgres.Store, eventID int64) error {
	return db.InTx(ctx, func(ctx context.Context) error {
		// Save the payment here.
		reminder := store.Filter{Events: []int64{eventID}, Receiver: "mail.reminder"}
		_, _, err := ops.Cancel(ctx, st, reminder, ops.Action{By: "shop", Reason: "paid"})
		return err
	})
}

// checkExample fails unless a test file has the first Go block after a heading of a page, as declarations
// or as the body of a function. An empty heading selects the first block of the page.
func checkExample(t *testing.T, file, page, heading string) {
	t.Helper()
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(pages(t)[page], heading)
	block := goBlock.FindStringSubmatch(section)
	if block == nil {
		t.Fatalf("%s has no example after %q", page, heading)
	}
	source = bytes.ReplaceAll(source, []byte("hibiken."), []byte("asynq.")) // in the manual, asynq is always Asynq's package
	unindented := strings.ReplaceAll(string(source), "\n\t", "\n")
	if !strings.Contains(string(source), block[1]) && !strings.Contains(unindented, block[1]) {
		t.Fatalf("the example of %s differs from the one that runs in %s:\n%s", page, file, block[1])
	}
}

// exampleHeadings has the pages on which the example that runs is not the first one.
var exampleHeadings = map[string]string{"later-and-periodic.md": "### Cancel a delivery"}

func TestExamplesOnPostgres(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		page string
		run  func(context.Context, *pgxpool.Pool) error
		want string
	}{
		{"firing.md", firingExample, "orders: 1, mail.receipt pending"},
		{"later-and-periodic.md", schedulingExample, "orders: 1, mail.reminder cancelled, mail.receipt pending"},
	} {
		t.Run(c.page, func(t *testing.T) {
			t.Parallel()
			checkExample(t, "examples_system_test.go", c.page, exampleHeadings[c.page])
			ctx := t.Context()
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			pool, err := pgxpool.New(ctx, services.Postgres(t))
			must(err)
			defer pool.Close()
			_, err = postgres.Migrate(ctx, pool)
			must(err)
			must(c.run(ctx, pool))

			st, err := postgres.Open(ctx, pool, waybill.NewRegistry("shop"))
			must(err)
			events, err := st.Events(ctx, store.EventFilter{Name: "order.placed"})
			must(err)
			deliveries, err := st.Deliveries(ctx, store.Filter{})
			must(err)
			got := fmt.Sprint("orders: ", len(events))
			for _, d := range deliveries {
				got += fmt.Sprintf(", %s %s", d.Receiver, d.Status)
			}
			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
