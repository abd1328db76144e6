// Package amqp uses RabbitMQ as the queue.
//
// Messages are persistent, queues are durable, and RabbitMQ confirms each message. Queues
// are declared only with their type, so that operators can set everything else by policy.
//
// After any failure the package closes the connection and opens a new one. It does not use
// the recovery of the client library, because an acknowledgement could then settle another
// message.
package amqp

import (
	"cmp"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill/backend"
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
	var options Options
	if len(opts) > 0 {
		options = opts[0]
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
