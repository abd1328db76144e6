//go:build system || soak

// Package libraries_test tests each row of the table of libraries in docs/firing.md, on each database.
package libraries_test

import (
	"context"
	"database/sql/driver"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/google/uuid"
	"github.com/hibiken/asynq"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	waybillamqp "github.com/waybill-go/waybill/backend/amqp"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestTheManualShowsTheTestedLines(t *testing.T) {
	t.Parallel()
	_, table, _ := strings.Cut(string(must(os.ReadFile("../../../../docs/firing.md"))), "\n| library |")
	table, _, _ = strings.Cut(table, "\n\n")
	lines := regexp.MustCompile("(?m)^\\|[^|]+\\| `([^`]+)`").FindAllStringSubmatch(table, -1)
	if len(lines) < 10 {
		t.Errorf("the table has only %d libraries", len(lines))
	}
	tests := string(must(os.ReadFile("libraries_test.go")))
	for _, line := range lines {
		if !strings.Contains(tests, line[1]) {
			t.Errorf("no test has %s", line[1])
		}
	}
}

const insertOrder = `INSERT INTO shop_order (item) VALUES ('lamp')`

type testBundle struct {
	*stores.Database
	t        *testing.T
	store    stores.Store
	tasks    *waybillasynq.Outbox
	messages *waybillamqp.Outbox
}

func each(t *testing.T, test func(*testBundle)) {
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) { test(setup(t, db)) }, stores.Options{Shared: true})
}

func setup(t *testing.T, db *stores.Database) *testBundle {
	st := db.Open(waybill.NewRegistry("shop"))
	db.Exec(`CREATE TABLE shop_order (item text)`)
	tasks := must(waybillasynq.NewOutbox(st, asynq.RedisClientOpt{Addr: miniredis.RunT(t).Addr()}, asynq.Config{}))
	messages := must(waybillamqp.NewOutbox(st, "amqp://127.0.0.1")) // connects only in Run
	return &testBundle{db, t, st, tasks, messages}
}

// writeIn calls each kind of function that takes a transaction. If all succeed, there are three events and a batch.
func (b *testBundle) writeIn(tx waybill.Tx) []error {
	ctx, event := b.t.Context(), waybill.Event{Name: "order.placed", Payload: []byte("{}")}
	id, fired := b.store.Fire(ctx, tx, waybill.Envelope{Event: event, DedupeKey: uuid.NewString()})
	_, started := batch.Start(ctx, b.store, tx, event, []int64{max(id, 1)})
	_, enqueued := b.tasks.EnqueueContext(waybill.WithTx(ctx, tx), asynq.NewTask("mail", nil), asynq.TaskID(uuid.NewString()))
	return []error{fired, started, enqueued, b.messages.Publish(ctx, tx, "", "mail", false, false, amqp091.Publishing{})}
}

func (b *testBundle) count() (orders, written int) {
	if err := b.SQL().QueryRow(`SELECT count(*) FROM shop_order`).Scan(&orders); err != nil {
		b.t.Fatal(err)
	}
	return orders, b.Count("event") + b.Count("batch")
}

// A fireFunc writes in a transaction. Its error is the reason to roll back.
type fireFunc func(waybill.Tx) error

var errRefused = errors.New("the card was refused")

// expectTogether calls place twice. It must insert an order and call fire in one transaction, which commits the first
// time and rolls back the second time.
func (b *testBundle) expectTogether(place func(context.Context, fireFunc) error) {
	b.t.Helper()
	ordersBefore, writtenBefore := b.count()
	for _, want := range []error{nil, errRefused} {
		err := place(b.t.Context(), func(tx waybill.Tx) error {
			if err := errors.Join(b.writeIn(tx)...); err != nil {
				return err
			}
			return want
		})
		if !errors.Is(err, want) {
			b.t.Errorf("the transaction returned %v, want %v", err, want)
		}
		if orders, written := b.count(); orders != ordersBefore+1 || written != writtenBefore+4 {
			b.t.Errorf("after %v: %d orders and %d events and batches, want 1 and 4",
				want, orders-ordersBefore, written-writtenBefore)
		}
	}
}

func (b *testBundle) expectRefused(pool waybill.Tx) {
	b.t.Helper()
	_, before := b.count()
	for _, err := range b.writeIn(pool) {
		if err == nil || !strings.Contains(err.Error(), "is not a transaction") || strings.Contains(err.Error(), "FireNow") {
			b.t.Errorf("with a pool: %v", err)
		}
	}
	if _, after := b.count(); after != before {
		b.t.Errorf("%d events and batches were written outside a transaction", after-before)
	}
}

// end commits a transaction, or rolls it back if err is not nil.
func end(tx driver.Tx, err error) error {
	if err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
