package metrics

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/waybill-go/waybill/ops"
)

const (
	readTimeout = 5 * time.Second // below the default timeout of a scrape, 10s
	minInterval = 10 * time.Second
	// The pause after a read is 20 times as long as the read, so that scrapes use the
	// database for at most 5 % of the time.
	restFactor = 20
)

// backlog has the gauges of the status. They are read when Prometheus scrapes.
type backlog struct {
	config   Config
	nextRead time.Time
	vectors  []*prometheus.GaugeVec // the following ones

	databaseUp, problems, deliveries, ready, oldest, in, done, paused *prometheus.GaugeVec
	limited, keys, limits                                             *prometheus.GaugeVec
	processes, slots, lease, messages, wait                           *prometheus.GaugeVec
}

func newBacklog(c *Collector, config Config) backlog {
	b := backlog{config: config}
	gauge := func(name, help string, labels ...string) *prometheus.GaugeVec {
		vector := c.gauge(name, help, labels...)
		b.vectors = append(b.vectors, vector)
		return vector
	}
	b.databaseUp = gauge("database_up", "1 if this process can read the database, otherwise 0.")
	b.problems = gauge("problems", "Deliveries that each problem of bridge status affects. It can be 0.", "kind", "lane", "receiver")
	b.deliveries = gauge("deliveries", "Deliveries as in bridge status: waiting, scheduled, running, retrying and failed.", "lane", "receiver", "state")
	b.ready = gauge("ready", "Due deliveries that wait for a free slot. Without those that are paused, blocked or beyond a limit.", "lane", "receiver")
	b.limited = gauge("limited", "Deliveries that more workers would not start, by reason: blocked, rate, concurrency, order or deferred.", "lane", "receiver", "reason")
	b.keys = gauge("keys", "Keys with deliveries, by state: turn, share, running, order, failed, concurrency, rate or deferred.", "lane", "receiver", "state")
	b.limits = gauge("limit", "Limits in force: rate and key_rate per second, concurrency and key_concurrency.", "lane", "receiver", "kind")
	b.oldest = gauge("oldest_seconds", "Time since the oldest delivery was due for the first time. 0 if there is none.", "lane", "receiver")
	b.in = gauge("in_per_minute", "Deliveries that arrived per minute, on average over 5 minutes.", "lane", "receiver")
	b.done = gauge("done_per_minute", "Deliveries that succeeded per minute, on average over 5 minutes.", "lane", "receiver")
	b.paused = gauge("paused", "1 for each pause. An empty receiver means the whole lane.", "lane", "receiver")
	b.processes = gauge("processes", "Running relays and workers. A process has a relay for each of its lanes.", "kind")
	b.slots = gauge("slots", "Slots of all workers: busy and free.", "state")
	b.lease = gauge("queue_lease_seconds", "Longest time that a message should wait in the queue.", "lane")
	b.messages = gauge("queue_messages", "Messages in the queue, ready or running.", "lane", "state")
	b.wait = gauge("queue_oldest_seconds", "Time that the next message in the queue has waited.", "lane")
	return b
}

// update reads the gauges again, unless the last read was recent.
func (b *backlog) update() {
	started := time.Now()
	if started.Before(b.nextRead) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	for _, vector := range b.vectors {
		vector.Reset()
	}
	if err := b.read(ctx); err != nil {
		b.config.Logger.Warn("reading metrics failed", "error", err)
	}
	b.nextRead = time.Now().Add(max(minInterval, restFactor*time.Since(started)))
}

func (b *backlog) read(ctx context.Context) error {
	_, err := b.config.Store.Now(ctx)
	b.databaseUp.WithLabelValues().Set(number(err == nil))
	if err != nil {
		return err
	}
	if !b.config.Backlog { // relays report it
		if runs, err := ops.RelayRuns(ctx, b.config.Store); runs || err != nil {
			return err
		}
	}
	report, err := ops.Status(ctx, b.config.Store, b.config.Queue)
	if err != nil {
		return err
	}
	for _, p := range report.Problems {
		b.problems.WithLabelValues(p.Kind, p.Lane, p.Receiver).Add(float64(p.Deliveries))
	}
	b.setReceivers(report)
	b.setProcesses(report.Processes)
	b.setLanes(report.Lanes)
	return nil
}

