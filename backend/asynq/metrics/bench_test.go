package metrics_test

import (
	"flag"
	"strings"
	"testing"

	"github.com/hibiken/asynq"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/asynq/metrics"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

var waiting = flag.Int("waiting", 300_000, "how many tasks the benchmarks put into the queue")

// BenchmarkScrape reads a queue with 300,000 pending tasks, which should take less than a second. No vacuum runs before
// it, as in a burst.
func BenchmarkScrape(b *testing.B) {
	for _, kind := range stores.Kinds() {
		b.Run(kind.Name, func(b *testing.B) { benchmarkScrape(b, kind, recordBacklog) })
	}
	b.Run("full pool", func(b *testing.B) {
		db := stores.Postgres(b, shared)
		kind := stores.Kind{New: func(testing.TB, ...stores.Options) *stores.Database { return db }}
		benchmarkScrape(b, kind, func(b *testing.B, st stores.Store, redis services.RedisClient) {
			recordBacklog(b, st, redis)
			services.FillPool(b, db.Pool)
		})
	})
	b.Run("plain", func(b *testing.B) { benchmarkScrape(b, stores.Kind{New: stores.SQLite}, enqueueBacklog) })
}

func benchmarkScrape(b *testing.B, kind stores.Kind, fill func(*testing.B, stores.Store, services.RedisClient)) {
	st, redis := kind.New(b, shared).Open(waybill.NewRegistry("shop")), services.NewRedisClient(b, services.OwnRedis(b).URL)
	fill(b, st, redis)
	inspector, err := waybillasynq.NewInspector(st, redis)
	must(b, err)
	registry := prometheus.NewRegistry()
	registry.MustRegister(metrics.NewQueueMetricsCollector(inspector))
	for b.Loop() {
		families, err := registry.Gather()
		must(b, err)
		size := 0.0
		for _, family := range families {
			if family.GetName() == "asynq_queue_size" {
				size = family.Metric[0].GetGauge().GetValue()
			}
		}
		if size != float64(*waiting) {
			b.Fatalf("the queue has %g tasks, want %d", size, *waiting)
		}
	}
}

var receipt = asynq.NewTask("email:receipt", []byte(strings.Repeat("x", 100)))

func recordBacklog(b *testing.B, st stores.Store, redis services.RedisClient) {
	outbox, err := waybillasynq.NewOutbox(st, redis, asynq.Config{})
	must(b, err)
	defer outbox.Close()
	events := make([]any, 1000)
	for range *waiting / len(events) {
		for i := range events {
			events[i], err = outbox.Event(receipt)
			must(b, err)
		}
		_, err = st.FireAll(b.Context(), events...)
		must(b, err)
	}
}

func enqueueBacklog(b *testing.B, _ stores.Store, redis services.RedisClient) {
	client := asynq.NewClientFromRedisClient(redis.Client)
	for range *waiting {
		_, err := client.Enqueue(receipt)
		must(b, err)
	}
}
