package asynq_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// faultyRedis starts a server that is also its own Sentinel and cluster. It answers no command for which fault
// returns true.
func faultyRedis(t *testing.T, fault func(client *server.Peer, command string) bool) (addr string) {
	m := miniredis.RunT(t)
	host, port := m.Host(), m.Port()
	var clients sync.Map // the commands of scripts have other peers
	m.Server().SetPreHook(func(client *server.Peer, command string, args ...string) bool {
		if command == "HELLO" {
			clients.Store(client, nil)
		}
		if _, known := clients.Load(client); known && fault(client, command) {
			return true
		}
		if command == "SENTINEL" && args[0] == "get-master-addr-by-name" {
			client.WriteStrings([]string{host, port})
			return true
		}
		return false
	})
	return m.Addr()
}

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

func ignore(context.Context, waybill.Message) error { return nil }

// A proxy in front of Redis can return a list that is shorter than the script's.
func TestConsumeSurvivesShortAnswers(t *testing.T) {
	t.Parallel()
	var scripts atomic.Int64
	b := open(t, connect(t, "redis://"+faultyRedis(t, func(client *server.Peer, command string) bool {
		if command != "EVALSHA" {
			return false
		}
		client.WriteStrings(make([]string, []int{0, 1, 3}[scripts.Add(1)%3]))
		return true
	})), quiet())
	enqueue(t, b, "queue", messages(1, 1))
	backendtest.Consume(t, b, "queue", 1, ignore)
	poll.Until(t, "the worker asks again", func() bool { return scripts.Load() > 5 })
}
