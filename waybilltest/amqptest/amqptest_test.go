package amqptest_test

import (
	"database/sql"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/waybilltest/amqptest"
)

func TestMessages(t *testing.T) {
	t.Parallel()
	ctx, st := t.Context(), waybilltest.SQLite(t, waybill.NewRegistry("shop"))
	outbox, err := amqp.NewOutbox(st, "amqp://unused.invalid")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := st.FireNow(ctx, waybill.Event{Name: "other", Payload: []byte("{}")}); err != nil {
		t.Fatal(err)
	}
	msg := amqp091.Publishing{Body: []byte{0, 0xff}, Priority: 3, Headers: amqp091.Table{"tries": int32(2)}}
	publisher := outbox.TxOptional()
	for key, end := range map[string]func(*sql.Tx) error{"committed": (*sql.Tx).Commit, "rolled back": (*sql.Tx).Rollback} {
		tx, err := st.DB().BeginTx(ctx, nil)
		if err != nil {
			t.Fatal(err)
		}
		inTx := waybill.WithTx(ctx, waybill.FromSQL(tx))
		if err := errors.Join(publisher.PublishWithContext(inTx, "shop", key, true, false, msg), end(tx)); err != nil {
			t.Fatal(err)
		}
		if publisher.PublishWithContext(inTx, "shop", "late", true, false, msg) == nil {
			t.Error("published in a transaction that has ended")
		}
	}
	if err := publisher.PublishWithContext(ctx, "", "alone", false, false, msg); err != nil {
		t.Fatal(err)
	}
	waybilltest.Deliver(t, st)
	want := []amqptest.Message{{Exchange: "shop", Key: "committed", Mandatory: true, Publishing: msg}, {Key: "alone", Publishing: msg}}
	if diff := cmp.Diff(want, amqptest.Messages(t, st)); diff != "" {
		t.Error(diff)
	}
}
