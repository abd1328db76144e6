//go:build system || soak

package manual_test

import (
	"context"
	"errors"
	"testing"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/waybilltest/asynqtest"
)

func confirmOrder(ctx context.Context, db *postgres.DB, st *postgres.Store, order OrderPlaced) error {
	return db.InTx(ctx, func(ctx context.Context) error {
		if _, err := db.Exec(ctx, "INSERT INTO orders (id) VALUES ($1)", order.ID); err != nil {
			return err
		}
		_, err := st.Fire(ctx, waybill.TxFrom(ctx), order)
		return err
	})
}

func TestTheOrderAndItsEventCommitTogether(t *testing.T) {
	t.Parallel()
	checkExample(t, "transactions_system_test.go", "transactions.md", "## Begin a transaction")
	database := stores.Postgres(t)
	database.Exec("CREATE TABLE orders (id bigint)")
	db := postgres.NewDB(database.Pool)
	declared := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](declared, "order.placed")
	undeclared, err := postgres.Open(t.Context(), database.Pool, waybill.NewRegistry("shop"))
	noError(t, err)
	if confirmOrder(t.Context(), db, undeclared, OrderPlaced{ID: 1}) == nil {
		t.Fatal("an event that isn't declared was accepted")
	}
	noError(t, confirmOrder(t.Context(), db, database.Open(declared).(*postgres.Store), OrderPlaced{ID: 2}))
	var orders int
	noError(t, db.QueryRow(t.Context(), "SELECT count(*) FROM orders").Scan(&orders))
	if events := database.Count("event"); orders != 1 || events != 1 {
		t.Errorf("got %d orders and %d events, want one of each", orders, events)
	}
}

// testing.md says that code with InTx can run in the transaction of waybilltest.Postgres.
func TestInTxRunsInTheTransactionOfATest(t *testing.T) {
	t.Parallel()
	database := stores.Postgres(t)
	database.Exec("CREATE TABLE orders (id bigint)")
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	st, tx := waybilltest.Postgres(t, database.Pool, reg)
	noError(t, confirmOrder(waybill.WithTx(t.Context(), tx), postgres.NewDB(database.Pool), st, OrderPlaced{ID: 1}))
	var committed int
	noError(t, database.Pool.QueryRow(t.Context(), "SELECT count(*) FROM orders").Scan(&committed))
	if fired := waybilltest.Fired[OrderPlaced](t, st); len(fired) != 1 || committed != 0 {
		t.Errorf("got the events %v and %d committed orders, want one event and no commit", fired, committed)
	}
}

func alert(ctx context.Context, tasks waybillasynq.Client, cause error) error {
	_, err := tasks.EnqueueContext(waybill.WithTx(ctx, nil), asynq.NewTask("alert", []byte(cause.Error())))
	return errors.Join(cause, err)
}

func TestOnlyTheAlertSurvivesAFailingReceiver(t *testing.T) {
	t.Parallel()
	checkExample(t, "transactions_system_test.go", "transactions.md", "## Leave the transaction")
	var tasks waybillasynq.Client
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.OnTx(reg, "card.charge", func(ctx context.Context, _ pgx.Tx, _ OrderPlaced) error {
		if _, err := tasks.EnqueueContext(ctx, asynq.NewTask("receipt", nil)); err != nil {
			return err
		}
		return alert(ctx, tasks, errors.New("the card was refused"))
	})
	st := stores.Postgres(t).Open(reg).(*postgres.Store)
	waybilltest.Use(t, st)
	outbox, err := waybillasynq.NewOutbox(st, asynqtest.Redis(t), asynq.Config{})
	noError(t, err)
	asynqtest.Serve(t, outbox, asynq.HandlerFunc(func(context.Context, *asynq.Task) error { return nil }))
	tasks = outbox.TxOptional()
	_, err = st.FireNow(t.Context(), OrderPlaced{ID: 1})
	noError(t, err)

	waybilltest.Deliver(t, st)
	if got := asynqtest.Tasks(t, st); len(got) != 1 || got[0].Type != "alert" {
		t.Errorf("got the tasks %+v, want only the alert", got)
	}
}
