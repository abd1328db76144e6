package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// RelayHooks returns hooks that measure relays. The counters of the given lanes begin at
// 0, so that Prometheus sees the first increase.
func (c *Collector) RelayHooks(lanes ...string) relay.Hooks {
	for _, lane := range lanes {
		for _, counter := range c.relayCounters {
			counter.WithLabelValues(lane)
		}
		for _, receiver := range c.registry.Receivers(lane) {
			if receiver.ExpiresAfter > 0 {
				c.attempts.WithLabelValues(lane, receiver.Key, "expired")
			}
		}
	}
	return c.relayHooks
}

func (c *Collector) addRelayMetrics() {
	polls := c.counter("polls_total", "The relay's polls for due deliveries.", "lane")
	pollErrors := c.counter("poll_errors_total", "Polls that failed because of the database or the queue.", "lane")
	claimed := c.counter("claimed_total", "Deliveries that the relay claimed.", "lane")
	enqueued := c.counter("enqueued_total", "Messages that the queue accepted.", "lane")
	enqueueErrors := c.counter("enqueue_errors_total",
		"Enqueue calls in which the queue didn't accept every message.", "lane")
	released := c.counter("released_total", "Claimed deliveries that the relay released.", "lane")
	crashed := c.counter("crashed_total",
		"Deliveries that failed because too many runs ended without an outcome.", "lane")
	c.relayCounters = []*prometheus.CounterVec{polls, pollErrors, claimed, enqueued, enqueueErrors, released, crashed}

	size := c.gauge("window_size", "Limit on this relay's messages waiting in the queue.", "lane")
	waiting := c.gauge("window_waiting", "This relay's messages waiting in the queue.", "lane")
	drain := c.gauge("window_drain_per_second", "This relay's messages that workers take per second.", "lane")
	stalled := c.gauge("window_stalled", "1 while messages wait and no worker takes any.", "lane")
	notified := c.gauge("relay_notified", "1 while the relay gets notifications, 0 while it only polls.", "lane")
	fallback := c.gauge("relay_fallback", "1 while the relay sends messages to the fallback queue.", "lane")

	c.relayHooks = relay.Hooks{
		Polled: func(lane string, rows int, _ time.Duration, err error) {
			polls.WithLabelValues(lane).Inc()
			claimed.WithLabelValues(lane).Add(float64(rows))
			if err != nil {
				pollErrors.WithLabelValues(lane).Inc()
			}
		},
		Enqueued: func(lane string, messages int, err error) {
			enqueued.WithLabelValues(lane).Add(float64(messages))
			if err != nil {
				enqueueErrors.WithLabelValues(lane).Inc()
			}
		},
		Released: func(lane string, rows int) { released.WithLabelValues(lane).Add(float64(rows)) },
		Failed:   func(lane string, _ store.Claimed) { crashed.WithLabelValues(lane).Inc() },
		Expired:  func(lane string, row store.Claimed) { c.attempts.WithLabelValues(lane, row.Receiver, "expired").Inc() },
		Windowed: func(lane string, window store.QueueState) {
			size.WithLabelValues(lane).Set(float64(window.Size))
			waiting.WithLabelValues(lane).Set(float64(window.Waiting))
			stalled.WithLabelValues(lane).Set(oneIf(window.Stalled))
			fallback.WithLabelValues(lane).Set(oneIf(window.Fallback != ""))
			if window.Drain > 0 {
				drain.WithLabelValues(lane).Set(window.Drain)
			} else {
				drain.DeleteLabelValues(lane) // unknown
			}
		},
		Listening: func(lane string, err error) { notified.WithLabelValues(lane).Set(oneIf(err == nil)) },
	}
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// WorkerHooks returns hooks that measure workers. Their counters begin at 0.
func (c *Collector) WorkerHooks() worker.Hooks {
	for _, receiver := range c.registry.Receivers("") {
		for _, outcome := range []string{"succeeded", "failed", "retried", "deferred"} {
			c.attempts.WithLabelValues(receiver.Lane, receiver.Key, outcome)
		}
		if receiver.ExpiresAfter > 0 {
			c.attempts.WithLabelValues(receiver.Lane, receiver.Key, "expired")
		}
		c.lost.WithLabelValues(receiver.Lane, receiver.Key)
	}
	return c.workerHooks
}

func (c *Collector) addWorkerMetrics() {
	queueWait := c.histogram("queue_wait_seconds",
		"Time from when a relay claims a delivery until a worker starts it.", "lane")
	refused := c.counter("refused_total", "Late or repeated messages that the worker refused.", "reason")
	refusedSeconds := c.counter("refused_seconds_total", "Time that refused messages occupied the worker's slots.",
		"reason")
	runs := c.histogram("run_seconds", "Duration of all runs, successful or not.", "lane", "receiver")
	c.attempts = c.counter("attempts_total",
		"Recorded outcomes: succeeded, failed, retried, deferred, cancelled or expired.",
		"lane", "receiver", "outcome")
	delivery := c.histogram("delivery_seconds",
		"Time from a delivery becoming due to the end of its successful run.", "lane")
	extendErrors := c.counter("lease_extension_errors_total", "Leases of running receivers that could not be extended.",
		"lane", "receiver")
	c.lost = c.counter("leases_lost_total",
		"Runs that lost their lease and recorded no outcome.",
		"lane", "receiver")

	c.workerHooks = worker.Hooks{
		Taken: func(d *waybill.Delivery, waited time.Duration) {
			lane, _ := c.labels(d.Receiver)
			queueWait.WithLabelValues(lane).Observe(waited.Seconds())
		},
		Refused: func(message waybill.Taken, took time.Duration) {
			refused.WithLabelValues(string(message.Refusal)).Inc()
			refusedSeconds.WithLabelValues(string(message.Refusal)).Add(took.Seconds())
		},
		Ran: func(d *waybill.Delivery, took time.Duration, err error) {
			lane, receiver := c.labels(d.Receiver)
			runs.WithLabelValues(lane, receiver).Observe(took.Seconds())
			if err == nil { // both times come from the clock of the database
				delivery.WithLabelValues(lane).Observe((d.ClaimedAt.Sub(d.DueAt) + took).Seconds())
			}
		},
		Extended: func(d *waybill.Delivery, err error) {
			if err != nil {
				extendErrors.WithLabelValues(c.labels(d.Receiver)).Inc()
			}
		},
		Acked: func(d *waybill.Delivery, ack store.Ack) {
			lane, receiver := c.labels(d.Receiver)
			c.attempts.WithLabelValues(lane, receiver, outcome(ack)).Inc()
		},
		Lost: func(d *waybill.Delivery) { c.lost.WithLabelValues(c.labels(d.Receiver)).Inc() },
	}
}

func outcome(ack store.Ack) string {
	switch {
	case ack.IsExpiry():
		return "expired"
	case ack.Status != waybill.Pending:
		return string(ack.Status)
	case ack.Deferred:
		return "deferred"
	}
	return "retried"
}
