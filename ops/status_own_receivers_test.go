package ops_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/feature/sample"
	"github.com/waybill-go/waybill/store"
)

func TestStatusDoesNotCountAnInboxsLineAsCancelled(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		inbox := &store.QueueState{Inbox: &store.InboxState{Queue: "payments", Activity: "reading"}}
		running := append(processes(), store.Process{ID: "host:3:dd", Kind: "worker", Queue: inbox})
		want := map[string]int64{"inbox.payments": 0, "inbox.notify": 1} // the second is a receiver of the user's
		samples := func() { b.works(); sample.New(b.Store, slog.Default()).Once(b.Context()) }
		b.minutes(2, running, samples)
		for key := range want {
			b.outboxOf(key, "default")
			if _, _, err := b.Cancel(b.Context(), store.Filter{Receiver: key}); err != nil {
				b.Fatal(err)
			}
			b.outboxOf(key, "default")
		}
		b.minutes(2, running, samples)
		for _, r := range b.status().Receivers {
			if r.CancelledLastHour != want[r.Key] {
				b.Errorf("%s has %d cancelled deliveries, want %d", r.Key, r.CancelledLastHour, want[r.Key])
			}
			delete(want, r.Key)
		}
		if len(want) > 0 {
			b.Errorf("the status leaves out %v", want)
		}
	})
}

func TestStatusSaysHowToServeAnotherAsynqQueue(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		b.outboxOf("waybill.asynq.critical", "asynq-critical")
		b.minutes(3, processes(), b.works)
		if got := b.problems(); !strings.Contains(got, "add the queue to the Queues of its asynq.Config") {
			b.Errorf("the status only says:\n%s", got)
		}
	})
}
