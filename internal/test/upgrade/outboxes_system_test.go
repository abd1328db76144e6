//go:build system || soak

package upgrade_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

const binaryPayload = "\x00\xff no JSON"

// Formats 3 and 4 have a task and a message that were not sent. Format 4 also has ordered tasks.
func TestRecordedOutboxes(t *testing.T) {
	t.Parallel()
	for format, ordered := range map[int][]string{3: nil, 4: {"user:create", "user:update", "user:delete"}} {
		t.Run(fmt.Sprint("format ", format), func(t *testing.T) {
			onOlderStoresOnTheWallClock(t, func(b *testBundle) {
				b.load(format).migrate()
				b.options.Registry = waybill.NewRegistry("shop")
				st := b.open()
				afterTheRecording(st)
				b.expectTasks(st, ordered)
				b.expectMessage(st)
			})
		})
	}
}

// background runs an outbox until the test ends.
func (b *testBundle) background(run func(context.Context) error) {
	ended := make(chan error, 1)
	go func() { ended <- run(b.Context()) }()
	b.Cleanup(func() {
		poll.Until(b, "the outbox has stopped", func() bool { return len(ended) > 0 })
		b.must(<-ended)
	})
}

func (b *testBundle) expectTasks(st store.Store, ordered []string) {
	redis, err := hibiken.ParseRedisURI(services.OwnRedis(b).URL)
	b.must(err)
	config := hibiken.Config{
		Queues:   map[string]int{"default": 1, "users": 1},
		LogLevel: hibiken.FatalLevel, TaskCheckInterval: 20 * time.Millisecond,
	}
	options := asynq.OutboxOptions{Logger: quiet, Flows: &asynq.Flows{"users": {Ordered: true}}}
	outbox, err := asynq.NewOutbox(st, redis, config, options)
	b.must(err)

	mails, users := make(chan string, 10), make(chan string, 10)
	mux := hibiken.NewServeMux()
	mux.HandleFunc("mail:send", func(ctx context.Context, task *hibiken.Task) error {
		id, _ := hibiken.GetTaskID(ctx)
		retries, _ := hibiken.GetMaxRetry(ctx)
		mails <- fmt.Sprintf("%s %d %s %s", id, retries, task.Headers()["tenant"], task.Payload())
		return nil
	})
	mux.HandleFunc("user:", func(_ context.Context, task *hibiken.Task) error {
		users <- task.Type()
		return nil
	})
	server := hibiken.NewServer(redis, config)
	b.must(server.Start(outbox.Handler(mux)))
	b.Cleanup(server.Shutdown)
	b.background(outbox.Run)

	poll.Until(b, "the tasks have run", func() bool { return len(mails) > 0 && len(users) >= len(ordered) })
	b.equal("task", <-mails, "task-1 3 ü "+binaryPayload)
	for _, want := range ordered {
		b.equal("ordered task", <-users, want)
	}
}

func (b *testBundle) expectMessage(st store.Store) {
	url := services.RabbitMQ(b)
	conn, err := amqp091.Dial(url)
	b.must(err)
	defer conn.Close()
	channel, err := conn.Channel()
	b.must(err)
	_, err = channel.QueueDeclare("orders", true, false, false, false, nil)
	b.must(err)
	outbox, err := amqp.NewOutbox(st, url, amqp.OutboxOptions{Logger: quiet})
	b.must(err)
	b.background(outbox.Run)

	var got amqp091.Delivery
	poll.Until(b, "the message has arrived", func() (found bool) {
		got, found, err = channel.Get("orders", true)
		b.must(err)
		return found
	})
	b.equal("message", []any{got.MessageId, got.Headers["shop"], string(got.Body)}, []any{"order-1", int32(7), binaryPayload})
}
