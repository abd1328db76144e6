package asynq_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// Consume must leave the same keys as Asynq's own server, and look the same in Asynq's tools.
func TestConsumeLikeAsynqsServer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		start := func(ours bool) *redis.Client {
			client := connect(t, services.OwnRedis(t).URL)
			b, ctx := open(t, client), t.Context()
			enqueue(t, b, "mail", messages(1, 5))
			var runs atomic.Int64
			run := func() error {
				if runs.Add(1) > 2 {
					<-ctx.Done()
				}
				return nil
			}
			if ours {
				backendtest.Consume(t, b, "mail", 1, func(context.Context, waybill.Message) error { return run() })
			} else {
				server := hibiken.NewServerFromRedisClient(client, hibiken.Config{Queues: map[string]int{"mail": 1}, Concurrency: 1, LogLevel: hibiken.FatalLevel})
				if err := server.Start(hibiken.HandlerFunc(func(context.Context, *hibiken.Task) error { return run() })); err != nil {
					t.Fatal(err)
				}
				t.Cleanup(server.Shutdown)
			}
			return client
		}
		observe := func(client *redis.Client) (seen []any) {
			tools, ctx := hibiken.NewInspectorFromRedisClient(client), t.Context()
			poll.Until(t, "a heartbeat shows the third task and extends its lease", func() bool {
				servers, _ := tools.Servers()
				if len(servers) != 1 || len(servers[0].ActiveWorkers) != 1 {
					return false
				}
				s, w := servers[0], servers[0].ActiveWorkers[0]
				seen = []any{
					s.Host, s.PID == os.Getpid(), s.Concurrency, s.Queues, s.Status, time.Since(s.Started).Round(time.Hour),
					w.TaskID, w.TaskType, w.TaskPayload, w.Queue, time.Until(w.Deadline).Round(time.Hour),
				}
				return strings.HasPrefix(w.TaskID, "3:") && int64(client.ZScore(ctx, "asynq:{mail}:lease", w.TaskID).Val()) > w.Started.Unix()+30
			})
			for _, key := range slices.Sorted(slices.Values(client.Keys(ctx, "asynq:{mail}:*").Val())) {
				if !strings.Contains(key, ":waybill:") && !strings.Contains(key, ":processed:") {
					seen = append(seen, key, client.Get(ctx, key).Val(), client.LRange(ctx, key, 0, -1).Val(), client.ZRange(ctx, key, 0, -1).Val(),
						client.HLen(ctx, key).Val(), client.HGet(ctx, key, "state").Val())
				}
			}
			days, err := tools.History("mail", 2)
			if err != nil {
				t.Fatal(err)
			}
			return append(seen, days[0].Processed+days[1].Processed)
		}
		// Both start first, so that they wait for their heartbeats at the same time.
		const byAsynq, byConsume = false, true
		theirs, ours := start(byAsynq), start(byConsume)
		if diff := cmp.Diff(observe(theirs), observe(ours)); diff != "" {
			t.Errorf("-Asynq +Consume:\n%s", diff)
		}
	})
}

// fetchHook calls after when Redis has answered a fetch. Its error replaces the answer.
type fetchHook struct {
	redis.UniversalClient
	after func() error
}

func (c fetchHook) EvalSha(ctx context.Context, sha string, keys []string, args ...any) *redis.Cmd {
	return c.answer(keys, c.UniversalClient.EvalSha(ctx, sha, keys, args...))
}

func (c fetchHook) Eval(ctx context.Context, source string, keys []string, args ...any) *redis.Cmd {
	return c.answer(keys, c.UniversalClient.Eval(ctx, source, keys, args...))
}

func (c fetchHook) answer(keys []string, cmd *redis.Cmd) *redis.Cmd {
	if cmd.Err() == nil && strings.HasSuffix(keys[0], ":pending") {
		cmd.SetErr(c.after())
	}
	return cmd
}

