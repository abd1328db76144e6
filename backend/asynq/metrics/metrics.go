// Package metrics replaces github.com/hibiken/asynq/x/metrics, which can't see tasks that are waiting in the database.
// It exports the same Prometheus metrics for recorded and plain tasks together, so that your dashboards, alerts and
// autoscalers keep working with an Outbox.
package metrics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/hibiken/asynq"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"

	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
)

const (
	scrapeWait = 5 * time.Second // below the default timeout of a scrape, 10s
	// readers is how many queues a scrape reads at once. A slow queue doesn't hold up the others, and most of the
	// program's connections stay free.
	readers = 2
)

var (
	tasks     = perQueue("asynq_tasks_enqueued_total", "Tasks that are currently in each state.", "state")
	size      = perQueue("asynq_queue_size", "Tasks in all states, including archived and completed ones.")
	latency   = perQueue("asynq_queue_latency_seconds", "How long the oldest pending task has waited.")
	memory    = perQueue("asynq_queue_memory_usage_approx_bytes", "Estimated memory that the queue uses in Redis.")
	paused    = perQueue("asynq_queue_paused_total", "1 while the queue is paused in Asynq.")
	processed = perQueue("asynq_tasks_processed_total", "Attempts that have succeeded or failed.")
	failed    = perQueue("asynq_tasks_failed_total", "Attempts that have failed.")

	up = prometheus.NewDesc("waybill_asynq_up", "1 if this scrape could read all of Asynq's queues.", nil, nil)
)

func perQueue(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, append([]string{"queue"}, labels...), nil)
}

// QueueMetricsCollector is a prometheus.Collector that reads every queue on each scrape.
//
// If it can't read a queue within 5 seconds, it leaves out that queue's series, logs the error with slog's default
// logger, and sets the gauge waybill_asynq_up to 0. It doesn't fail the scrape, because promhttp would then drop all of
// your program's other metrics too, just when you need them.
type QueueMetricsCollector struct {
	inspector *waybillasynq.Inspector
	lists     singleflight.Group
	infos     singleflight.Group // by queue
}

// NewQueueMetricsCollector returns a collector that you can register with Prometheus, even while the database or Redis
// is down. It panics if the Inspector is nil.
//
// With a million tasks waiting in PostgreSQL and a full pool, a scrape takes about a second on two cores. To measure
// that, run "go test -run '^$' -bench Scrape/full -waiting 1000000" in this package.
//
// If the collector can't read a queue within 5 seconds, it logs the error, leaves that queue out, and sets
// waybill_asynq_up to 0. The memory usage only covers Redis, and asynq_queue_paused_total shows Asynq's own pause, not
// that of "bridge pause".
func NewQueueMetricsCollector(inspector *waybillasynq.Inspector) *QueueMetricsCollector {
	if inspector == nil {
		panic("metrics: the Inspector is nil: check the error of NewInspector")
	}
	return &QueueMetricsCollector{inspector: inspector}
}

// Describe implements prometheus.Collector.
func (c *QueueMetricsCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{tasks, size, latency, memory, paused, processed, failed, up} {
		ch <- desc
	}
}

// Collect implements prometheus.Collector.
func (c *QueueMetricsCollector) Collect(ch chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), scrapeWait)
	defer cancel()
	queues, err := await(ctx, &c.lists, "", c.inspector.Queues)
	if err != nil {
		slog.Warn("listing Asynq's queues failed, so their metrics are missing", "error", err)
	}
	var missing atomic.Bool
	var group errgroup.Group
	group.SetLimit(readers)
	for _, queue := range queues {
		group.Go(func() error {
			if err := c.collectQueue(ctx, ch, queue); err != nil {
				slog.Warn("reading an Asynq queue failed, so its metrics are missing", "queue", queue, "error", err)
				missing.Store(true)
			}
			return nil
		})
	}
	_ = group.Wait()
	ch <- prometheus.MustNewConstMetric(up, prometheus.GaugeValue, oneIf(err == nil && !missing.Load()))
}

func (c *QueueMetricsCollector) collectQueue(ctx context.Context, ch chan<- prometheus.Metric, queue string) error {
	if !utf8.ValidString(queue) {
		return errors.New("its name isn't valid UTF-8, which Prometheus requires: use another name")
	}
	info, err := await(ctx, &c.infos, queue, func() (*asynq.QueueInfo, error) { return c.inspector.GetQueueInfo(queue) })
	if err != nil {
		return err
	}
	for state, n := range map[string]int{ // as in Asynq, aggregating tasks only count in the size
		"scheduled": info.Scheduled, "pending": info.Pending, "active": info.Active,
		"retry": info.Retry, "archived": info.Archived, "completed": info.Completed,
	} {
		ch <- prometheus.MustNewConstMetric(tasks, prometheus.GaugeValue, float64(n), queue, state)
	}
	ch <- prometheus.MustNewConstMetric(size, prometheus.GaugeValue, float64(info.Size), queue)
	ch <- prometheus.MustNewConstMetric(latency, prometheus.GaugeValue, info.Latency.Seconds(), queue)
	ch <- prometheus.MustNewConstMetric(memory, prometheus.GaugeValue, float64(info.MemoryUsage), queue)
	ch <- prometheus.MustNewConstMetric(paused, prometheus.GaugeValue, oneIf(info.Paused), queue)
	ch <- prometheus.MustNewConstMetric(processed, prometheus.CounterValue, float64(info.ProcessedTotal), queue)
	ch <- prometheus.MustNewConstMetric(failed, prometheus.CounterValue, float64(info.FailedTotal), queue)
	return nil
}

// await waits for a read until ctx ends. The Inspector's methods can't be cancelled, so the read then continues until
// its own timeout. Later scrapes wait for the same read, so that they don't pile up on a struggling server.
func await[T any](ctx context.Context, reads *singleflight.Group, key string, read func() (T, error)) (value T, err error) {
	if ctx.Err() == nil {
		select {
		case result := <-reads.DoChan(key, func() (any, error) { return read() }):
			return result.Val.(T), result.Err
		case <-ctx.Done():
		}
	}
	return value, fmt.Errorf("no answer within %s: check the database and Redis", scrapeWait)
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
