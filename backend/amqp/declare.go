package amqp

import (
	"context"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"
)

// The flags of the client library that all requests of this package have in common.
const (
	durable    = true
	autoDelete = false
	exclusive  = false
	noWait     = false
)

// declare creates the queue if it does not exist. It accepts an existing queue with other
// arguments, also if this user may not declare queues.
func (b *Backend) declare(ctx context.Context, s *session, queue string) error {
	// If two connections declare a new quorum queue at the same time, RabbitMQ 3.10 closes
	// one of them with an internal error.
	select {
	case b.declaring <- struct{}{}:
		defer func() { <-b.declaring }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	err := s.callAside(ctx, "declare queue "+queue, func(channel *amqp.Channel) error {
		arguments := amqp.Table{amqp.QueueTypeArg: b.queueType}
		_, err := channel.QueueDeclare(queue, durable, autoDelete, exclusive, noWait, arguments)
		return err
	})
	if err == nil || !s.alive() {
		return err
	}
	switch _, lookErr := s.inspect(ctx, queue); {
	case code(lookErr) == amqp.AccessRefused: // the queue may exist
		return lookErr
	case lookErr != nil && code(err) == amqp.AccessRefused:
		return fmt.Errorf("%w: create the queue, or let the user configure it (rabbitmqctl set_permissions)", err)
	case lookErr != nil:
		return err
	}
	if code(err) == amqp.PreconditionFailed {
		if _, warned := b.warned.LoadOrStore(queue, true); !warned {
			b.log.WarnContext(ctx, "the queue exists with other arguments, which remain unchanged",
				"queue", queue, "error", err)
		}
	}
	return nil
}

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
