// Package asynq connects Waybill with Asynq on Redis. It has three products.
//
// A [Backend] uses Asynq as the queue of Waybill's lanes. A message is an ordinary task, which Asynq's tools
// show. Asynq does not retry or archive it, because the row in the database has the outcome. If Redis loses
// messages, relays send them again.
//
// An [Outbox] is for a program that has its own Asynq tasks, handlers and servers. It makes enqueueing a task
// part of a database transaction.
//
// An [Inspector] replaces asynq.Inspector in such a program. It also sees the tasks in the database.
//
// The files begin with the name of their product. The files legacy_*.go handle what earlier releases have
// left. Only package internal/layout has Asynq's Redis keys, scripts and encodings.
//
// The constructors return an error if the program is built with a release of Asynq that keeps its tasks in
// another way. The error names the tested versions.
package asynq

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/connect/redisconn"
)

// Backend is a connection to Asynq's queues.
//
// The files follow a message: backend_enqueue.go sends it, and backend_consume.go receives it.
// An idle consumer waits for backend_group.go.
type Backend struct {
	redisClient
	checkInterval time.Duration
	log           *slog.Logger
	consuming     atomic.Int64 // calls of Consume
	settingsRead  atomic.Bool  // by Check

	joining sync.Mutex
	group   *group // nil without a call of Consume
}

var (
	_ backend.TaskBackend = (*Backend)(nil)
	_ backend.Depther     = (*Backend)(nil)
	_ backend.Checker     = (*Backend)(nil)
)

// Options are optional properties of a Backend.
type Options struct {
	// CheckInterval is the time between two polls of an idle worker. Defaults to 100ms.
	// Polls find the messages that came without a notification.
	CheckInterval time.Duration
	Logger        *slog.Logger
}

// requestTimeout limits each request to Redis.
const requestTimeout = 5 * time.Second

// Open returns a Backend for one of these URLs. It does not connect.
//
//	redis://user:password@host:6379/0
//	redis-sentinel://user:password@host1,host2/0?master=NAME
//	redis-cluster://user:password@host1,host2
//
// For TLS, write rediss instead of redis. The parameters cacertfile, certfile and keyfile name a
// private authority and a client certificate. Others, such as ?read_timeout=4s, are those of go-redis.
func Open(url string, opts ...Options) (*Backend, error) {
	client, err := redisconn.Open(url)
	if err != nil {
		return nil, fmt.Errorf("asynq: %w", err)
	}
	return newBackend(redisClient{client: client, opened: true}, opts)
}

// New returns a Backend for the connection options of asynq.NewClient. It does not connect.
//
// For Asynq's own types of options, it opens a client. The client of any other type may be
// shared, so New borrows it like NewFromRedisClient.
func New(connection asynq.RedisConnOpt, opts ...Options) (*Backend, error) {
	client, err := clientOf(connection)
	if err != nil {
		return nil, fmt.Errorf("asynq: %w", err)
	}
	return newBackend(client, opts)
}

// NewFromRedisClient returns a Backend that borrows the program's client. It never closes or
// changes that client. Without ContextTimeoutEnabled, a request to a silent Redis ends at the
// client's ReadTimeout, and not with its context.
func NewFromRedisClient(client redis.UniversalClient, opts ...Options) (*Backend, error) {
	return New(borrowed{client}, opts...)
}

func newBackend(c redisClient, opts []Options) (*Backend, error) {
	options := optional(opts)
	if options.CheckInterval <= 0 {
		options.CheckInterval = 100 * time.Millisecond
	}
	b := &Backend{
		redisClient:   c,
		checkInterval: options.CheckInterval,
		log:           cmp.Or(options.Logger, slog.Default()).With("backend", "asynq"),
	}
	if b.opened {
		followContexts(b.client)
	}
	if err := errors.Join(checkTimeouts(b.client), layout.Verify()); err != nil {
		b.Close()
		return nil, fmt.Errorf("asynq: %w", err)
	}
	return b, nil
}

func (b *Backend) queue(name string) layout.Queue { return layout.NewQueue(b.client, name) }

// Close closes the connections, unless the client is borrowed. It returns an error while Consume
// runs, because running messages could not be completed.
func (b *Backend) Close() error {
	if n := b.consuming.Load(); n > 0 {
		return fmt.Errorf("asynq: close while %d calls of Consume run: end their contexts and wait for them first", n)
	}
	if !b.opened {
		return nil
	}
	return b.client.Close()
}

// optional returns the options that a caller has passed, or the zero value.
func optional[T any](opts []T) (options T) {
	if len(opts) > 0 {
		return opts[0]
	}
	return options
}

// prefixed adds the name of the package to an error that is not nil.
func prefixed(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("asynq: %w", err)
}
