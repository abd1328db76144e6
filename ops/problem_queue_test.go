package ops_test

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/engine/heartbeat"
	"github.com/waybill-go/waybill/ops"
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
