//go:build system || soak

package asynq_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// users have a function for each constructor. It makes one request to Redis. Without options, it
// calls the constructor that takes the client.
var users = map[string]func(b *outboxBundle, options hibiken.RedisConnOpt, client redis.UniversalClient) io.Closer{
	"Backend": func(b *outboxBundle, options hibiken.RedisConnOpt, client redis.UniversalClient) io.Closer {
		backend, err := asynq.NewFromRedisClient(client)
		if options != nil {
			backend, err = asynq.New(options)
		}
		b.must(err)
		enqueue(b, backend, b.queue, messages(1, 1))
		return backend
	},
	"Outbox": func(b *outboxBundle, options hibiken.RedisConnOpt, client redis.UniversalClient) io.Closer {
		outbox, err := asynq.NewOutboxFromRedisClient(b.store, client, b.config, silent)
		if options != nil {
			outbox, err = asynq.NewOutbox(b.store, options, b.config, silent)
		}
		b.must(err)
		outbox.AwaitRedis()
		_, err = outbox.EnqueueNow(b.Context(), hibiken.NewTask("a", nil), hibiken.Queue(b.queue), hibiken.TaskID(rand.Text()))
		b.must(err)
		return outbox
	},
	"Inspector": func(b *outboxBundle, options hibiken.RedisConnOpt, client redis.UniversalClient) io.Closer {
		inspector, err := asynq.NewInspectorFromRedisClient(b.store, client)
		if options != nil {
			inspector, err = asynq.NewInspector(b.store, options)
		}
		b.must(err)
		_, err = inspector.Servers()
		b.must(err)
		return inspector
	},
}

// The test is not parallel, because it counts goroutines.
func TestCloseEndsOnlyOwnConnections(t *testing.T) {
	b := setupOutboxOn(t, services.OwnRedis(t).URL)
	b.redis.Options().ContextTimeoutEnabled = false
	awaitOwnConnections := func(want bool) {
		t.Helper()
		poll.Until(t, fmt.Sprint("connections besides those of the program: ", want), func() bool {
			clients, err := b.redis.ClientList(t.Context()).Result()
			b.must(err)
			return strings.Contains(clients, " user=own") == want
		})
	}
	awaitOwnConnections(false)
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	b.must(b.redis.Do(t.Context(), "ACL", "SETUSER", "own", "on", ">own", "~*", "&*", "+@all").Err())
	own := hibiken.RedisClientOpt{Addr: b.redis.Options().Addr, Username: "own", Password: "own", ReadTimeout: time.Minute}
	for name, use := range users {
		for _, options := range []hibiken.RedisConnOpt{own, &own} {
			user := use(b, options, nil)
			awaitOwnConnections(true)
			b.must(user.Close())
			awaitOwnConnections(false)
		}
		for _, options := range []hibiken.RedisConnOpt{nil, connection{b.redis}} {
			b.must(use(b, options, b.redis).Close())
			if err := b.redis.Ping(t.Context()).Err(); err != nil || b.redis.Options().ContextTimeoutEnabled {
				t.Fatalf("%s has closed or changed the program's client: %v", name, err)
			}
			awaitOwnConnections(false)
		}
	}

	outbox := users["Outbox"](b, own, nil).(*asynq.Outbox)
	outbox.Handler(b.mux)
	waiting := pending(t, b.redis, b.queue)
	stop := b.run(outbox)
	poll.Until(t, "Run sends a task", func() bool { return pending(t, b.redis, b.queue) > waiting })
	if err := outbox.Close(); err == nil || !strings.Contains(err.Error(), "end its context") {
		t.Errorf("Close during Run: got %v, want the remedy", err)
	}
	stop()
	awaitOwnConnections(false)
	b.must(outbox.Close())
}

func TestBackendOnSentinel(t *testing.T) {
	services.Repeat(t)
	t.Parallel()
	runSuite(t, services.OwnSentinel(t).URL)
}

func TestBackendOnCluster(t *testing.T) {
	services.Repeat(t)
	t.Parallel()
	runSuite(t, services.OwnRedisCluster(t).URL)
}

func runSuite(t *testing.T, url string) {
	url += "&dial_timeout=20s&read_timeout=20s" // for a busy machine
	backendtest.Run(t, func(t *testing.T, setup backendtest.Setup) backendtest.Harness {
		b, err := asynq.Open(url, asynq.Options{Logger: setup.Log, CheckInterval: checkInterval})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { b.Close() })
		return backendtest.Harness{Backend: b, Queue: uniqueQueue(t), FIFO: true, Process: url}
	})
}

// Sentinel first reports an address that accepts connections, but never answers the TLS handshake.
func TestSilentPrimaryOfSentinel(t *testing.T) {
	t.Parallel()
	g := services.OwnSentinel(t)
	sentinel := g.Sentinels[0]
	report := func(addr string) {
		host, port, _ := net.SplitHostPort(addr)
		sentinel.Do("SENTINEL", "REMOVE", services.Master)
		sentinel.Do("SENTINEL", "MONITOR", services.Master, host, port, 2)
	}
	g.Nodes[1].Freeze()
	report(g.Nodes[1].Addr)
	b, err := asynq.New(hibiken.RedisFailoverClientOpt{
		MasterName: services.Master, SentinelAddrs: []string{sentinel.Addr}, SentinelPassword: g.Password,
		Password: g.Password, TLSConfig: g.TLS.Client, PoolSize: 1,
	}, quiet())
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	short, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if b.Enqueue(short, "queue", messages(1, 1)) == nil {
		t.Fatal("a silent server accepted a message")
	}
	report(g.Nodes[0].Addr)
	poll.Until(t, "the only connection to reach the primary", func() bool { return b.Enqueue(t.Context(), "queue", messages(1, 1)) == nil })
}

// This adds real sockets and a killed worker to TestBackend.
func TestBackendOnTheWallClock(t *testing.T) {
	t.Parallel()
	backendtest.Run(t, func(t *testing.T, setup backendtest.Setup) backendtest.Harness {
		h := harness(t, setup, services.Redis(t), uniqueQueue(t))
		h.Process = services.Redis(t)
		return h
	})
}
