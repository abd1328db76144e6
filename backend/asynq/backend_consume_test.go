package asynq_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func noop(context.Context, waybill.Message) error { return nil }

// arrivals counts how often each delivery arrived.
type arrivals struct {
	mu    sync.Mutex
	times map[int64]int
}

func (a *arrivals) handle(_ context.Context, message waybill.Message) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.times == nil {
		a.times = map[int64]int{}
	}
	a.times[message.DeliveryID]++
	return nil
}

func (a *arrivals) await(t *testing.T, deliveries int) {
	t.Helper()
	poll.Until(t, strconv.Itoa(deliveries)+" deliveries arrive", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return len(a.times) >= deliveries
	})
}

func (a *arrivals) wantOnce(t *testing.T) {
	t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, n := range a.times {
		if n != 1 {
			t.Errorf("delivery %d arrived %d times", id, n)
		}
	}
}

func TestConsumeStopsWhenSubscribingHangs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		options, err := redis.ParseURL("redis://" + startMiniredis(t).Addr())
		if err != nil {
			t.Fatal(err)
		}
		var dropped atomic.Bool
		options.Dialer = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return &unsubscribable{Conn: conn, dropped: &dropped}, err
		}
		client := redis.NewClient(options)
		defer client.Close()
		stop := backendtest.Consume(t, open(t, client), "mail", 1, noop)
		poll.Until(t, "the worker subscribes", dropped.Load)
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// unsubscribable is a connection that drops SUBSCRIBE.
type unsubscribable struct {
	net.Conn
	dropped *atomic.Bool
}

func (c *unsubscribable) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("subscribe")) {
		c.dropped.Store(true)
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestConsumePausesAfterErrors(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		server := startMiniredis(t)
		logger, log := logtest.New()
		client := connect(t, "redis://"+server.Addr())
		requests := new(requestCounter)
		client.AddHook(requests)
		b := open(t, client, asynq.Options{Logger: logger})
		var arrived arrivals
		backendtest.Consume(t, b, "mail", 4, arrived.handle)
		enqueue(t, b, "mail", messages(1, 1))
		arrived.await(t, 1)
		server.SetError("OOM command not allowed when used memory > 'maxmemory'.")
		before := requests.commands.Load()
		time.Sleep(time.Second)
		if n := requests.commands.Load() - before; n > 50 {
			t.Errorf("%d requests in a second of errors", n)
		}
		if lines := log.Lines("level=WARN"); len(lines) > 5 {
			t.Errorf("%d warnings in a second of errors: %q", len(lines), lines)
		}
		server.SetError("")
		enqueue(t, b, "mail", messages(2, 1))
		arrived.await(t, 2)
	})
}

// Tasks without data, with invalid data or of another type must not stop the queue.
func TestConsumeSkipsDamagedTasks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		client, queue := connect(t, services.Redis(t)), uniqueQueue(t)
		b := open(t, client, quiet())
		prefix := "asynq:{" + queue + "}:"
		if err := client.HSet(t.Context(), prefix+"t:damaged", "msg", "\xff\xff", "state", "pending").Err(); err != nil {
			t.Fatal(err)
		}
		if err := client.LPush(t.Context(), prefix+"pending", "missing", "damaged").Err(); err != nil {
			t.Fatal(err)
		}
		other := hibiken.NewTask("mail:send", []byte(`{"delivery_id":9,"claimed_by":"a","claimed_at":"2026-11-30T09:00:00.000001Z"}`))
		if _, err := hibiken.NewClientFromRedisClient(client).EnqueueContext(t.Context(), other, hibiken.Queue(queue)); err != nil {
			t.Fatal(err)
		}
		enqueue(t, b, queue, messages(1, 5))
		var arrived arrivals
		stop := backendtest.Consume(t, b, queue, 1, arrived.handle)
		arrived.await(t, 5)
		if err := stop(); err != nil {
			t.Error(err)
		}
		if arrived.times[9] > 0 {
			t.Error("a task of another type was handled as a message")
		}
	})
}

// Asynq would archive failed tasks for 90 days, and count them as failures.
func TestConsumeArchivesNoFailures(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		client := connect(t, "redis://"+startMiniredis(t).Addr())
		b := open(t, client)
		enqueue(t, b, "mail", messages(1, 4))
		var failed atomic.Int64
		stop := backendtest.Consume(t, b, "mail", 2, func(context.Context, waybill.Message) error {
			failed.Add(1)
			return errors.New("the database is not reachable")
		})
		poll.Until(t, "the handler fails 4 times", func() bool { return failed.Load() == 4 })
		if err := stop(); err != nil {
			t.Error(err)
		}
		info, err := hibiken.NewInspectorFromRedisClient(client).GetQueueInfo("mail")
		if err != nil || info.Size != 0 || info.FailedTotal != 0 {
			t.Errorf("Asynq's Inspector returned %+v, %v; want no tasks and no failures", info, err)
		}
	})
}

