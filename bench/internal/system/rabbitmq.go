package system

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	waybillamqp "github.com/waybill-go/waybill/backend/amqp"
)

// RabbitOutbox is Waybill's Outbox for RabbitMQ.
var RabbitOutbox = System{Name: "waybill-outbox", Open: func(ctx context.Context, e *Env) (Instance, error) {
	if err := e.Subscribe(); err != nil {
		return Instance{}, err
	}
	st, err := e.OpenStore(ctx, waybill.NewRegistry("shop"))
	if err != nil {
		return Instance{}, err
	}
	outbox, err := waybillamqp.NewOutbox(st, e.AMQP, waybillamqp.OutboxOptions{Logger: log})
	return Instance{
		Add: func(ctx context.Context, tx pgx.Tx, o Order) error {
			return outbox.Publish(ctx, tx, "", e.Name, false, false, publishing(o))
		},
		AddSQL: func(ctx context.Context, tx *sql.Tx, o Order) error {
			return outbox.Publish(ctx, waybill.FromSQL(tx), "", e.Name, false, false, publishing(o))
		},
		Serve: outbox.Run,
	}, err
}}

// RabbitMQ is plain RabbitMQ. It publishes each message at once, and waits for its confirm.
var RabbitMQ = System{Name: "rabbitmq", OutsideTx: true, Open: func(_ context.Context, e *Env) (Instance, error) {
	channel, err := e.channel()
	if err != nil {
		return Instance{}, err
	}
	return Instance{
		Add: func(ctx context.Context, _ pgx.Tx, o Order) error {
			return publish(ctx, channel, e.Name, []amqp.Publishing{publishing(o)})
		},
		Serve: func(context.Context) error { return nil }, // Subscribe has started the consumer
	}, errors.Join(channel.Confirm(false), e.Subscribe())
}}

// These publish from memory on one channel. They wait for confirms after each message, or after 500.
var (
	ConfirmEach    = System{Name: "confirm-each", Open: openPublisher(1), Slow: true}
	ConfirmBatches = System{Name: "confirm-500", Open: openPublisher(500)}
)

func openPublisher(batch int) func(context.Context, *Env) (Instance, error) {
	return func(_ context.Context, e *Env) (Instance, error) {
		channel, err := e.channel()
		if err != nil {
			return Instance{}, err
		}
		var mu sync.Mutex
		var backlog []amqp.Publishing
		return Instance{
			Add: func(_ context.Context, _ pgx.Tx, o Order) error {
				mu.Lock()
				defer mu.Unlock()
				backlog = append(backlog, publishing(o))
				return nil
			},
			Serve: func(ctx context.Context) error {
				for messages := range slices.Chunk(backlog, batch) {
					if err := publish(ctx, channel, e.Name, messages); err != nil {
						return err
					}
				}
				return nil
			},
		}, errors.Join(channel.Confirm(false), e.Subscribe())
	}
}

func publishing(o Order) amqp.Publishing {
	return amqp.Publishing{DeliveryMode: amqp.Persistent, Body: o.JSON()}
}

func publish(ctx context.Context, channel *amqp.Channel, queue string, messages []amqp.Publishing) (err error) {
	confirms := make([]*amqp.DeferredConfirmation, len(messages))
	for i, message := range messages {
		if confirms[i], err = channel.PublishWithDeferredConfirmWithContext(ctx, "", queue, false, false, message); err != nil {
			return err
		}
	}
	for _, confirm := range confirms {
		if acked, _ := confirm.WaitContext(ctx); !acked && ctx.Err() == nil {
			return errors.New("RabbitMQ refused a message")
		}
	}
	return nil
}

// Subscribe declares the quorum queue e.Name, and calls e.Job for each of its messages.
func (e *Env) Subscribe() error {
	channel, err := e.declareQueue()
	if err != nil {
		return err
	}
	if e.Acks {
		if err := channel.Qos(200, 0, false); err != nil {
			return err
		}
	}
	messages, err := channel.Consume(e.Name, "", !e.Acks, false, false, false, nil)
	if err != nil {
		return err
	}
	go func() {
		for message := range messages {
			if e.handle(message.Body); e.Acks {
				_ = message.Ack(false) // it fails only after the connection has closed
			}
		}
	}()
	return nil
}

func (e *Env) declareQueue() (*amqp.Channel, error) {
	e.DeleteAtEnd(e.AMQP, e.Name)
	channel, err := e.channel()
	if err != nil {
		return nil, err
	}
	_, err = channel.QueueDeclare(e.Name, true, false, false, false, amqp.Table{amqp.QueueTypeArg: amqp.QueueTypeQuorum})
	return channel, err
}

// channel opens a connection that lasts until the end of the run.
func (e *Env) channel() (*amqp.Channel, error) {
	if _, err := amqp.ParseURI(e.AMQP); err != nil { // it may contain the password
		return nil, errors.New("the URL of RabbitMQ is not valid")
	}
	conn, err := amqp.Dial(e.AMQP)
	if err != nil {
		return nil, err
	}
	e.OnEnd(func(context.Context) error { return conn.Close() })
	return conn.Channel()
}
