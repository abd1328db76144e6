package metrics

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// WorkerHooks returns hooks that measure workers. Their counters begin at 0.
func (c *Collector) WorkerHooks() worker.Hooks {
	for _, receiver := range c.registry.Receivers("") {
		for _, outcome := range []string{"succeeded", "failed", "retried", "deferred"} {
			c.attempts.WithLabelValues(receiver.Lane, receiver.Key, outcome)
		}
		c.lost.WithLabelValues(receiver.Lane, receiver.Key)
	}
	return c.workerHooks
}

func (c *Collector) addWorkerMetrics() {
	queueWait := c.histogram("queue_wait_seconds", "Time between the claim of a relay and the take of a worker.", "lane")
	refused := c.counter("refused_total", "Late or repeated messages that the worker refused, by reason.", "reason")
	refusedSeconds := c.counter("refused_seconds_total", "Time that refused messages occupied a slot of the worker.",
		"reason")
	runs := c.histogram("run_seconds", "Duration of all runs, successful or not.", "lane", "receiver")
	c.attempts = c.counter("attempts_total",
		"Recorded outcomes: succeeded, failed, retried or deferred.",
		"lane", "receiver", "outcome")
	delivery := c.histogram("delivery_seconds",
		"Time between the due time of a delivery and the end of its successful run.", "lane")
	extendErrors := c.counter("lease_extension_errors_total", "Leases of running receivers that could not be extended.",
		"lane", "receiver")
	c.lost = c.counter("leases_lost_total",
		"Runs without a recorded outcome, because their lease was lost.",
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
	case ack.Status != waybill.Pending:
		return string(ack.Status)
	case ack.Deferred:
		return "deferred"
	}
	return "retried"
}
