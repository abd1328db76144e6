package amqp

import (
	"context"
	"fmt"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"
)

// inspect returns the state of the queue, or an error if it does not exist. From RabbitMQ 4.2.6
// on, it needs a permission on the queue.
func (s *session) inspect(ctx context.Context, queue string) (state amqp.Queue, err error) {
	err = s.callAside(ctx, "inspect queue "+queue, func(channel *amqp.Channel) (err error) {
		state, err = channel.QueueDeclarePassive(queue, durable, autoDelete, exclusive, noWait, nil)
		return err
	})
	if code(err) == amqp.AccessRefused {
		err = fmt.Errorf("%w: let the user configure or read the queue (rabbitmqctl set_permissions); "+
			"RabbitMQ 4.2.6 and 4.3.0 accept only configure", err)
	}
	return state, err
}

// deletesItself reports whether a queue is auto-delete. It only returns an error if the user may not configure the queue.
//
// AMQP has no request for that, but RabbitMQ refuses a declaration by naming the first property that differs, and it
// compares durable and auto_delete first. One argument is invalid, so that the request can't create the queue, should
// that have just gone.
func (s *session) deletesItself(ctx context.Context, name string) (bool, error) {
	var err error
	for _, isDurable := range []bool{true, false} {
		err = s.callAside(ctx, "ask about queue "+name, func(channel *amqp.Channel) error {
			arguments := amqp.Table{"x-queue-type": "quorum", "x-quorum-initial-group-size": int32(-1)}
			_, err := channel.QueueDeclare(name, isDurable, false, exclusive, noWait, arguments)
			return err
		})
		if !strings.Contains(fmt.Sprint(err), "inequivalent arg 'durable'") {
			break
		}
	}
	if code(err) == amqp.AccessRefused {
		return false, err
	}
	return strings.Contains(fmt.Sprint(err), "inequivalent arg 'auto_delete'"), nil
}
