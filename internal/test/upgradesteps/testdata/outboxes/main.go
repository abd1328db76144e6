// Outboxes adds what only a Go program can to the shop in the current folder: the Asynq queues, the RabbitMQ message and
// the schedule with keys that the manual's command lines name. The test builds it with the last release.
//
//	outboxes REDIS_URL RABBITMQ_URL
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/hibiken/asynq"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	waybillamqp "github.com/waybill-go/waybill/backend/amqp"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store/sqlite"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx, reg := context.Background(), waybill.NewRegistry("shop")
	waybill.EveryKey(reg, "report", func(string, time.Time) (waybill.Event, error) { return waybill.Event{Name: "other"}, nil })
	st := must(sqlite.Open(ctx, "shop.db", reg))
	defer st.Close()
	config := asynq.Config{Queues: map[string]int{"default": 1, "crm": 1, "bulk": 1, "QUEUE": 1}}
	options := waybillasynq.OutboxOptions{Flows: &waybillasynq.Flows{"crm": {PerKey: waybill.Limit{Concurrency: 2}}}}
	tasks := must(waybillasynq.NewOutbox(st, must(asynq.ParseRedisURI(os.Args[1])), config, options))
	messages := must(waybillamqp.NewOutbox(st, os.Args[2]))

	tx, task := must(st.DB().Begin()), asynq.NewTask("email:receipt", nil)
	for queue := range config.Queues {
		must(tasks.Enqueue(ctx, waybill.FromSQL(tx), task, asynq.Queue(queue)))
	}
	must(tasks.Enqueue(ctx, waybill.FromSQL(tx), task, asynq.Queue("crm"), waybillasynq.Key("acme")))
	must(0, messages.Publish(ctx, waybill.FromSQL(tx), "", "orders", false, false, amqp.Publishing{MessageId: "order-77"}))
	must(0, schedule.Set(ctx, st, waybill.FromSQL(tx), "report", "acme", "@yearly"))
	must(0, tx.Commit())
}
