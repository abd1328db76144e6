//go:build system || soak

package queues_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/worker"
)

func TestHintLastsWhileRiversWorkersAreBehindAPooler(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	direct, log := services.Migrated(t), slog.New(slog.DiscardHandler)
	pooled := services.OwnLargePgBouncer(t, direct) + "&default_query_exec_mode=cache_describe"
	_, err := river.Migrate(t.Context(), services.Pool(t, direct), river.Options{})
	must(err)
	open := func(url string) (*postgres.Store, *river.Backend) {
		reg, pool := waybill.NewRegistry("shop"), services.Pool(t, url)
		reg.Add(waybill.Receiver{Key: "mail", Event: "e", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		st, err := postgres.New(pool, reg)
		must(err)
		queue, err := river.Open(t.Context(), pool, river.Options{Logger: log})
		must(err)
		return st, queue
	}
	start := func(process interface{ Run(context.Context) error }, err error) {
		must(err)
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() {
			if err := process.Run(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	startWorker := func(id, url string) {
		st, queue := open(url)
		start(worker.New(worker.Config{Store: st, Backend: queue, ID: id, Logger: log}))
	}
	st, queue := open(direct)
	hints := func() string {
		time.Sleep(500 * time.Millisecond) // limits the load
		_, err := st.FireAll(t.Context(), waybill.Event{Name: "e", Payload: []byte("{}")})
		must(err)
		report, err := ops.Status(t.Context(), st, nil)
		must(err)
		return strings.Join(report.Hints, "\n")
	}

	start(relay.New(relay.Config{Store: st, Backend: queue, Logger: log}))
	startWorker("pooled", pooled)
	poll.Until(t, "the hint", func() bool { return strings.Contains(hints(), "connect a worker directly") })
	startWorker("direct", direct)
	poll.Until(t, "the end of the hint", func() bool { return hints() == "" })
}
