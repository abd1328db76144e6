// Package asynq uses Asynq on Redis as the queue.
//
// A message is an ordinary task, which Asynq's tools show. Asynq does not retry or archive
// it, because the row in the database has the outcome. If Redis loses its data, relays
// enqueue the rows again when their leases have expired.
//
// The files follow a message: enqueue.go sends it through capture.go, and consume.go
// receives it through fetch.go. An idle consumer waits for notify.go or poll.go.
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
type Backend struct {
	client        redis.UniversalClient
	opened        bool // the client is not borrowed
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
	return newBackend(client, true, opts)
}

// New returns a Backend for the connection options of asynq.NewClient. It does not connect.
//
// For Asynq's own types of options, it opens a client. The client of any other type may be
// shared, so New borrows it like NewFromRedisClient.
func New(connection asynq.RedisConnOpt, opts ...Options) (*Backend, error) {
	client, opened, err := clientOf(connection)
	if err != nil {
		return nil, fmt.Errorf("asynq: %w", err)
	}
	return newBackend(client, opened, opts)
}

// NewFromRedisClient returns a Backend that borrows the program's client. It never closes or
// changes that client. Without ContextTimeoutEnabled, a request to a silent Redis ends at the
// client's ReadTimeout, and not with its context.
func NewFromRedisClient(client redis.UniversalClient, opts ...Options) (*Backend, error) {
	return New(borrowed{client}, opts...)
}

func newBackend(client redis.UniversalClient, opened bool, opts []Options) (*Backend, error) {
	options := append(opts, Options{})[0]
	b := &Backend{
		client: client, opened: opened, checkInterval: cmp.Or(max(options.CheckInterval, 0), 100*time.Millisecond),
		log: cmp.Or(options.Logger, slog.Default()).With("backend", "asynq"),
	}
	if opened {
		followContexts(client)
	}
	if err := errors.Join(checkTimeouts(client), layout.Verify()); err != nil {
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
