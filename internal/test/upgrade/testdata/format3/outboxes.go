package main

import (
	"os"

	hibiken "github.com/hibiken/asynq"
	"github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/asynq"
)

func init() { additions = append(additions, fillOutboxes) }

func redis() hibiken.RedisConnOpt {
	return must(hibiken.ParseRedisURI(os.Getenv("WAYBILL_TEST_REDIS")))
}

// fillOutboxes records a task and a message, and sends neither.
func fillOutboxes(open opener) {
	st := open(waybill.NewRegistry())
	tasks := must(asynq.NewOutbox(st, redis(), hibiken.Config{}))
	task := hibiken.NewTaskWithHeaders("mail:send", []byte("\x00\xff no JSON"), map[string]string{"tenant": "ü"})
	must(tasks.EnqueueNow(ctx, task, hibiken.TaskID("task-1"), hibiken.MaxRetry(3)))

	messages := must(amqp.NewOutbox(st, os.Getenv("WAYBILL_TEST_AMQP")))
	must(0, messages.PublishNow(ctx, "", "orders", true, false, amqp091.Publishing{
		MessageId: "order-1", Headers: amqp091.Table{"shop": int32(7)}, Body: []byte("\x00\xff no JSON"),
	}))
}
