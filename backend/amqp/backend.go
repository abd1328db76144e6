// Package amqp connects Waybill to RabbitMQ. You can use it in three ways:
//
//   - If your program publishes its own messages to its own exchanges, use an [Outbox]. It makes publishing part of
//     your database transaction, and your consumers don't change. See docs/from-rabbitmq.md.
//   - If your program consumes one of its own queues, use an [Inbox]. It stores each message once as an event, so that
//     your receivers can retry the work. See docs/rabbitmq-inbox.md.
//   - If your program fires events to Waybill's receivers, get a [Backend] from [Open] and pass it to [bridge.Run].
//     RabbitMQ then carries the ids of the deliveries to the workers. See docs/backends/rabbitmq.md.
//
// The Backend uses persistent messages, durable queues and publisher confirms. It only declares a queue's type, so that
// operators can set everything else with a policy.
//
// After any failure, this package closes the connection and opens a new one. It doesn't use the client library's
// automatic recovery, because after a recovery, an acknowledgement could apply to the wrong message.
//
// RabbitMQ 3.10 can lose a quorum queue if the server is killed within seconds of declaring it. If that happens,
// deliveries wait until you run "rabbitmqctl delete_queue".
//
// # Messages of other programs
//
// If a worker finds another program's message in a lane's queue, it puts the message back after at least a second. A
// quorum queue drops a message that is put back too often, so from the second time on, the worker publishes a copy to
// the end of the queue instead. A crash at that moment can leave both the message and its copy. The copy keeps the
// original exchange, routing key and user id in the headers waybill-exchange, waybill-routing-key and waybill-user-id.
//
// # Source files
//
// The files backend_*.go implement the Backend, outbox_*.go the Outbox, and inbox_*.go the Inbox. They share the
// connection handling in connection_*.go.
//
// [bridge.Run]: https://pkg.go.dev/github.com/waybill-go/waybill/bridge#Run
package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/base/optional"
)

// Backend is a connection to RabbitMQ. All queues share one connection for publishing and
// one for measuring. Each Consume has its own. They are separate, because a RabbitMQ without
// free memory or disk space blocks connections that publish.
type Backend struct {
	dialer     *dialer
	log        *slog.Logger
	queueType  string
	ackAfter   time.Duration
	publishers *shared
	inspectors *shared
	declaring  chan struct{} // has one element while a queue is declared
	consumers  atomic.Int64  // running calls of Consume
	warned     sync.Map      // names of queues that were declared with other arguments
	readable   sync.Map      // names of queues that Check has subscribed to since the last failure of Consume
}

var (
	_ backend.TaskBackend = (*Backend)(nil)
	_ backend.Depther     = (*Backend)(nil)
	_ backend.Checker     = (*Backend)(nil)
)

// Options are optional properties of a Backend.
type Options struct {
	Classic bool // use classic queues instead of quorum queues
	Logger  *slog.Logger
}

// Open returns a Backend for an amqp:// or amqps:// URL. The URL can have several hosts,
// separated by commas. Open does not connect.
func Open(url string, opts ...Options) (*Backend, error) {
	nodes, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	options, err := optional.One(opts)
	if err != nil {
		return nil, err
	}
	b := &Backend{
		dialer: &dialer{nodes: nodes}, log: cmp.Or(options.Logger, slog.Default()).With("backend", "amqp"),
		queueType: "quorum", ackAfter: ackAfter, declaring: make(chan struct{}, 1),
	}
	if options.Classic {
		b.queueType = "classic"
	}
	b.publishers = b.shared("publish")
	b.inspectors = b.shared("inspect")
	return b, nil
}

var errClosed = errors.New("the connection to RabbitMQ was closed by this program")

// Close closes the connections after the calls that use them have returned. Each Consume
// closes its own connection.
func (b *Backend) Close() error {
	b.publishers.close()
	b.inspectors.close()
	return nil
}

// The flags of the client library that all requests of this package have in common.
const (
	durable    = true
	autoDelete = false
	exclusive  = false
	noWait     = false
)

// declare creates the queue if it does not exist. It accepts an existing queue with other
// arguments, even if this user may not declare queues.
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
			b.log.WarnContext(ctx, "the queue exists with different arguments, which remain unchanged",
				"queue", queue, "error", err)
		}
	}
	return nil
}

// Depth counts the waiting messages. Without any message and subscribed slot the number is
// unknown, because RabbitMQ also returns 0 for both if the leader of a quorum queue is slow. It
// is also unknown for a missing queue, because its node may be down.
func (b *Backend) Depth(ctx context.Context, queue string) (depth backend.Depth, err error) {
	connectErr := b.inspectors.use(ctx, func(p *publisher) {
		var state amqp.Queue
		state, err = p.inspect(ctx, queue)
		switch {
		case code(err) == amqp.NotFound:
			err = nil
		case err == nil && state.Messages+state.Consumers > 0:
			depth.Ready = &state.Messages
		}
	})
	if connectErr != nil {
		err = connectErr
	}
	if err != nil {
		return backend.Depth{}, fmt.Errorf("depth of queue %s: %w", queue, err)
	}
	return depth, nil
}
