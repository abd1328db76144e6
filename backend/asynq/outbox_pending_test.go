package asynq_test

import (
	"bytes"
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

// heldAcks records no outcome until open is closed. Like PostgreSQL, it takes tasks without payloads.
type heldAcks struct {
	store.Store
	open chan struct{}
}

func (h heldAcks) Ack(ctx context.Context, acks []store.Ack) ([]store.AckResult, error) {
	<-h.open
	return h.Store.Ack(ctx, acks)
}

func (h heldAcks) Take(ctx context.Context, worker string, messages []waybill.Message) ([]*waybill.Delivery, error) {
	taken, err := h.Store.Take(ctx, worker, messages)
	for _, d := range taken {
		d.Event.Payload = nil
	}
	return taken, err
}

func TestSlotsDoNotWaitForOutcomesButShutdownDoes(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]int64{"plain": 20, "with ids": 4} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setupOutbox(t)
			b.config.ShutdownTimeout = time.Minute
			acks := heldAcks{b.store, make(chan struct{})}
			open := sync.OnceFunc(func() { close(acks.open) })
			defer open()
			b.outbox = b.outboxOn(acks, b.config)
			var runs atomic.Int64
			b.handler = hibiken.HandlerFunc(func(ctx context.Context, task *hibiken.Task) error {
				payload, _ := store.EncodeBytes(task.Payload())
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
			recorded, err := b.store.Matching(t.Context(), store.Filter{Status: waybill.Succeeded})
			if err != nil || int64(recorded) != runs.Load() {
				t.Errorf("%d runs and %d outcomes, error %v", runs.Load(), recorded, err)
			}
		})
	}
}
