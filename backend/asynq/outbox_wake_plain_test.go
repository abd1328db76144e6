package asynq_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// unreliable is the Redis client of a server whose scripts take time, or fail.
type unreliable struct {
	redis.UniversalClient
	roundTrip time.Duration

	mu     sync.Mutex
	armed  bool
	outage time.Duration
	lostAt time.Time
}

// untilTheEnd is an outage that Redis can't tell from a kill.
const untilTheEnd = 24 * time.Hour

// loseNextFetch loses the answer to the next fetch that finds a task. No script reaches Redis during the outage after it.
func (u *unreliable) loseNextFetch(outage time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.armed, u.outage = true, outage
}

func (u *unreliable) hasLost() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return !u.lostAt.IsZero()
}

func (u *unreliable) isDown() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return time.Since(u.lostAt) < u.outage
}

func (u *unreliable) loses(keys []string, answer *redis.Cmd) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	values, isList := answer.Val().([]any)
	if !u.armed || !strings.Contains(fmt.Sprint(keys), ":paused") || answer.Err() != nil || (isList && len(values) == 1) {
		return false
	}
	u.armed, u.lostAt = false, time.Now()
	return true
}

func (u *unreliable) EvalSha(ctx context.Context, hash string, keys []string, args ...any) *redis.Cmd {
	return u.send(keys, func() *redis.Cmd { return u.UniversalClient.EvalSha(ctx, hash, keys, args...) })
}

func (u *unreliable) Eval(ctx context.Context, script string, keys []string, args ...any) *redis.Cmd {
	return u.send(keys, func() *redis.Cmd { return u.UniversalClient.Eval(ctx, script, keys, args...) })
}

func (u *unreliable) send(keys []string, request func() *redis.Cmd) *redis.Cmd {
	if !u.isDown() {
		if answer := request(); !u.loses(keys, answer) {
			time.Sleep(u.roundTrip)
			return answer
		}
	}
	time.Sleep(50 * time.Millisecond) // Asynq's server doesn't pause after an error
	return redis.NewCmdResult(nil, errors.New("i/o timeout"))
}

// contestant is a program with Asynq's default intervals, whose server has not started yet.
type contestant struct {
	*outboxBundle
	network *unreliable
	wakes   bool // its server is from Outbox.NewServer
	stopRun func()
	serving hibiken.Handler
	plain   atomic.Int64 // runs of plain tasks
	taken   atomic.Int64 // tasks that a server has passed to the Outbox
}

// compareServers fails the test if a cost is higher with Outbox.NewServer than with Asynq's own server.
func compareServers[T int | time.Duration](t *testing.T, what string, cost func(*contestant) T) {
	services.RequireRedis(t)
	measure := func(wakes bool) T {
		c := &contestant{outboxBundle: setupOutboxOn(t, services.OwnRedis(t).URL), wakes: wakes}
		c.network = &unreliable{UniversalClient: connect(t, c.redisURL)}
		c.config = hibiken.Config{Queues: c.config.Queues, Concurrency: 10, LogLevel: hibiken.FatalLevel}
		c.open()
		c.stopRun = c.run(c.outbox)
		defer c.stopRun()
		handler := c.outbox.Handler(hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
			if task.Type() == "plain" {
				c.plain.Add(1)
			}
			return nil
		}))
		c.serving = hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
			c.taken.Add(1)
			return handler.ProcessTask(ctx, task)
		})
		return cost(c)
	}
	own, woken := measure(false), measure(true)
	t.Logf("%s: %v with Outbox.NewServer, %v with Asynq's server", what, woken, own)
	if woken > own {
		t.Fail()
	}
}

func (c *contestant) serve(client redis.UniversalClient) (shutdown func()) {
	newServer := hibiken.NewServerFromRedisClient
	if c.wakes {
		newServer = c.outbox.NewServerFromRedisClient
	}
	server := newServer(client, c.config)
	c.must(server.Start(c.serving))
	return server.Shutdown
}

// fill adds a plain task without retries for each p, and a recorded task for each r.
func (c *contestant) fill(backlog string) {
	for i, kind := range backlog {
		if kind == 'p' {
			_, err := hibiken.NewClientFromRedisClient(c.redis).Enqueue(hibiken.NewTask("plain", nil), hibiken.Queue(c.queue), hibiken.MaxRetry(0))
			c.must(err)
		} else {
			c.enqueue(hibiken.NewTask("recorded", nil))
		}
		poll.Until(c, "the task is in Redis", func() bool { return pending(c, c.redis, c.queue) == i+1 })
	}
}

// Asynq archives a task without retries if it was fetched and its lease expires, even if it never started.
func TestNewServerStrandsNoMorePlainTasks(t *testing.T) {
	t.Parallel()
	for name, outage := range map[string]time.Duration{"a lost answer": 0, "a long outage": time.Second, "a kill": untilTheEnd} {
		bubble.Run(t, name, func(t *testing.T) {
			compareServers(t, "plain tasks that never ran", func(c *contestant) int {
				c.fill("pprrprpp")
				c.network.loseNextFetch(outage)
				shutdown := c.serve(c.network)
				poll.Until(c, "the answer is lost", c.network.hasLost)
				if outage > 0 { // Redis expires keys by the wall clock
					for _, receipt := range c.redis.Keys(t.Context(), "*:waybill:fetch:*").Val() {
						c.must(c.redis.Del(t.Context(), receipt).Err())
					}
				}
				if outage == untilTheEnd {
					shutdown()
					shutdown = c.serve(c.redis)
				}
				poll.Until(c, "the queue is empty", func() bool { return pending(c, c.redis, c.queue) == 0 })
				time.Sleep(time.Second) // for a fetch to be repeated
				shutdown()
				return 5 - int(c.plain.Load())
			})
		})
	}
}

func TestNewServerDrainsPlainTasksAsFast(t *testing.T) {
	t.Parallel()
	for name, backlog := range map[string]string{"alone": "pppppppppppppppp", "mixed": "prprrrppprprrprp"} {
		bubble.Run(t, name, func(t *testing.T) {
			compareServers(t, "the time until the last plain task runs", func(c *contestant) time.Duration {
				c.fill(backlog)
				c.network.roundTrip = 10 * time.Millisecond
				defer c.serve(c.network)()
				began := time.Now()
				for bubble.Tick(); int(c.plain.Load()) < strings.Count(backlog, "p") && time.Since(began) < time.Minute; {
					time.Sleep(c.network.roundTrip)
				}
				return time.Since(began)
			})
		})
	}
}

// Such a server can only release a recorded task, which makes the relay of another process send it again.
func TestNewServerOnlyPollsAfterRun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		compareServers(t, "released tasks", func(c *contestant) int {
			c.config.TaskCheckInterval = 20 * time.Second // no poll comes within the first 10 s
			defer c.serve(c.network)()
			time.Sleep(time.Second)
			c.stopRun()

			c.outbox = c.outboxOn(c.store, c.config)
			c.outbox.Handler(c.mux)
			c.outbox.NewServerFromRedisClient(c.redis, c.config) // makes the relay notify
			defer c.run(c.outbox)()
			c.enqueue(hibiken.NewTask("recorded", nil))
			time.Sleep(3 * time.Second)
			if taken := int(c.taken.Load()); taken > 0 || pending(c, c.redis, c.queue) == 1 {
				return taken
			}
			c.Fatal("the task hasn't reached Redis")
			return 0
		})
	})
}
