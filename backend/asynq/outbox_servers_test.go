package asynq

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// TestServerWithoutHandlerGetsNoTask: it would run each task, and nothing would record that.
func TestServerWithoutHandlerGetsNoTask(t *testing.T) {
	t.Parallel()
	queue, st := "waybill-"+services.Unique(t), memstore.New(waybill.NewRegistry())
	b, err := Open(services.Redis(t))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	server := asynq.NewServerFromRedisClient(b.redis, asynq.Config{Queues: map[string]int{queue: 1}, LogLevel: asynq.FatalLevel})
	if err := server.Start(asynq.NewServeMux()); err != nil {
		t.Fatal(err)
	}
	defer server.Shutdown()

	s := &servers{store: st, redis: b, known: map[string]bool{}}
	check := func() error {
		s.asked = time.Time{}
		_ = s.check(queue) // asks
		s.requests.Wait()
		return s.check(queue)
	}
	poll.Until(t, "the server is found", func() bool {
		if err := check(); err != nil {
			t.Fatalf("a new server is refused: %v", err)
		}
		return slices.ContainsFunc(s.running, func(server *asynq.ServerInfo) bool { return server.Queues[queue] > 0 })
	})
	for name := range s.strangers {
		s.strangers[name] = time.Now().Add(-strangerFor)
	}
	if err := check(); err == nil || !strings.Contains(err.Error(), "has no Outbox.Handler") {
		t.Errorf("after a while: got error %v, want one about the handler", err)
	}
	answer := sender{b, st, s}.Enqueue(t.Context(), queue, []waybill.Message{{DeliveryID: 1}})
	if refused, ok := answer.(*backend.EnqueueError); !ok || len(refused.NotSent) != 1 {
		t.Errorf("got %v, want a message that is not sent", answer)
	}
	if err := st.Heartbeat(t.Context(), store.Process{ID: store.NewProcessID(""), Kind: "worker"}); err != nil {
		t.Fatal(err)
	}
	if err := check(); err != nil {
		t.Errorf("process %d has an Outbox now: %v", os.Getpid(), err)
	}
}