func TestConsumeWithLostAnswers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		client, queue := connect(t, services.Redis(t)), uniqueQueue(t)
		var fetches atomic.Int64
		b := open(t, fetchHook{client, func() error {
			if fetches.Add(1)%2 == 1 {
				return errors.New("connection reset by peer")
			}
			return nil
		}}, quiet())
		enqueue(t, b, queue, messages(1, 10))
		var arrived arrivals
		stop := backendtest.Consume(t, b, queue, 4, arrived.handle)
		arrived.await(t, 10)
		if err := stop(); err != nil {
			t.Error(err)
		}
		arrived.wantOnce(t)
		if info, err := hibiken.NewInspectorFromRedisClient(client).GetQueueInfo(queue); err != nil || info.Size != 0 || info.ProcessedTotal != 10 {
			t.Errorf("the queue is %+v, error %v", info, err)
		}
	})
}

func TestStopDuringFetchReleasesMessages(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		client := connect(t, "redis://"+startMiniredis(t).Addr())
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		b := open(t, fetchHook{client, func() error { stop(); return nil }})
		enqueue(t, b, "mail", messages(1, 5))
		order := func() []string { return client.LRange(t.Context(), "asynq:{mail}:pending", 0, -1).Val() }
		before := order()
		var arrived arrivals
		if err := b.Consume(ctx, "mail", 3, arrived.handle); err != nil || len(arrived.times) > 0 {
			t.Errorf("deliveries %v arrived, error %v", arrived.times, err)
		}
		if depth := counts(depthOf(t, b, "mail")); depth != "5 0" || !slices.Equal(order(), before) {
			t.Errorf("depth %s with the order %q, want 5 0 and %q", depth, order(), before)
		}
	})
}

func TestConsumeWaitsWhileQueueIsPaused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		client, queue := connect(t, services.Redis(t)), uniqueQueue(t)
		var fetches atomic.Int64
		b, tools := open(t, fetchHook{client, func() error { fetches.Add(1); return nil }}), hibiken.NewInspectorFromRedisClient(client)
		if err := tools.PauseQueue(queue); err != nil {
			t.Fatal(err)
		}
		var arrived arrivals
		backendtest.Consume(t, b, queue, 2, arrived.handle)
		enqueue(t, b, queue, messages(1, 3))
		poll.Until(t, "the worker tries to fetch", func() bool { return fetches.Load() >= 5 })
		if n := pending(t, client, queue); n != 3 {
			t.Errorf("%d messages are pending, want 3", n)
		}
		if err := tools.UnpauseQueue(queue); err != nil {
			t.Fatal(err)
		}
		arrived.await(t, 3)
	})
}

func TestConsumeDeletesOnlyMessagesOfCrashedWorkers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		client, queue, ctx := connect(t, services.Redis(t)), uniqueQueue(t), t.Context()
		b, prefix := open(t, client, quiet()), "asynq:{"+queue+"}:"
		enqueue(t, b, queue, messages(1, 1))
		if _, err := hibiken.NewInspectorFromRedisClient(client).ArchiveAllPendingTasks(queue); err != nil {
			t.Fatal(err)
		}
		activate := func(lease time.Duration) string {
			id := client.RPopLPush(ctx, prefix+"pending", prefix+"active").Val()
			client.ZAdd(ctx, prefix+"lease", redis.Z{Member: id, Score: float64(time.Now().Add(lease).Unix())})
			return id
		}
		enqueue(t, b, queue, messages(2, 2))
		enqueuePlain(t, client, queue, 1)
		_, running, foreign := activate(-time.Minute), activate(time.Minute), activate(-time.Minute)
		backendtest.Consume(t, b, queue, 1, noop)
		poll.Until(t, "the running and the foreign task are left", func() bool {
			return slices.Equal(client.LRange(ctx, prefix+"active", 0, -1).Val(), []string{foreign, running})
		})
		if keys := client.Keys(ctx, prefix+"*").Val(); len(keys) != 4 {
			t.Errorf("keys %q, want two tasks, their list and their leases", keys)
		}
	})
}