// setReceivers combines all undeclared receivers in one series. Declared receivers always
// have their series, because graphs need the zeros.
func (b *backlog) setReceivers(report *ops.Report) {
	oldest := map[string]float64{}
	for _, receiver := range report.Receivers {
		lane, key := receiver.Lane, receiver.Key
		if !receiver.Declared {
			lane, key = "", Undeclared
		}
		for state, deliveries := range map[string]int64{
			"waiting": receiver.Waiting, "scheduled": receiver.Scheduled, "running": receiver.Running,
			"retrying": receiver.Retrying, "failed": receiver.Failed,
		} {
			b.deliveries.WithLabelValues(lane, key, state).Add(float64(deliveries))
		}
		if !receiver.Oldest.IsZero() {
			oldest[key] = max(oldest[key], report.At.Sub(receiver.Oldest).Seconds())
		}
		b.oldest.WithLabelValues(lane, key).Set(oldest[key])
		b.done.WithLabelValues(lane, key).Add(receiver.DonePerMinute)
		ready := b.ready.WithLabelValues(lane, key)
		if !receiver.Declared { // it does not wait for a slot
			continue
		}
		ready.Set(float64(receiver.Ready))
		if receiver.InPerMinute != nil {
			b.in.WithLabelValues(lane, key).Set(*receiver.InPerMinute)
		}
		if receiver.Pause != nil {
			b.paused.WithLabelValues(lane, key).Set(1)
		}
		b.setFlow(receiver)
	}
}

// setFlow has no label for a key, because their number has no bound.
func (b *backlog) setFlow(receiver *ops.Receiver) {
	lane, key, waits := receiver.Lane, receiver.Key, receiver.Waits
	if waits == nil {
		return
	}
	for _, reason := range []string{"rate", "concurrency", "order", "deferred"} {
		b.limited.WithLabelValues(lane, key, reason).Set(number(reason == waits.Reason) * float64(waits.Limited))
	}
	b.limited.WithLabelValues(lane, key, "blocked").Set(float64(waits.Blocked))
	for _, state := range []string{"turn", "share", "running", "order", "failed", "concurrency", "rate", "deferred"} {
		b.keys.WithLabelValues(lane, key, state).Set(float64(waits.Keys[state]))
	}
	if f := receiver.Flow; f != nil {
		for kind, value := range map[string]float64{
			"rate": f.Limit.Rate, "concurrency": float64(f.Limit.Concurrency), "key_rate": f.PerKey.Rate, "key_concurrency": float64(f.PerKey.Concurrency),
		} {
			if value > 0 {
				b.limits.WithLabelValues(lane, key, kind).Set(value)
			}
		}
	}
}

func (b *backlog) setProcesses(processes []ops.Process) {
	relays, workers := b.processes.WithLabelValues("relay"), b.processes.WithLabelValues("worker")
	busy, free := b.slots.WithLabelValues("busy"), b.slots.WithLabelValues("free")
	for _, process := range processes {
		if process.Kind == "relay" {
			relays.Inc()
			continue
		}
		workers.Inc()
		busy.Add(float64(process.Running))
		free.Add(float64(max(0, process.Slots-process.Running)))
	}
}

func (b *backlog) setLanes(lanes []*ops.Lane) {
	for _, lane := range lanes {
		if lane.Pause != nil {
			b.paused.WithLabelValues(lane.Name, "").Set(1)
		}
		if lane.QueueLease > 0 {
			b.lease.WithLabelValues(lane.Name).Set(lane.QueueLease)
		}
		if lane.Queue == nil {
			continue
		}
		if ready := lane.Queue.Ready; ready != nil {
			b.messages.WithLabelValues(lane.Name, "ready").Set(float64(*ready))
		}
		if running := lane.Queue.Running; running != nil {
			b.messages.WithLabelValues(lane.Name, "running").Set(float64(*running))
		}
		if oldest := lane.Queue.Oldest; oldest != nil {
			b.wait.WithLabelValues(lane.Name).Set(oldest.Seconds())
		}
	}
}
