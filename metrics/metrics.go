// Package metrics exports Prometheus metrics about relays, workers and the backlog. You need it if your program calls
// [bridge.Run], or starts relays and workers itself. The commands of package [cli] already serve the same metrics with
// --admin.
//
//	m := metrics.New(metrics.Config{Store: store, Queue: queue, Backlog: true})
//	prometheus.MustRegister(m)
//	bridge.Run(ctx, store, queue, bridge.Options{RelayHooks: m.RelayHooks(), WorkerHooks: m.WorkerHooks()})
//
// For an Asynq or RabbitMQ Outbox, pass the Collector as OutboxOptions.Metrics.
//
// The counters and histograms are fed by the hooks that you pass to relays and workers. The gauges come from
// [ops.Status], which a scrape calls at most every 10 seconds. While that call is running or failing, the gauges keep
// their last values, and a value that is unknown is left out. docs/operate/metrics.md lists all the metrics.
//
// Labels only contain lanes, receivers and states, and never ids, so the number of series doesn't grow with your
// traffic.
//
// [bridge.Run]: https://pkg.go.dev/github.com/waybill-go/waybill/bridge#Run
// [cli]: https://pkg.go.dev/github.com/waybill-go/waybill/cli
package metrics

import (
	"cmp"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// Undeclared is the receiver label of all receivers that the program does not declare.
const Undeclared = "undeclared"

// Config configures a Collector. Store is required.
type Config struct {
	Store store.Store
	// Backlog makes this process export the figures of "bridge status", including the depth of Queue if you set that.
	// They are the same in every process, so it's enough to set Backlog in one. Other processes only export them while
	// no relay is running, so that your alerts still fire.
	Backlog bool
	Queue   backend.TaskBackend
	Logger  *slog.Logger // defaults to slog.Default
}

// Collector is a prometheus.Collector. Pass RelayHooks to relays and WorkerHooks to
// workers.
type Collector struct {
	registry *waybill.Registry
	vectors  []prometheus.Collector

	relayHooks     relay.Hooks
	relayCounters  []*prometheus.CounterVec // by lane
	workerHooks    worker.Hooks
	attempts, lost *prometheus.CounterVec

	backlog *backlog
}

// New returns a Collector. Register it with Prometheus, and pass [Collector.RelayHooks] and [Collector.WorkerHooks] to
// bridge.Run. Without the hooks, you don't get metrics about this process's polls and runs.
func New(config Config) *Collector {
	config.Logger = cmp.Or(config.Logger, slog.Default())
	c := &Collector{registry: config.Store.Info().Registry}
	c.addRelayMetrics()
	c.addWorkerMetrics()
	c.vectors = append(c.vectors, inboxMetrics{config.Store})
	c.backlog = newBacklog(c, config)
	return c
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(descriptions chan<- *prometheus.Desc) {
	for _, vector := range c.vectors {
		vector.Describe(descriptions)
	}
}

// Collect implements prometheus.Collector. It takes at most 5 seconds.
func (c *Collector) Collect(samples chan<- prometheus.Metric) {
	c.backlog.refresh()
	c.backlog.mu.Lock()
	defer c.backlog.mu.Unlock()
	for _, vector := range c.vectors {
		vector.Collect(samples)
	}
}

func (c *Collector) labels(receiver string) (lane, label string) {
	if declared := c.registry.Receiver(receiver); declared != nil {
		return declared.Lane, receiver
	}
	return "", Undeclared
}

func (c *Collector) counter(name, help string, labels ...string) *prometheus.CounterVec {
	vector := prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "waybill", Name: name, Help: help}, labels)
	c.vectors = append(c.vectors, vector)
	return vector
}

func (c *Collector) gauge(name, help string, labels ...string) *prometheus.GaugeVec {
	vector := prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "waybill", Name: name, Help: help}, labels)
	c.vectors = append(c.vectors, vector)
	return vector
}

// buckets cover the latency of an idle queue as well as the longest leases, in seconds.
var buckets = []float64{.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 120, 300, 900, 3600}

func (c *Collector) histogram(name, help string, labels ...string) *prometheus.HistogramVec {
	options := prometheus.HistogramOpts{Namespace: "waybill", Name: name, Help: help, Buckets: buckets}
	vector := prometheus.NewHistogramVec(options, labels)
	c.vectors = append(c.vectors, vector)
	return vector
}
