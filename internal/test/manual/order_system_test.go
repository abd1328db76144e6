//go:build system || soak

package manual_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqltx"
)

func book(ctx context.Context, db *sqltx.DB, st store.Store, event AccountEvent) error {
	return db.InTx(ctx, func(ctx context.Context) error {
		// This UPDATE locks the account's row, so other requests for that account wait here until we commit.
		if err := updateBalance(ctx, db, event.Account()); err != nil {
			return err
		}
		_, err := st.Fire(ctx, waybill.TxFrom(ctx), event)
		return err
	})
}

// updateKey has the function that stands in for updateBalance in one request.
type updateKey struct{}

func updateBalance(ctx context.Context, db *sqltx.DB, account string) error {
	return ctx.Value(updateKey{}).(func(context.Context, *sqltx.DB, string) error)(ctx, db, account)
}

// The request that begins first commits last. If it fired before its update, the ledger would get it first.
func TestExampleOfOrderWithoutTheReceiver(t *testing.T) {
	t.Parallel()
	checkExample(t, "order_system_test.go", "order.md", "## If the program that fires doesn't have the receiver")
	stores.EachServer(t, func(t *testing.T, db *stores.Database) {
		var mu sync.Mutex
		var posted []AccountEvent
		worker := waybill.NewRegistry("shop")
		declareLedger(worker, func(_ context.Context, event AccountEvent) error {
			mu.Lock()
			defer mu.Unlock()
			posted = append(posted, event)
			return nil
		})
		runWorker := func() {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if err := bridge.Run(ctx, db.Open(worker), local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)}); err != nil {
				t.Fatal(err)
			}
		}
		runWorker() // it records the receiver

		api := waybill.NewRegistry("shop")
		waybill.Declare[Deposited](api, "account.deposited")
		waybill.Declare[Withdrawn](api, "account.withdrawn")
		st, app := db.Open(api), sqltx.NewDB(db.SQL())
		db.Exec(`CREATE TABLE #accounts (id varchar(10) PRIMARY KEY, balance integer)`)
		db.Exec(`INSERT INTO #accounts VALUES ('ada', 0), ('bob', 0)`)
		var requests sync.WaitGroup
		request := func(event AccountEvent, start, beforeUpdate, afterUpdate time.Duration) {
			update := func(ctx context.Context, app *sqltx.DB, account string) error {
				time.Sleep(beforeUpdate)
				defer time.Sleep(afterUpdate)
				_, err := app.ExecContext(ctx, fmt.Sprintf(`UPDATE %saccounts SET balance = balance + 1 WHERE id = '%s'`, db.Prefix, account))
				return err
			}
			requests.Go(func() {
				time.Sleep(start)
				if err := book(context.WithValue(t.Context(), updateKey{}, update), app, st, event); err != nil {
					t.Error(err)
				}
			})
		}
		for account, holdsLockFor := range map[string]time.Duration{"ada": 0, "bob": 2 * time.Second} {
			request(Withdrawn{account}, 0, 2*time.Second, 0)
			request(Deposited{account}, time.Second, 0, holdsLockFor)
		}
		requests.Wait()

		runWorker()
		for _, account := range []string{"ada", "bob"} {
			got := slices.DeleteFunc(slices.Clone(posted), func(e AccountEvent) bool { return e.Account() != account })
			if want := []AccountEvent{Deposited{account}, Withdrawn{account}}; !slices.Equal(got, want) {
				t.Errorf("the ledger has got %#v, want %#v", got, want)
			}
		}
	}, stores.Options{Shared: true})
}
