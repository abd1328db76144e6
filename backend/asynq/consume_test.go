package asynq_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// Most tests are about faults of Asynq's servers that Consume corrects.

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

// Asynq frees the slot of a canceled task although the handler still runs. The same happens
// after 30 s without Redis. The handler must go on, and no other handler may start. A stop
// must return messages that were fetched too early to the queue.
func TestConsumeWithCanceledTask(t *testing.T) {
	t.Parallel()
	client, queue := connect(t, services.Redis(t)), uniqueQueue(t)
	b := open(t, client, quiet())
	enqueue(t, b, queue, messages(7_001, 3)) // unique ids, because a cancellation affects all queues
	started, finish := make(chan context.Context, 3), make(chan struct{})
	stop := backendtest.Consume(t, b, queue, 1, func(ctx context.Context, _ waybill.Message) error {
		started <- ctx
		<-finish
		return nil
	})
	handler := <-started
	inspector := hibiken.NewInspectorFromRedisClient(client)
	active := func() string {
		tasks, err := inspector.ListActiveTasks(queue)
		if err != nil || len(tasks) != 1 {
			return ""
		}
		return tasks[0].ID
	}
	first := active()
	poll.Until(t, "Asynq fetches another task", func() bool {
		if err := inspector.CancelProcessing(first); err != nil { // again, because Asynq may not be subscribed yet
			t.Fatal(err)
		}
		next := active()
		return next != "" && next != first
	})
	if err := handler.Err(); err != nil {
		t.Errorf("the handler's context ended: %v", err)
	}
	context.AfterFunc(handler, func() { close(finish) }) // when stop ends the context
	if err := stop(); err != nil {
		t.Error(err)
	}
	if others, left := len(started), pending(t, client, queue); others != 0 || left != 2 {
		t.Errorf("%d other handlers ran and %d messages are pending, want 0 and 2", others, left)
	}
}

// Asynq has no timeout for the confirmation of its subscription.
func TestConsumeStopsWhenSubscribingHangs(t *testing.T) {
	t.Parallel()
	options, err := redis.ParseURL("redis://" + miniredis.RunT(t).Addr())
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
	poll.Until(t, "a server subscribes", dropped.Load)
	if err := stop(); err != nil {
		t.Error(err)
	}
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

// Asynq repeats a request at once when Redis answers with an error, and logs each one.
func TestConsumePausesAfterErrors(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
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
}

// Tasks without data, with invalid data or of another type must not stop the queue.
func TestConsumeSkipsDamagedTasks(t *testing.T) {
	t.Parallel()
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
}

// lossy fails the next requests that complete a task. Asynq does not repeat them.
type lossy struct {
	redis.UniversalClient
	lose *atomic.Int64
}

func (c lossy) EvalSha(ctx context.Context, sha string, keys []string, args ...any) *redis.Cmd {
	completes := slices.ContainsFunc(keys, func(key string) bool { return strings.HasSuffix(key, ":processed") })
	if completes && c.lose.Add(-1) >= 0 {
		return redis.NewCmdResult(nil, errors.New("connection reset by peer"))
	}
	return c.UniversalClient.EvalSha(ctx, sha, keys, args...)
}

// A task that could not be completed stays active until Asynq archives it. It must neither
// arrive again nor keep its slot.
func TestConsumeWithIncompleteTask(t *testing.T) {
	t.Parallel()
	client, queue := connect(t, services.Redis(t)), uniqueQueue(t)
	lose := new(atomic.Int64)
	lose.Store(1)
	b := open(t, lossy{client, lose}, quiet())
	var arrived arrivals
	for i := range 2 { // the second time with a new consumer
		enqueue(t, b, queue, messages(1+3*i, 3))
		stop := backendtest.Consume(t, b, queue, 1, arrived.handle)
		arrived.await(t, 3+3*i)
		if err := stop(); err != nil {
			t.Error(err)
		}
	}
	arrived.wantOnce(t)
	if n := client.LLen(t.Context(), "asynq:{"+queue+"}:active").Val(); n != 1 {
		t.Errorf("%d tasks are active, want the incomplete one", n)
	}
}

// Asynq would archive failed tasks for 90 days, and count them as failures.
func TestConsumeArchivesNoFailures(t *testing.T) {
	t.Parallel()
	client := connect(t, "redis://"+miniredis.RunT(t).Addr())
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
}

// Asynq panics if its connection is closed while a server runs.
func TestCloseWhileConsuming(t *testing.T) {
	t.Parallel()
	for range 2 {
		b, err := asynq.Open("redis://" + miniredis.RunT(t).Addr())
		if err != nil {
			t.Fatal(err)
		}
		var arrived arrivals
		stop := backendtest.Consume(t, b, "mail", 8, arrived.handle)
		enqueue(t, b, "mail", messages(1, 20))
		arrived.await(t, 1)
		if err := b.Close(); err == nil {
			t.Error("Close returned no error while Consume was running")
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	}
}

// Redis can refuse subscriptions, and does so by default for new users of Redis 7. Asynq
// subscribes again every 5 s and closes none of these connections.
func TestConsumeWithoutSubscriptionsLeaksNoConnections(t *testing.T) {
	t.Parallel()
	server := services.OwnRedis(t)
	url := allow(t, server, "limited", "resetchannels")
	b := open(t, connect(t, url+"?pool_size=10"), asynq.Options{Logger: slog.New(slog.DiscardHandler)})
	var arrived arrivals
	for i := range 8 {
		enqueue(t, b, "mail", messages(i+1, 1))
		stop := backendtest.Consume(t, b, "mail", 200, arrived.handle) // 8 servers
		arrived.await(t, i+1)
		if err := stop(); err != nil {
			t.Error(err)
		}
	}
	clients, err := connect(t, server.URL).ClientList(t.Context()).Result()
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(clients, "\n"); n > 30 { // 10 are in the pool, and 64 subscriptions were refused
		t.Errorf("%d connections", n)
	}
}
