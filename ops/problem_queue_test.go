package ops_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

type sharedQueue struct{ backend.TaskBackend }

func (sharedQueue) Depth(_ context.Context, queue string) (backend.Depth, error) {
	return backend.Depth{Foreign: queue == "waybill-default"}, nil
}

func TestForeignMessages(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		report, err := ops.Status(b.Context(), b.Store, sharedQueue{})
		if err != nil {
			b.Fatal(err)
		}
		if p := report.Problems; len(p) != 1 || p[0].Kind != "foreign_messages" || p[0].Lane != "default" {
			b.Errorf("problems: %+v", p)
		}
	})
}

// reportingQueue finds a foreign message once, like RabbitMQ's backend.
type reportingQueue struct{ backend.TaskBackend }

func (reportingQueue) Consume(ctx context.Context, _ string, _ int, _ backend.Handler) error {
	heartbeat.ReportForeign(ctx, time.Second)
	<-ctx.Done()
	return nil
}

func TestForeignMessagesThatWorkersReport(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		w, err := worker.New(worker.Config{Store: b.Store, Backend: reportingQueue{}, Lanes: []string{"mail-lane"}})
		if err != nil {
			b.Fatal(err)
		}
		ctx, stop := context.WithCancel(b.Context())
		ended := make(chan error)
		go func() { ended <- w.Run(ctx) }()
		time.Sleep(15 * time.Second)
		if p := b.status().Problems; len(p) != 1 || p[0].Kind != "foreign_messages" || p[0].Lane != "mail-lane" {
			b.Errorf("problems: %+v", p)
		}
		time.Sleep(time.Minute)
		if p := b.status().Problems; len(p) > 0 {
			b.Errorf("problems a minute later: %+v", p)
		}
		stop()
		if err := <-ended; err != nil {
			b.Error(err)
		}
	})
}

// idleProcesses have no runs, so the queue counts as empty.
func idleProcesses() []store.Process {
	idle := processes()
	idle[0].Queue.Lease = 300
	idle[2].Running = 0
	return idle
}

func TestNewMessageOfAnOldDeliveryIsNotLost(t *testing.T) {
	check := func(b *testBundle) {
		b.Helper()
		b.claim()
		time.Sleep(time.Second)
		equal(b, "problems while the message is on its way", b.problems(), "")
		b.minutes(1, idleProcesses(), func() {})
		contains(b.T, b.problems(), getNothing)
	}
	t.Run("after a pause", func(t *testing.T) {
		plainTest(t, takes(0), func(b *testBundle) {
			b.fireKey("acme", 1)
			b.pause(store.PauseRequest{Lane: "crm-lane", Receiver: "crm", For: 3 * time.Minute})
			b.minutes(3, idleProcesses(), func() {})
			check(b)
		})
	})
	for _, minutes := range []int{3, 6, 11} {
		t.Run(fmt.Sprintf("after its key has waited for %d minutes", minutes), func(t *testing.T) {
			flowTest(t, perEndpoint, takes(0), func(b *testBundle) {
				down := endpointDown
				down.Wait = time.Duration(minutes)*time.Minute - time.Second
				down.Postpone = down.Wait
				b.fireKey("acme", 1)
				b.end("crm", down)
				b.fireKey("acme", 1)
				b.minutes(minutes, idleProcesses(), func() { b.end("crm", down) })
				check(b)
			})
		})
	}
}

func TestWorkersWithOtherWorkAreNotBlamed(t *testing.T) {
	for name, change := range map[string]func(worker *store.Process){
		"plain tasks":  func(p *store.Process) { p.Queue = &store.QueueState{PlainTasks: 5} },
		"another lane": func(p *store.Process) { p.Running = 9 },
	} {
		t.Run(name, func(t *testing.T) {
			plainTest(t, takes(0), func(b *testBundle) {
				running := idleProcesses()
				change(&running[2])
				b.fireKey("acme", 1)
				b.claim()
				b.minutes(3, running, func() {})
				equal(b, "problems", b.problems(), "")
			})
		})
	}
}

func TestOutboxQueueThatNoServerReads(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		keys, lanes := []string{stored.AsynqOutbox("low")}, []string{"asynq-low"}
		_, err := b.outboxOf(keys[0], lanes[0]).Claim(b.Context(), store.ClaimRequest{Relay: "r", Receivers: keys, Limit: 1, Lease: time.Hour})
		equal(b, "error", err, nil)
		b.minutes(2, []store.Process{
			{ID: "host:1:aa", Kind: "relay", Lanes: lanes, Receivers: keys, Queue: &store.QueueState{Receivers: keys}},
			{ID: "host:1:bb", Kind: "worker", Lanes: lanes, Receivers: keys, Slots: 10},
		}, func() {})
		contains(b.T, b.problems(), getNothing, `the queue "low".`, "Config.Queues")
	})
}
