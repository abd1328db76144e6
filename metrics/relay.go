package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
)

// RelayHooks returns hooks that measure relays. The counters of the given lanes begin at
// 0, so that Prometheus sees the first increase.
func (c *Collector) RelayHooks(lanes ...string) relay.Hooks {
	for _, lane := range lanes {
		for _, counter := range c.relayCounters {
			counter.WithLabelValues(lane)
		}
	}
	return c.relayHooks
}

func (c *Collector) addRelayMetrics() {
	polls := c.counter("polls_total", "Polls of the lane's relay for due deliveries.", "lane")
	pollErrors := c.counter("poll_errors_total", "Polls that failed because of the database or the queue.", "lane")
	claimed := c.counter("claimed_total", "Deliveries that the lane's relay claimed.", "lane")
	enqueued := c.counter("enqueued_total", "Messages that the queue accepted.", "lane")
	enqueueErrors := c.counter("enqueue_errors_total", "Batches that the queue did not accept completely.", "lane")
	released := c.counter("released_total", "Claimed deliveries that the relay released.", "lane")
	crashed := c.counter("crashed_total",
		"Deliveries that failed because too many of their runs ended without an outcome.", "lane")
	c.relayCounters = []*prometheus.CounterVec{polls, pollErrors, claimed, enqueued, enqueueErrors, released, crashed}

	size := c.gauge("window_size", "Limit of this relay's messages that wait in the queue.", "lane")
	waiting := c.gauge("window_waiting", "Messages of this relay that wait in the queue.", "lane")
	drain := c.gauge("window_drain_per_second", "Messages of this relay that workers take per second.", "lane")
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
