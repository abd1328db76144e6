//go:build system || soak

package compat

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5/pgxpool"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// bodyFacts returns one fact for each key of a JSON object, or one for any other text.
func bodyFacts(prefix string, body []byte) []string {
	var fields map[string]json.RawMessage
	if json.Unmarshal(body, &fields) != nil {
		return []string{prefix + "=" + string(body)}
	}
	var facts []string
	for name, value := range fields {
		facts = append(facts, fmt.Sprintf("%s %s=%s", prefix, name, value))
	}
	return facts
}

// background runs an outbox until the test ends.
func background(t *testing.T, run func(context.Context) error) {
	ended := make(chan error, 1)
	go func() { ended <- run(t.Context()) }()
	t.Cleanup(func() {
		poll.Until(t, "the outbox has stopped", func() bool { return len(ended) > 0 })
		check(t, <-ended)
	})
}

// storedFacts describes the only event of an outbox, because another release may have to send it.
func storedFacts(t *testing.T, st store.Store) []string {
	t.Helper()
	events, err := st.Events(t.Context(), store.EventFilter{})
	check(t, err)
	facts := []string{"stored name=" + events[0].Name, "stored payload=" + string(events[0].Payload)}
	for name, value := range events[0].Headers {
		facts = append(facts, bodyFacts("stored header "+name, []byte(value))...)
	}
	return facts
}

func emptyRedis(t *testing.T) string {
	return "redis://" + miniredis.RunT(t).Addr() + "?read_timeout=10s"
}

func nextTask(t *testing.T, url, queue string) *hibiken.TaskInfo {
	t.Helper()
	connection, err := hibiken.ParseRedisURI(url)
	check(t, err)
	inspector := hibiken.NewInspector(connection)
	defer inspector.Close()
	var tasks []*hibiken.TaskInfo
	poll.Until(t, "a task in "+queue, func() bool {
		tasks, _ = inspector.ListPendingTasks(queue) // fails until the queue exists
		return len(tasks) > 0
	})
	return tasks[0]
}

func TestCompatibleAsynq(t *testing.T) {
	t.Parallel()
	url, name := emptyRedis(t), openStore(t).Info().Queue("mail")
	queue, err := asynq.Open(url)
	check(t, err)
	defer queue.Close()
	check(t, queue.Enqueue(t.Context(), name, []waybill.Message{message}))
	task := nextTask(t, url, name)
	Check(t, "queue-asynq", slices.Concat(bodyFacts("payload", task.Payload), factsOf("header", task.Headers),
		factsOf("task", map[string]string{"queue": task.Queue, "type": task.Type, "id": task.ID})))
}

func TestCompatibleAsynqOutbox(t *testing.T) {
	t.Parallel()
	url, st := emptyRedis(t), openStore(t)
	connection, err := hibiken.ParseRedisURI(url)
	check(t, err)
	outbox, err := asynq.NewOutbox(st, connection, hibiken.Config{}, asynq.OutboxOptions{Logger: silent})
	check(t, err)
	outbox.Handler(hibiken.NewServeMux())
	_, err = outbox.EnqueueNow(t.Context(), hibiken.NewTask("mail:send", []byte(`{"id":1}`)),
		hibiken.TaskID("task-1"), hibiken.MaxRetry(3), hibiken.Timeout(time.Minute), hibiken.Retention(time.Hour))
	check(t, err)
	background(t, outbox.Run)
	task := nextTask(t, url, "default")
	events, err := st.Events(t.Context(), store.EventFilter{})
	check(t, err)
	rows, err := st.Lookup(t.Context(), []int64{1})
	check(t, err)

	facts := factsOf("task", map[string]string{"type": task.Type, "id": task.ID, "payload": string(task.Payload)})
	meanings := map[string]string{
		"1": "<the id>", rows[0].ClaimedBy: "<the relay>", events[0].UID: "<the UID of the event>",
		strconv.FormatInt(rows[0].ClaimedAt.UnixMicro(), 10): "<Unix microseconds>",
	}
	for name, value := range task.Headers {
		words := strings.Fields(value)
		for i, word := range words {
			words[i] = cmp.Or(meanings[word], word)
		}
		facts = append(facts, "header "+name+"="+strings.Join(words, " "))
	}
	Check(t, "outbox-asynq", append(facts, storedFacts(t, st)...))
}

func TestCompatibleRiver(t *testing.T) {
	t.Parallel()
	pool, err := pgxpool.New(t.Context(), services.Postgres(t))
	check(t, err)
	defer pool.Close()
	_, err = river.Migrate(t.Context(), pool, river.Options{Logger: silent})
	check(t, err)
	queue, err := river.Open(t.Context(), pool)
	check(t, err)
	defer queue.Close()
	check(t, queue.Enqueue(t.Context(), "waybill-mail", []waybill.Message{message}))
	var kind, name, args string
	check(t, pool.QueryRow(t.Context(), "SELECT kind, queue, args::text FROM river_job").Scan(&kind, &name, &args))
	Check(t, "queue-river", append(bodyFacts("args", []byte(args)), "job kind="+kind, "job queue="+name))
}

func openChannel(t *testing.T, url string) *amqp091.Channel {
	t.Helper()
	conn, err := amqp091.Dial(url)
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	channel, err := conn.Channel()
	check(t, err)
	return channel
}

func nextPublishing(t *testing.T, channel *amqp091.Channel, queue string) []string {
	t.Helper()
	var got amqp091.Delivery
	poll.Until(t, "a message in "+queue, func() bool {
		next, ok, err := channel.Get(queue, true)
		check(t, err)
		got = next
		return ok
	})
	delete(got.Headers, "x-delivery-count") // some versions of RabbitMQ add it
	return slices.Concat(bodyFacts("body", got.Body), factsOf("header", got.Headers), factsOf("property", map[string]any{
		"exchange": got.Exchange, "key": got.RoutingKey, "content-type": got.ContentType, "delivery-mode": got.DeliveryMode, "message-id": got.MessageId,
	}))
}

func TestCompatibleRabbitMQ(t *testing.T) {
	t.Parallel()
	url := services.RabbitMQ(t)
	queue, err := amqp.Open(url)
	check(t, err)
	defer queue.Close()
	check(t, queue.Enqueue(t.Context(), "waybill-mail", []waybill.Message{message}))
	Check(t, "queue-rabbitmq", nextPublishing(t, openChannel(t, url), "waybill-mail"))
}

func TestCompatibleRabbitMQOutbox(t *testing.T) {
	t.Parallel()
	url, st := services.RabbitMQ(t), openStore(t)
	channel := openChannel(t, url)
	_, err := channel.QueueDeclare("orders", true, false, false, false, nil)
	check(t, err)
	outbox, err := amqp.NewOutbox(st, url, amqp.OutboxOptions{Logger: silent})
	check(t, err)
	check(t, outbox.PublishNow(t.Context(), "", "orders", true, false, amqp091.Publishing{
		MessageId: "order-1", ContentType: "application/json", Headers: amqp091.Table{"shop": int32(7)}, Body: []byte(`{"id":1}`),
	}))
	background(t, outbox.Run)
	Check(t, "outbox-rabbitmq", append(nextPublishing(t, channel, "orders"), storedFacts(t, st)...))
}
