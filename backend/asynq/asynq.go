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
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/waybill-go/waybill/backend"
)

// Backend is a connection to Asynq's queues.
type Backend struct {
	redis         redis.UniversalClient
	checkInterval time.Duration
	log           *slog.Logger
	consuming     atomic.Int64 // calls of Consume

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

// Open returns a Backend for a redis:// or rediss:// URL. It does not connect. Parameters
// such as ?read_timeout=4s and ?pool_size=200 set the options of package go-redis.
func Open(url string, opts ...Options) (*Backend, error) {
	options, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	return newBackend(redis.NewClient(options), opts)
}

// New returns a Backend for the connection options of asynq.NewClient. It does
// not connect.
func New(connection asynq.RedisConnOpt, opts ...Options) (*Backend, error) {
	client, ok := connection.MakeRedisClient().(redis.UniversalClient)
	if !ok {
		return nil, fmt.Errorf("asynq: %T does not create a client of go-redis v9", connection)
	}
	return newBackend(client, opts)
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

// errURL does not quote the URL, because it may contain a password.
var errURL = errors.New("asynq: the Redis URL is not valid: write redis://user:password@host:port/database, " +
	"or rediss:// for TLS, and percent-encode special characters of the password")

func parseURL(rawURL string) (*redis.Options, error) {
	u, err := url.Parse(rawURL)
	if err != nil || u.Fragment != "" || (u.Scheme != "redis" && u.Scheme != "rediss") {
		return nil, errURL
	}
	o, err := redis.ParseURL(rawURL)
	if err != nil {
		o, err = redis.ParseURL(withoutNewOptions(*u))
	}
	if err != nil {
		return nil, errURL
	}
	for _, timeout := range []*time.Duration{&o.DialTimeout, &o.ReadTimeout, &o.WriteTimeout, &o.PoolTimeout} {
		*timeout = cmp.Or(*timeout, 2*time.Second)
	}
	o.PoolSize = cmp.Or(o.PoolSize, 100)
	o.MaxRetries = cmp.Or(o.MaxRetries, 1) // reports an outage early
	o.DialerRetries = 1
	o.DisableIdentity = true // some proxies refuse the command
	o.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	return o, nil
}

// withoutNewOptions removes the options of go-redis v9.23 that older versions refuse. They only
// tune its pools, and the commands were released with that version.
func withoutNewOptions(u url.URL) string {
	query := u.Query()
	for _, name := range []string{"conn_max_lifetime_jitter", "pipeline_pool_size", "pipeline_read_buffer_size", "pipeline_write_buffer_size"} {
		query.Del(name)
	}
	u.RawQuery = query.Encode()
	return u.String()
}
