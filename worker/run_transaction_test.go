package worker_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/internal/text/visible"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// anyTx is a pgx.Tx or a *sql.Tx.
type anyTx struct {
	*testing.T
	tx   any
	pool *pgxpool.Pool // nil with SQLite
}

func (a anyTx) exec(ctx context.Context, text string) (err error) {
	if tx, ok := a.tx.(pgx.Tx); ok {
		_, err = tx.Exec(ctx, text)
	} else {
		_, err = a.tx.(*sql.Tx).ExecContext(ctx, text)
	}
	return err
}

func (a anyTx) commit() error {
	if tx, ok := a.tx.(pgx.Tx); ok {
		return tx.Commit(a.Context())
	}
	return a.tx.(*sql.Tx).Commit()
}

func statement(text string) func(anyTx) error {
	return func(a anyTx) error { return a.exec(a.Context(), text) }
}

func then(first, second func(anyTx) error) func(anyTx) error {
	return func(a anyTx) error { return errors.Join(first(a), second(a)) }
}

func TestCommitOfAReceiverWritesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "a", Event: "a", TxType: "pgx.Tx", RunTx: func(_ context.Context, tx any, _ *waybill.Delivery) error {
			return then(statement("CREATE TABLE stock ()"), anyTx.commit)(anyTx{T: t, tx: tx})
		}})
		db := stores.Postgres(t)
		deliverOne(t, db.Open(reg), "a")
		db.Exec("CREATE TABLE stock ()")
	})
}

// Another attempt would repeat what the receiver has committed. That isn't so if it returns an error after a rollback.
func TestAReceiverThatEndsItsTransactionIsNotRetried(t *testing.T) {
	t.Parallel()
	rollBack := func(a anyTx) error { return errors.Join(a.tx.(*sql.Tx).Rollback(), errors.New("out of stock")) }
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		db.Exec("CREATE TABLE bookings (id integer)")
		ends := map[string]func(anyTx) error{"commit": anyTx.commit, "statement": statement("COMMIT"), "rollback": rollBack}
		if db.Name == "mysql" {
			ends["ddl"] = statement("CREATE TABLE staging (id integer)")
		}
		reg := waybill.NewRegistry("shop")
		for name, end := range ends {
			reg.Add(waybill.Receiver{Key: name, Event: name, TxType: "*sql.Tx", RunTx: func(_ context.Context, tx any, _ *waybill.Delivery) error {
				return then(statement("INSERT INTO bookings VALUES (1)"), end)(anyTx{T: t, tx: tx})
			}})
		}
		st := db.Open(reg)
		for name := range ends {
			got := deliverOne(t, st, name)
			if name == "rollback" {
				if got.Status != waybill.Pending {
					t.Errorf("after a rollback and an error, the delivery is %s", got.Status)
				}
			} else if got.Status != waybill.Failed || !strings.Contains(visible.Error(got.LastError), "its writes may be saved") {
				t.Errorf("%s: the delivery is %s, with the error %q", name, got.Status, got.LastError)
			}
		}
	}, stores.Options{Shared: true})
}

// deliverOne fires an event, and runs the receiver of the same name once.
func deliverOne(t *testing.T, st store.Store, name string) store.Delivery {
	t.Helper()
	if _, err := st.FireAll(t.Context(), waybill.Event{Name: name, Payload: []byte(`{}`)}); err != nil {
		t.Fatal(err)
	}
	rows, err := st.Claim(t.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{name}, Limit: 1, Lease: time.Minute})
	if err != nil || len(rows) != 1 {
		t.Fatalf("claimed %d rows, %v", len(rows), err)
	}
	logger, log := logtest.New()
	b := &testBundle{T: t, log: log, config: worker.Config{Store: st, Slots: 1, Logger: logger}}
	b.start()
	b.deliver(t.Context(), rows[0].Message)
	b.stop()
	found, err := st.Deliveries(t.Context(), store.Filter{IDs: []int64{rows[0].DeliveryID}})
	if err != nil || len(found) != 1 {
		t.Fatalf("found %+v, %v", found, err)
	}
	return found[0]
}
