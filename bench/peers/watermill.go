package main

import (
	"context"

	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	"github.com/ThreeDotsLabs/watermill-sql/v4/pkg/sql"
	"github.com/ThreeDotsLabs/watermill/components/forwarder"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/bench/internal/system"
)

// Only the first has the guarantee of Waybill's Outbox. Without confirms, a failure of RabbitMQ loses messages.
var forwarders = []system.System{
	{Name: "watermill", Open: sqlForwarder{confirms: true}.open, Slow: true},
	{Name: "watermill-no-confirms", Open: sqlForwarder{}.open},
}

const topic = "outbox"

var log watermill.NopLogger

type sqlForwarder struct{ confirms bool }

func (f sqlForwarder) open(_ context.Context, e *system.Env) (system.Instance, error) {
	if err := e.Subscribe(); err != nil {
		return system.Instance{}, err
	}
	table, err := sql.NewSubscriber(sql.BeginnerFromPgx(e.Pool), sql.SubscriberConfig{
		SchemaAdapter: sql.DefaultPostgreSQLSchema{}, OffsetsAdapter: sql.DefaultPostgreSQLOffsetsAdapter{},
	}, log)
	if err != nil {
		return system.Instance{}, err
	}
	e.OnEnd(func(context.Context) error { return table.Close() })
	return system.Instance{
		Add: func(_ context.Context, tx pgx.Tx, o system.Order) error {
			inTx, err := sql.NewPublisher(sql.TxFromPgx(tx), sql.PublisherConfig{SchemaAdapter: sql.DefaultPostgreSQLSchema{}}, log)
			if err != nil {
				return err
			}
			outbox := forwarder.NewPublisher(inTx, forwarder.PublisherConfig{ForwarderTopic: topic})
			return outbox.Publish(e.Name, message.NewMessage(watermill.NewUUID(), o.JSON()))
		},
		Serve: func(ctx context.Context) error { return f.forward(ctx, table, e.AMQP) },
	}, table.SubscribeInitialize(topic)
}

func (f sqlForwarder) forward(ctx context.Context, table message.Subscriber, url string) error {
	config := amqp.NewDurableQueueConfig(url)
	config.Publish.ConfirmDelivery = f.confirms
	config.Publish.ChannelPoolSize = 1 // the default opens a channel for each message, which is slower
	publisher, err := amqp.NewPublisher(config, log)
	if err != nil {
		return err
	}
	defer publisher.Close()
	running, err := forwarder.NewForwarder(table, publisher, log, forwarder.Config{ForwarderTopic: topic})
	if err != nil {
		return err
	}
	return running.Run(ctx)
}
