//go:build system || soak

package asynq_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2/server"
	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// patient opens each kind of client with an hour for reads, so that only contexts end its requests.
var patient = map[string]func(addr string) (*asynq.Backend, error){
	"URL": func(addr string) (*asynq.Backend, error) {
		return asynq.Open("redis://"+addr+"?read_timeout=1h", quiet())
	},
	"Sentinel URL": func(addr string) (*asynq.Backend, error) {
		return asynq.Open("redis-sentinel://"+addr+"?master=m&read_timeout=1h", quiet())
	},
	"cluster URL": func(addr string) (*asynq.Backend, error) {
		return asynq.Open("redis-cluster://"+addr+"?read_timeout=1h", quiet())
	},
	"options": func(addr string) (*asynq.Backend, error) {
		return asynq.New(hibiken.RedisClientOpt{Addr: addr, ReadTimeout: time.Hour}, quiet())
	},
	"Sentinel options": func(addr string) (*asynq.Backend, error) {
		o := hibiken.RedisFailoverClientOpt{MasterName: "m", SentinelAddrs: []string{addr}, ReadTimeout: time.Hour}
		return asynq.New(o, quiet())
	},
	"cluster options": func(addr string) (*asynq.Backend, error) {
		return asynq.New(hibiken.RedisClusterClientOpt{Addrs: []string{addr}, ReadTimeout: time.Hour}, quiet())
	},
}

// The server falls silent at the first use of a command. Each call and Close must end.
func TestCallsEndAtEveryStage(t *testing.T) {
	t.Parallel()
	stages := []string{
		"HELLO", "SENTINEL", "CLUSTER", "PING", "INFO", "TYPE", "EVAL", "EVALSHA", "LLEN", "GET", "SUBSCRIBE", "EXISTS", "SETEX",
	}
	var running sync.Map
	for kind, open := range patient {
		for _, stage := range stages {
			if (stage == "SENTINEL" || stage == "CLUSTER") && !strings.Contains(strings.ToUpper(kind), stage) {
				continue
			}
			var silent atomic.Bool
			b, err := open(faultyRedis(t, func(_ *server.Peer, command string) bool {
				if command == stage {
					silent.Store(true)
				}
				return silent.Load()
			}))
			if err != nil {
				t.Fatal(err)
			}
			name := kind + ", silent at " + stage
			running.Store(name, "the start")
			go func() {
				defer running.Delete(name)
				call := func(what string, f func(ctx context.Context)) {
					running.Store(name, what)
					ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
					defer cancel()
					f(ctx)
				}
				call("Check", func(ctx context.Context) { _ = b.Check(ctx, "queue") })
				call("Enqueue", func(ctx context.Context) { _ = b.Enqueue(ctx, "queue", messages(1, 1)) })
				call("Depth", func(ctx context.Context) { _, _ = b.Depth(ctx, "queue") })
				call("PausedSince", func(ctx context.Context) { _, _ = b.PausedSince(ctx, "queue") })
				call("Consume", func(ctx context.Context) { _ = b.Consume(ctx, "queue", 1, ignore) })
				call("Close", func(context.Context) { _ = b.Close() })
			}()
		}
	}
	var left []string
	defer func() {
		if t.Failed() {
			t.Log(strings.Join(left, "\n"))
		}
	}()
	poll.Until(t, "all calls end", func() bool {
		left = nil
		for name, what := range running.Range {
			left = append(left, fmt.Sprint(name, ": ", what))
		}
		return len(left) == 0
	})
}

// go-redis holds a lock while it subscribes to a Sentinel again, and its Close waits for that lock.
func TestCloseEndsWhileASentinelIsSilent(t *testing.T) {
	t.Parallel()
	var silent, loggingIn atomic.Bool
	b, err := patient["Sentinel URL"](faultyRedis(t, func(client *server.Peer, command string) bool {
		switch {
		case command == "SUBSCRIBE":
			silent.Store(true)
			client.Close()
		case command == "HELLO" && silent.Load():
			loggingIn.Store(true)
		}
		return silent.Load()
	}))
	if err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "a login hangs", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _ = b.Depth(ctx, "queue")
		return loggingIn.Load()
	})
	var closed atomic.Bool
	go func() {
		_ = b.Close()
		closed.Store(true)
	}()
	poll.Until(t, "Close returns", closed.Load)
}
