package metrics

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/inboxes"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/compat"
	"github.com/waybill-go/waybill/store/sqlite"
)

func TestCompatibleMetrics(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "crm", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		st, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "waybill.db"), reg)
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		_, stop := inboxes.Start(st, "")
		defer stop()
		c := New(Config{Store: st, Backlog: true})
		c.WorkerHooks()
		c.backlog.update()
		registry := prometheus.NewRegistry()
		for _, vector := range c.vectors {
			addEmptySeries(t, vector)
			registry.MustRegister(vector)
		}
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		var facts []string
		for _, family := range families {
			for _, series := range family.Metric {
				var labels []string
				for _, label := range series.Label {
					name := label.GetName()
					if labels = append(labels, name); name != "lane" && name != "receiver" && label.GetValue() != "" {
						facts = append(facts, fmt.Sprintf("%s %s=%s", family.GetName(), name, label.GetValue()))
					}
				}
				facts = append(facts, fmt.Sprintf("%s %s %s", family.GetName(), family.GetType(), labels))
				for _, bucket := range series.GetHistogram().GetBucket() {
					facts = append(facts, fmt.Sprintf("%s le=%g", family.GetName(), bucket.GetUpperBound()))
				}
			}
		}
		compat.Check(t, "metrics", facts)
	})
}

// addEmptySeries makes a metric visible. A vector accepts only the right number of labels.
func addEmptySeries(t *testing.T, collector prometheus.Collector) {
	t.Helper()
	var vector *prometheus.MetricVec
	switch collector := collector.(type) {
	case inboxMetrics:
		return // it has the series of the Inbox that the test has started
	case *prometheus.CounterVec:
		vector = collector.MetricVec
	case *prometheus.GaugeVec:
		vector = collector.MetricVec
	case *prometheus.HistogramVec:
		vector = collector.MetricVec
	}
	for labels := 0; vector != nil && labels < 10; labels++ {
		if _, err := vector.GetMetricWithLabelValues(make([]string, labels)...); err == nil {
			return
		}
	}
	t.Fatalf("a %T accepts no series", collector)
}