// Redis can refuse subscriptions, and does so by default for new users of Redis 7.
func TestConsumeWithoutSubscriptionsLeaksNoConnections(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		server := services.OwnRedis(t)
		url := allow(t, server, "limited", "resetchannels")
		b := open(t, connect(t, url+"?pool_size=2"), asynq.Options{Logger: slog.New(slog.DiscardHandler)})
		var arrived arrivals
		for i := range 8 {
			enqueue(t, b, "mail", messages(i+1, 1))
			stop := backendtest.Consume(t, b, "mail", 200, arrived.handle)
			arrived.await(t, i+1)
			if err := stop(); err != nil {
				t.Error(err)
			}
		}
		admin := connect(t, server.URL)
		poll.Until(t, "only the connections of the pool are left", func() bool {
			clients, err := admin.ClientList(t.Context()).Result()
			return err == nil && strings.Count(clients, "user=limited") <= 4 // newer clients have a second pool
		})
	})
}

func TestConsumeSurvivesPanic(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		logger, log := logtest.New()
		b, queue := open(t, connect(t, services.Redis(t)), asynq.Options{Logger: logger}), uniqueQueue(t)
		enqueue(t, b, queue, messages(1, 2))
		var arrived arrivals
		backendtest.Consume(t, b, queue, 1, func(ctx context.Context, message waybill.Message) error {
			if message.DeliveryID == 1 {
				panic("broken")
			}
			return arrived.handle(ctx, message)
		})
		arrived.await(t, 1)
		log.Want(t, 1, "level=ERROR", "panic=broken")
	})
}

// enqueuePlain enqueues tasks of the team. Their payloads count from 0.
func enqueuePlain(t *testing.T, client redis.UniversalClient, queue string, n int) {
	t.Helper()
	tasks := hibiken.NewClientFromRedisClient(client)
	for i := range n {
		if _, err := tasks.Enqueue(hibiken.NewTask("plain", []byte(strconv.Itoa(i))), hibiken.Queue(queue), hibiken.MaxRetry(0)); err != nil {
			t.Fatal(err)
		}
	}
}

// The team's server finds its tasks as it does without Waybill.
func TestTeamKeepsTasksInQueueOfLane(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		tasks int
		lane  bool
	}{"without Waybill": {5, false}, "beside a lane": {5, true}, "more than one fetch examines": {1010, true}} {
		bubble.Run(t, name, func(t *testing.T) {
			client, queue := connect(t, services.Redis(t)), uniqueQueue(t)
			tools := hibiken.NewInspectorFromRedisClient(client)
			enqueuePlain(t, client, queue, 5)
			if _, err := tools.ArchiveAllPendingTasks(queue); err != nil {
				t.Fatal(err)
			}
			enqueuePlain(t, client, queue, c.tasks)
			if c.lane {
				runLaneBesideTasks(t, queue)
			}
			if info, err := tools.GetQueueInfo(queue); err != nil || info.Pending != c.tasks || info.Archived != 5 || info.FailedTotal != 0 {
				t.Fatalf("the queue is %+v, error %v", info, err)
			}
			var runs atomic.Int64
			server := hibiken.NewServerFromRedisClient(client, hibiken.Config{
				Queues: map[string]int{queue: 1}, Concurrency: 1, TaskCheckInterval: checkInterval, LogLevel: hibiken.FatalLevel,
			})
			err := server.Start(hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
				if want := strconv.FormatInt(runs.Add(1)-1, 10); string(task.Payload()) != want {
					t.Errorf("task %s ran, want %s", task.Payload(), want)
				}
				return nil
			}))
			if err != nil {
				t.Fatal(err)
			}
			defer server.Shutdown()
			poll.Until(t, "the first tasks run", func() bool { return runs.Load() >= 5 })
		})
	}
}

func runLaneBesideTasks(t *testing.T, queue string) {
	client, requests := connect(t, services.Redis(t)), new(requestCounter)
	client.AddHook(requests)
	b := open(t, client, quiet())
	enqueue(t, b, queue, messages(1, 5))
	var arrived arrivals
	defer backendtest.Consume(t, b, queue, 1, arrived.handle)()
	arrived.await(t, 5)
	begun, before := time.Now(), requests.commands.Load()
	poll.Until(t, "the idle worker polls", func() bool { return requests.commands.Load() >= before+30 })
	if took := time.Since(begun); took < 3*checkInterval {
		t.Errorf("30 requests in %s", took)
	}
	if !depthOf(t, b, queue).Foreign {
		t.Error("the depth does not report the foreign tasks")
	}
}

func TestMessagesOfFormat1AreNotForeign(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		client, queue := connect(t, services.Redis(t)), uniqueQueue(t)
		old := hibiken.NewTask("waybill.deliver.v1", []byte(`{"delivery_id":7,"claimed_by":"relay","claimed_at":"2026-01-02T03:04:05.000006Z"}`))
		if _, err := hibiken.NewClientFromRedisClient(client).Enqueue(old, hibiken.Queue(queue)); err != nil {
			t.Fatal(err)
		}
		var id atomic.Int64
		defer backendtest.Consume(t, open(t, client), queue, 1, func(_ context.Context, message waybill.Message) error {
			id.Store(message.DeliveryID)
			return nil
		})()
		poll.Until(t, "the message has left the queue", func() bool { return id.Load() == 7 })
	})
}
