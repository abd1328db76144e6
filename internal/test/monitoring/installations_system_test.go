//go:build system || soak

package monitoring_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/sqlitetest"
)

// Several installations can share one Prometheus. Each is one job, or one namespace in a job.

// as returns the recording with a job in all series.
func (r recording) as(job string) recording { return r.with("job", job) }

func (r recording) with(label, value string) recording {
	r.Series = slices.Clone(r.Series)
	for i, series := range r.Series {
		r.Series[i].Series = strings.Replace(series.Series, "{", fmt.Sprintf("{%s=%q,", label, value), 1)
	}
	return r
}

// alongside adds the series of another installation.
func (r recording) alongside(other recording) recording {
	r.Series = slices.Concat(r.Series, other.Series)
	return r
}

func TestAlertsNameTheirInstallation(t *testing.T) {
	t.Parallel()
	const length = 8 * time.Minute
	var all recording
	for job, incident := range map[string]func(s *site){
		"healthy": func(s *site) {
			s.relay()
			s.worker(10)
			s.pass(length, 1)
		},
		"stopped": func(s *site) {
			stopRelay, stopWorker := s.relay(), s.worker(10)
			s.pass(time.Minute, 0)
			stopRelay()
			stopWorker()
			s.pass(length-time.Minute, 0)
		},
		"no-database": func(s *site) {
			s.relay()
			s.pass(time.Minute, 0)
			repair := sqlitetest.Break(s.T, s.store)
			s.pass(length-time.Minute, 0)
			repair()
		},
		"no-worker": func(s *site) {
			s.relay()
			s.pass(length, 1)
		},
	} {
		all = record(t, job, incident).as(job).alongside(all)
	}
	all.Queries = []promQuery{{
		Expr: `count by (alertname, job) (ALERTS{alertstate="firing"})`, At: all.end,
		Samples: []promSample{
			{`{alertname="WaybillNoMetrics", job="stopped"}`, 1},
			{`{alertname="WaybillDatabaseDown", job="no-database"}`, 1},
			{`{alertname="WaybillNoWorker", job="no-worker"}`, 1},
		},
	}}
	never := promTest{Name: "never scraped", Interval: all.Interval, Queries: []promQuery{{
		Expr: `count by (alertname) (ALERTS{alertstate="firing"})`, At: all.end,
		Samples: []promSample{{`{alertname="WaybillNoMetrics"}`, 1}},
	}}}
	promtool(t, all.promTest, never)

	// This covers the alerts that these incidents do not cause.
	for _, rule := range readAlerts(t) {
		for _, aggregation := range regexp.MustCompile(`\b(sum|max|count|group)\b[^)]*`).FindAllString(rule.Expr, -1) {
			if !strings.Contains(aggregation, " by (job, cluster, namespace") {
				t.Errorf("%s mixes installations in %s)", rule.Alert, aggregation)
			}
		}
	}
}

func TestAHealthyStagingDoesNotHideADeadProductionInItsJob(t *testing.T) {
	t.Parallel()
	promtool(t, promTest{Name: "one job", Interval: "1m", Series: []promSeries{
		{`waybill_database_up{job="pods",namespace="staging"}`, "1x30"},
		{`waybill_processes{job="pods",namespace="staging"}`, "1x30"},
		{`waybill_database_up{job="pods",namespace="production"}`, "1"},
	}, Queries: []promQuery{{
		Expr: `count by (alertname, namespace) (ALERTS{alertstate="firing"})`, At: "20m",
		Samples: []promSample{{`{alertname="WaybillNoMetrics", namespace="production"}`, 1}},
	}}})
}

// An idle installation needs no slots alongside a busy one, and its panels show nothing of the other.
func TestQueriesSelectOneInstallation(t *testing.T) {
	t.Parallel()
	other := record(t, "busy", func(s *site) {
		s.took = 4 * time.Second
		s.answer.Store(&errDown)
		s.relay()
		s.worker(4)
		s.pass(3*time.Minute, 50)
	})
	other = other.as("other").alongside(other.as("waybill").with("cluster", "eu")).
		alongside(other.as("waybill").with("namespace", "staging"))
	both := record(t, "idle", func(s *site) {
		s.relay()
		s.worker(2)
		s.pass(3*time.Minute, 0)
	}).as("waybill").alongside(other)
	both.Queries = []promQuery{{Expr: readTrigger(t).Query, At: both.end, Samples: []promSample{{"{}", 0}}}}
	for _, query := range dashboardQueries(t) {
		other.Queries = append(other.Queries, promQuery{Expr: query, At: other.end})
	}
	promtool(t, both.promTest, other.promTest)
}

func TestNoMetricsLastsWhileTheJobHasTargets(t *testing.T) {
	t.Parallel()
	promtool(t, promTest{Name: "after a day", Interval: "4m", Series: []promSeries{
		{`waybill_database_up{job="healthy"}`, "1x400"},
		{`waybill_processes{job="healthy"}`, "1x400"},
		{`waybill_database_up{job="stopped"}`, "1"},
		{`up{job="stopped"}`, "1 0x400"},
		{`waybill_database_up{job="retired"}`, "1"},
		{`up{job="unrelated"}`, "0x400"},
	}, Queries: []promQuery{{
		Expr: `count by (alertname, job) (ALERTS{alertstate="firing"})`, At: "24h20m",
		Samples: []promSample{{`{alertname="WaybillNoMetrics", job="stopped"}`, 1}},
	}}})
}
