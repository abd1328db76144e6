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
	"github.com/waybill-go/waybill/internal/redisconn"
)

// Backend is a connection to Asynq's queues.
type Backend struct {
	redis         redis.UniversalClient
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
	return newBackend(client, opts)
}

// New returns a Backend for the connection options of asynq.NewClient. It does
// not connect.
func New(connection asynq.RedisConnOpt, opts ...Options) (*Backend, error) {
	switch o := connection.(type) {
	case asynq.RedisFailoverClientOpt:
		return newBackend(sentinelClient(o), opts)
	case *asynq.RedisFailoverClientOpt:
		return newBackend(sentinelClient(*o), opts)
	}
	client, ok := connection.MakeRedisClient().(redis.UniversalClient)
	if !ok {
		return nil, fmt.Errorf("asynq: %T does not create a client of go-redis v9", connection)
	}
	if cluster, ok := client.(*redis.ClusterClient); ok {
		redisconn.FollowCluster(cluster)
	}
	return newBackend(client, opts)
}

func sentinelClient(o asynq.RedisFailoverClientOpt) redis.UniversalClient {
	// Without a timeout, go-redis waits forever for the TLS handshake of a silent primary.
	o.DialTimeout = cmp.Or(o.DialTimeout, requestTimeout)
	client := o.MakeRedisClient().(redis.UniversalClient)
	redisconn.FollowSentinels(client, &redis.FailoverOptions{
		MasterName: o.MasterName, SentinelAddrs: o.SentinelAddrs, SentinelUsername: o.SentinelUsername,
		SentinelPassword: o.SentinelPassword, DialTimeout: o.DialTimeout, TLSConfig: o.TLSConfig,
	})
	return client
}

func newBackend(client redis.UniversalClient, opts []Options) (*Backend, error) {
	options := append(opts, Options{})[0]
	b := &Backend{
		redis: client, checkInterval: cmp.Or(max(options.CheckInterval, 0), 100*time.Millisecond),
		log: cmp.Or(options.Logger, slog.Default()).With("backend", "asynq"),
	}
	if err := errors.Join(limitWaits(client), checkCapture(client)); err != nil {
		client.Close()
		return nil, fmt.Errorf("asynq: %w", err)
	}
	return b, nil
}

// limitWaits makes requests end with their contexts, which Asynq's connection options do
// not allow. It also requires timeouts, because polls and heartbeats set no deadline.
func limitWaits(client redis.UniversalClient) error {
	var read, write time.Duration
	switch c := client.(type) {
	case *redis.Client:
		o := c.Options()
		o.ContextTimeoutEnabled = true
		read, write = o.ReadTimeout, o.WriteTimeout
	case *redis.ClusterClient:
		o := c.Options()
		o.ContextTimeoutEnabled = true
		read, write = o.ReadTimeout, o.WriteTimeout
	default:
		return nil
	}
	if read <= 0 || write <= 0 {
		return errors.New("the Redis client has no timeout: set ReadTimeout and WriteTimeout to positive values")
	}
	return nil
}

// Close closes the connections. It returns an error while Consume runs, because running
// messages could not be completed.
func (b *Backend) Close() error {
	if n := b.consuming.Load(); n > 0 {
		return fmt.Errorf("asynq: close while %d calls of Consume run: end their contexts and wait for them first", n)
	}
	return b.redis.Close()
}
