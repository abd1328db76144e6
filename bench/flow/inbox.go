package main

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	rabbit "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/store"
)

// inbox stores a backlog of RabbitMQ messages as events. No deliveries run alongside them.
func (b bench) inbox(ctx context.Context) ([]result, error) {
	n := b.scaled(20_000)
	trial := func(consume func(context.Context, store.Store, string) error) func() (float64, error) {
		return func() (rate float64, err error) {
			err = b.with(ctx, setup{queue: rabbitQueue}, func(p *program) error {
				if err := b.fillQueue(p.queueName(), n); err != nil {
					return err
				}
				st := &countingStore{Store: p.store}
				consuming, stop := context.WithCancel(ctx)
				stopped := make(chan error)
				began := time.Now()
				go func() { stopped <- consume(consuming, st, p.queueName()) }()
				err := await(ctx, "events", 2*time.Millisecond, func() (int64, error) { return int64(n) - st.fired.Load(), nil })
				rate = float64(n) / time.Since(began).Seconds()
				stop()
				return errors.Join(err, <-stopped)
			})
			return rate, err
		}
	}
	rates, err := b.alternate(trial(b.runInbox), trial(b.consumeOneByOne))
	return []result{{
		What: "messages a second that an Inbox stores", Value: rates[0],
		Against: "a transaction for each message", Base: rates[1], AtLeast: 3,
	}}, err
}

// countingStore counts the events that FireAll has committed.
type countingStore struct {
	store.Store
	fired atomic.Int64
}

func (c *countingStore) FireAll(ctx context.Context, events ...any) ([]int64, error) {
	ids, err := c.Store.FireAll(ctx, events...)
	if err == nil {
		c.fired.Add(int64(len(ids)))
	}
	return ids, err
}

func (b bench) withChannel(f func(*rabbit.Channel) error) error {
	conn, err := rabbit.Dial(b.amqp)
	if err != nil {
		return errors.New("RabbitMQ does not answer") // the error can quote the password
	}
	defer conn.Close()
	channel, err := conn.Channel()
	if err != nil {
		return err
	}
	return f(channel)
}

func (b bench) fillQueue(queue string, n int) error {
	return b.withChannel(func(channel *rabbit.Channel) error {
		_, err := channel.QueueDeclare(queue, true, false, false, false, rabbit.Table{rabbit.QueueTypeArg: "quorum"})
		if err := errors.Join(err, channel.Confirm(false)); err != nil {
			return err
		}
		for i := 1; i <= n; i++ {
			body, _ := json.Marshal(jobOf(i))
			message := rabbit.Publishing{MessageId: strconv.Itoa(i), Body: body}
			confirm, err := channel.PublishWithDeferredConfirm("", queue, false, false, message)
			if err != nil {
				return err
			}
			if (i%500 == 0 || i == n) && !confirm.Wait() {
				return errors.New("RabbitMQ has refused a message")
			}
		}
		return nil
	})
}

func jobEvent(message rabbit.Delivery) waybill.Event {
	return waybill.Event{Name: "job", Payload: message.Body}
}

func (b bench) runInbox(ctx context.Context, st store.Store, queue string) error {
	event := func(message rabbit.Delivery) (any, error) { return jobEvent(message), nil }
	inbox, err := amqp.NewInbox(st, b.amqp, queue, event, amqp.InboxOptions{Logger: log})
	if err != nil {
		return err
	}
	return inbox.Run(ctx)
}

// consumeOneByOne is the consumer that a team would write itself.
func (b bench) consumeOneByOne(ctx context.Context, st store.Store, queue string) error {
	return b.withChannel(func(channel *rabbit.Channel) error {
		if err := channel.Qos(200, 0, false); err != nil {
			return err
		}
		messages, err := channel.ConsumeWithContext(ctx, queue, "", false, false, false, false, nil)
		if err != nil {
			return err
		}
		for message := range messages {
			if _, err := st.FireAll(ctx, waybill.Envelope{Event: jobEvent(message), DedupeKey: message.MessageId}); err != nil {
				return err
			}
			if err := message.Ack(false); err != nil {
				return err
			}
		}
		return nil
	})
}
