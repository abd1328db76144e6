package amqptest_test

import (
	"fmt"

	"github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/examplet"
	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/waybilltest/amqptest"
)

func ExampleMessages() {
	t := examplet.New() // in a real test, t is the parameter
	defer t.End()

	st := waybilltest.SQLite(t, waybill.NewRegistry("shop"))
	outbox, err := amqp.NewOutbox(st, "amqp://localhost") // it never connects, because the test doesn't call Run
	if err != nil {
		t.Fatal(err)
	}

	// Call the code under test here.
	if err := outbox.PublishNow(t.Context(), "orders", "order.placed", false, false, amqp091.Publishing{}); err != nil {
		t.Fatal(err)
	}

	for _, message := range amqptest.Messages(t, st) {
		fmt.Println(message.Exchange, message.Key)
	}
	// Output: orders order.placed
}
