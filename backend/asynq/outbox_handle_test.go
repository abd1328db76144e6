package asynq_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

// The process has two servers, and enqueues to a third queue that another program serves.
func TestOneOutboxForSeveralServers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		mail, video, remote := b.queue, uniqueQueue(t), uniqueQueue(t)
		template := b.config
		b.config = hibiken.Config{Queues: map[string]int{mail: 1, video: 1, remote: 1}}
		b.open()
		for _, queue := range []string{mail, video, remote} {
			b.enqueue(hibiken.NewTask("a", nil), hibiken.Queue(queue), hibiken.MaxRetry(1))
		}
		var runs diary
		start := func(name, queue string, concurrency int, delay time.Duration) {
			config := template
			config.Queues, config.Concurrency = map[string]int{queue: 1}, concurrency
			config.RetryDelayFunc = func(int, error, *hibiken.Task) time.Duration { return delay }
			config.ErrorHandler = hibiken.ErrorHandlerFunc(func(context.Context, *hibiken.Task, error) { runs.add("%s reports", name) })
			handler, err := b.outbox.HandlerFor(config, hibiken.HandlerFunc(func(ctx context.Context, _ *hibiken.Task) error {
				retried, _ := hibiken.GetRetryCount(ctx)
				if runs.add("%s runs %d", name, retried); retried == 0 {
					return errBusy
				}
				return nil
			}))
			b.must(err)
			server := hibiken.NewServerFromRedisClient(connect(t, b.redisURL), config)
			b.must(server.Start(handler))
			t.Cleanup(server.Shutdown)
		}
		b.run(b.outbox)
		start("mail", mail, 7, time.Millisecond)
		b.wantRuns(&runs, "mail reports", "mail runs 0", "mail runs 1")
		start("video", video, 2, 1000*time.Hour) // while Run works
		b.wantRuns(&runs, "mail reports", "mail runs 0", "mail runs 1", "video reports", "video runs 0")

		rows, err := b.store.Deliveries(t.Context(), store.Filter{IDs: []int64{2}})
		b.must(err)
		if d := rows[0]; d.Status != waybill.Pending || time.Until(d.AvailableAt) < 999*time.Hour {
			t.Errorf("got %+v, want the delay of the second server", d)
		}
		if n := pending(t, b.redis, remote); n != 0 {
			t.Errorf("%d tasks were sent to a queue without a handler", n)
		}
		var got []string
		poll.Until(t, "the heartbeats", func() bool {
			processes, err := b.store.Processes(t.Context())
			b.must(err)
			got = nil
			for _, p := range processes {
				got = append(got, fmt.Sprint(p.Kind, " ", p.Slots, " ", p.Lanes))
			}
			return len(got) >= 4
		})
		want := []string{
			"relay 0 [asynq-" + mail + "]", "relay 0 [asynq-" + video + "]",
			"worker 7 [asynq-" + mail + "]", "worker 2 [asynq-" + video + "]",
		}
		if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))); diff != "" {
			t.Errorf("processes (-want +got):\n%s", diff)
		}
		if _, err := b.outbox.HandlerFor(hibiken.Config{}, b.mux); err == nil || !strings.Contains(err.Error(), `"default" is not served`) {
			t.Errorf("a queue that NewOutbox lacks: %v", err)
		}
	})
}

// heldAcks records no outcome until open is closed. Like PostgreSQL, it takes tasks without payloads.
type heldAcks struct {
	store.Store
	open chan struct{}
}

func (h heldAcks) Ack(ctx context.Context, acks []store.Ack) ([]store.AckResult, error) {
	<-h.open
	return h.Store.Ack(ctx, acks)
}

func (h heldAcks) Take(ctx context.Context, request waybill.TakeRequest) ([]*waybill.Delivery, error) {
	taken, err := h.Store.Take(ctx, request)
	for _, d := range taken {
		d.Event.Payload = nil
	}
	return taken, err
}

func TestSlotsDoNotWaitForOutcomesButShutdownDoes(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]int64{"plain": 20, "with ids": 4} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setupOutbox(t)
			b.config.ShutdownTimeout = time.Minute
			acks := heldAcks{b.store, make(chan struct{})}
			open := sync.OnceFunc(func() { close(acks.open) })
			defer open()
			b.outbox = b.outboxOn(acks, b.config)
			var runs atomic.Int64
			b.handler = hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
				payload, _ := stored.EncodeBytes(task.Payload())
				if got := waybill.DeliveryFrom(ctx).Event.Payload; !bytes.Equal(got, payload) {
					t.Errorf("the event has the payload %q, want %q", got, payload)
				}
				runs.Add(1)
				return nil
			})
			for i := range 20 {
				var options []hibiken.Option
				if name == "with ids" {
					options = append(options, hibiken.TaskID(strconv.Itoa(i)))
				}
				b.enqueue(hibiken.NewTask("a", []byte([]string{"{}", "text", "\xff"}[i%3])), options...)
			}
			stop := b.start()
			poll.Until(t, "the tasks run", func() bool { return runs.Load() >= want })
			time.Sleep(200 * time.Millisecond)
			if runs.Load() != want {
				t.Errorf("%d tasks ran before the first outcome, want %d", runs.Load(), want)
			}
			time.AfterFunc(time.Second, open)
			stop()
			recorded, err := b.store.Matching(t.Context(), store.CountRequest{Filter: store.Filter{Status: waybill.Succeeded}})
			if err != nil || int64(recorded) != runs.Load() {
				t.Errorf("%d runs and %d outcomes, error %v", runs.Load(), recorded, err)
			}
		})
	}
}

func TestTwoHangingKeysLeaveASlotOfTheServer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		b.config.Concurrency = 10
		b.must(b.openWith(b.store, map[string]waybill.Flow{b.queue: {}}))
		var hanging, healthy atomic.Int64
		end := make(chan struct{})
		defer close(end)
		b.handler = hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
			if task.Type() == "healthy" {
				healthy.Add(1)
				return nil
			}
			hanging.Add(1)
			<-end
			return nil
		})
		b.start()
		for i := range 20 {
			b.enqueue(hibiken.NewTask("hangs", nil), asynq.Key(fmt.Sprint("hangs", i%2)))
		}
		poll.Until(t, "9 tasks hang", func() bool { return hanging.Load() >= 9 })
		for i := range 20 {
			b.enqueue(hibiken.NewTask("healthy", nil), asynq.Key(fmt.Sprint("healthy", i)))
		}
		poll.Until(t, "the healthy keys have run", func() bool { return healthy.Load() == 20 })
	})
}
