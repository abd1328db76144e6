package amqp

import (
	"context"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
)

// Publisher publishes messages. A program chooses one of three when it starts:
//
//	channel               sends to RabbitMQ at once
//	outbox                records in the context's transaction, and returns an error without one
//	outbox.TxOptional()   records in the context's transaction, or else in its own
type Publisher interface {
	PublishWithContext(
		ctx context.Context, exchange, key string, mandatory, immediate bool, msg amqp.Publishing,
	) error
}

var (
	_ Publisher = (*amqp.Channel)(nil)
	_ Publisher = (*Outbox)(nil)
)

// TxOptional returns a Publisher that uses the transaction of waybill.WithTx if the context has one.
// Otherwise it calls PublishNow. So a message survives a rollback if its caller forgets WithTx.
func (o *Outbox) TxOptional() Publisher { return txOptional{o} }

type txOptional struct{ outbox *Outbox }

func (p txOptional) PublishWithContext(
	ctx context.Context, exchange, key string, mandatory, immediate bool, msg amqp.Publishing,
) error {
	if waybill.TxFrom(ctx) == nil {
		return p.outbox.PublishNow(ctx, exchange, key, mandatory, immediate, msg)
	}
	return p.outbox.PublishWithContext(ctx, exchange, key, mandatory, immediate, msg)
}
