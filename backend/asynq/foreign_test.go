package asynq_test

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// enqueuePlain enqueues tasks of the team. Their payloads count from 0.
func enqueuePlain(t *testing.T, client *redis.Client, queue string, n int) {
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
		t.Run(name, func(t *testing.T) {
			t.Parallel()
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
}
