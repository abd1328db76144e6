package amqp

import (
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/budget"
	"github.com/waybill-go/waybill/store/postgres"
)

func TestBudgetOfTheOutbox(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		meter, rabbit := budget.New(t), new(peer)
		st, err := postgres.Open(t.Context(), meter.Pool, waybill.NewRegistry("shop"))
		if err != nil {
			t.Fatal(err)
		}
		outbox, err := NewOutbox(st, "amqp://peer", OutboxOptions{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		connection := rabbit.open(t, "amqp")
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() {
			if err := outbox.runOn(t.Context(), connection); err != nil {
				t.Error(err)
			}
		})

		message := amqp.Publishing{Body: []byte(`"` + strings.Repeat("n", 200) + `"`)}
		publish := func(tx pgx.Tx) error { return outbox.Publish(t.Context(), tx, "", "mails", false, false, message) }
		meter.Check(budget.Cost{Statements: 5.16, RoundTrips: 3.72, Allocations: 282}, publish, func() int { return rabbit.count(methodPublish) })
	})
}
