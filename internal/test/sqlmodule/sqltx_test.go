//go:build system || soak

package sqlmodule_test

import (
	"cmp"
	"context"
	"errors"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/sqlmodule/shop"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store/sqltx"
)

func TestARollbackRemovesARepositorysWriteAndTheTask(t *testing.T) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, database *stores.Database) {
		database.Exec(`CREATE TABLE shop_order (id bigint, item text)`)
		redis := asynq.RedisClientOpt{Addr: miniredis.RunT(t).Addr()}
		outbox, err := waybillasynq.NewOutbox(database.Open(waybill.NewRegistry("shop")), redis, asynq.Config{})
		if err != nil {
			t.Fatal(err)
		}
		defer outbox.Close()
		db := sqltx.NewDB(database.SQL())

		const insert = `INSERT INTO shop_order (id, item) VALUES (1, 'lamp')`
		exec := func(ctx context.Context) error {
			_, err := db.ExecContext(ctx, insert)
			return err
		}
		writes := map[string]func(context.Context) error{
			"ExecContext":   exec,
			"a nested InTx": func(ctx context.Context) error { return db.InTx(ctx, exec) },
			"PrepareContext": func(ctx context.Context) error {
				statement, err := db.PrepareContext(ctx, insert)
				if err != nil {
					return err
				}
				defer statement.Close()
				_, err = statement.ExecContext(ctx)
				return err
			},
		}
		// MySQL doesn't have RETURNING, or the placeholders of package shop.
		if stores.Pick(database, map[string]bool{"postgres": true, "sqlite": true, "mysql": false}) {
			queries := shop.New(db)
			writes["sqlc"] = func(ctx context.Context) error {
				return queries.PlaceOrder(ctx, shop.PlaceOrderParams{ID: 1, Item: "lamp"})
			}
			writes["QueryRowContext"] = func(ctx context.Context) error {
				return db.QueryRowContext(ctx, insert+" RETURNING id").Scan(new(int64))
			}
			writes["QueryContext"] = func(ctx context.Context) error {
				rows, err := db.QueryContext(ctx, insert+" RETURNING id")
				if err != nil {
					return err
				}
				for rows.Next() {
				}
				return rows.Err()
			}
		}
		count := func() (orders, tasks int) {
			if err := db.QueryRowContext(t.Context(), `SELECT count(*) FROM shop_order`).Scan(&orders); err != nil {
				t.Fatal(err)
			}
			return orders, database.Count("delivery")
		}

		refused := errors.New("the card was refused")
		for name, write := range writes {
			place := func(ctx context.Context) error {
				if err := write(ctx); err != nil {
					return err
				}
				_, err := outbox.TxOptional().EnqueueContext(ctx, asynq.NewTask("email:receipt", nil))
				return err
			}
			expect := func(how string, want int, wantErr error, run func() error) {
				ordersBefore, tasksBefore := count()
				err := run()
				orders, tasks := count()
				if orders != ordersBefore+want || tasks != tasksBefore+want || !errors.Is(err, wantErr) {
					t.Errorf("%s, %s: %d orders and %d tasks, want %d of each; the error is %v",
						name, how, orders-ordersBefore, tasks-tasksBefore, want, err)
				}
			}
			expect("without a transaction", 1, nil, func() error { return place(t.Context()) })
			expect("committed", 1, nil, func() error { return db.InTx(t.Context(), place) })
			expect("rolled back", 0, refused, func() error {
				return db.InTx(t.Context(), func(ctx context.Context) error { return cmp.Or(place(ctx), refused) })
			})
		}
	}, stores.Options{Shared: true})
}
