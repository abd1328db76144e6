package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/waybill-go/waybill/internal/feature/inboxes"
	"github.com/waybill-go/waybill/store"
)

var (
	inboxUp = prometheus.NewDesc("waybill_inbox_up",
		"1 while this process's Inbox is reading or on standby, 0 while it can't read or store.", []string{"queue"}, nil)
	inboxMessages = prometheus.NewDesc("waybill_inbox_messages_total",
		"Messages that the Inbox acknowledged: stored, copy, cancelled or set_aside.", []string{"queue", "outcome"}, nil)
)

// inboxMetrics collects the figures of the Inboxes that are running with a store.
type inboxMetrics struct{ store store.Store }

func (inboxMetrics) Describe(descriptions chan<- *prometheus.Desc) {
	descriptions <- inboxUp
	descriptions <- inboxMessages
}

func (m inboxMetrics) Collect(samples chan<- prometheus.Metric) {
	seen := map[string]bool{} // a series that occurs twice would fail the whole scrape
	for _, inbox := range inboxes.Of(m.store) {
		state := inbox.State()
		if seen[state.Queue] {
			continue
		}
		seen[state.Queue] = true
		samples <- prometheus.MustNewConstMetric(inboxUp, prometheus.GaugeValue, oneIf(state.Activity != inboxes.Failing), state.Queue)
		for outcome, count := range inbox.Counts() {
			samples <- prometheus.MustNewConstMetric(inboxMessages, prometheus.CounterValue, float64(count), state.Queue, outcome)
		}
	}
}
