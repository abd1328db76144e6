//go:build system || soak

package monitoring_test

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// returns is a query that must return a value.
func (r recording) returns(expr string) promQuery {
	return promQuery{Expr: "count(" + expr + ") > bool 0", At: r.end, Samples: []promSample{{"{}", 1}}}
}

// dashboardQueries returns the queries of all panels, for the job waybill.
func dashboardQueries(t *testing.T) (queries []string) {
	t.Helper()
	var dashboard struct {
		Panels []struct {
			Targets []struct{ Expr string }
		}
	}
	data, err := os.ReadFile("../../../deploy/grafana/waybill.json")
	if err == nil {
		err = json.Unmarshal(data, &dashboard)
	}
	if err != nil {
		t.Fatal(err)
	}
	variables := strings.NewReplacer("$__rate_interval", "2m", "$job", "waybill", "$cluster", "", "$namespace", "")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, variables.Replace(target.Expr))
		}
	}
	return queries
}

// Every panel of the dashboard has data. Without a problem, the list of problems is empty.
func TestDashboard(t *testing.T) {
	t.Parallel()
	queries := dashboardQueries(t)
	down := record(t, "destination down", func(s *site) {
		s.declare(waybill.Flow{})
		s.answer.Store(&errDown)
		s.relay()
		s.worker(10)
		s.pass(5*time.Minute, 2)
	})
	for _, query := range queries {
		down.Queries = append(down.Queries, down.returns(query))
	}
	if len(down.Queries) < 10 {
		t.Errorf("the dashboard has %d queries", len(down.Queries))
	}
	healthy := record(t, "healthy", func(s *site) {
		s.relay()
		s.worker(10)
		s.pass(5*time.Minute, 2)
	})
	healthy.Queries = []promQuery{{Expr: queries[0], At: healthy.end}}
	promtool(t, down.as("waybill").promTest, healthy.as("waybill").promTest)
}

func TestMetricsOfLimits(t *testing.T) {
	t.Parallel()
	r := record(t, "rate", func(s *site) {
		s.declare(waybill.Flow{PerKey: waybill.Limit{Rate: 1, Per: time.Hour}, Limit: waybill.Limit{Concurrency: 7}})
		s.relay()
		s.worker(2)
		s.pass(time.Minute, 5)
	})
	for _, expr := range []string{
		`waybill_limited{receiver="crm.notify", reason="rate"} == 9`, `waybill_ready{receiver="crm.notify"} == 0`,
		`waybill_keys{state="rate"} == 1`, `waybill_limit{kind="concurrency"} == 7`, `absent(waybill_limited{receiver="mail.receipt"})`,
	} {
		r.Queries = append(r.Queries, r.returns(expr))
	}
	for _, series := range r.Series {
		if strings.Contains(series.Series, "acme") {
			t.Errorf("%s has a key", series.Series)
		}
	}
	promtool(t, r.promTest)
}

type kedaTrigger struct{ Query, Threshold string }

func readTrigger(t *testing.T) kedaTrigger {
	t.Helper()
	var object struct {
		Spec struct {
			Triggers []struct{ Metadata kedaTrigger }
		}
	}
	data, err := os.ReadFile("../../../deploy/keda.yaml")
	if err == nil {
		err = yaml.Load(data, &object)
	}
	if err != nil {
		t.Fatal(err)
	}
	return object.Spec.Triggers[0].Metadata
}

// The autoscaler wants enough slots, so that the backlog starts within a minute.
func TestAutoscaling(t *testing.T) {
	t.Parallel()
	trigger := readTrigger(t)
	workers, err := os.ReadFile("../../../deploy/kubernetes.yaml")
	if slots := fmt.Sprintf("--slots, %q", trigger.Threshold); err != nil || !strings.Contains(string(workers), slots) {
		t.Errorf("kubernetes.yaml has no worker with %s, %v", slots, err)
	}

	// With exactly 4 s, runs would end at the moment of a heartbeat, which would then see a free slot by chance.
	const runTime = 4*time.Second + 3*time.Millisecond
	var tests []promTest
	for name, c := range map[string]struct {
		slots float64
		run   func(s *site)
	}{
		"idle": {0, func(s *site) {
			s.relay()
			s.worker(2)
			s.pass(2*time.Minute, 0)
		}},
		"paused": {0, func(s *site) {
			s.relay()
			s.worker(2)
			s.pause(store.PauseRequest{Lane: "crm", By: "ops", Reason: "maintenance"})
			s.pause(store.PauseRequest{Lane: "mail", By: "ops", Reason: "maintenance"})
			s.pass(2*time.Minute, 50)
		}},
		// 320 deliveries arrive in 5 minutes, and 2 slots run 150 of them, each for 4 s. The other 168 need
		// 168 × 4 s / 60 s = 11 slots.
		"backlog": {2 + 11, func(s *site) {
			s.took = runTime
			s.relay()
			s.worker(2)
			s.pass(5*time.Minute, 16)
		}},
		// Without its limit, this backlog would need 20 more slots.
		"one ordered key": {1, func(s *site) {
			s.took = runTime
			s.declare(waybill.Flow{Ordered: true})
			s.pause(store.PauseRequest{Lane: "mail", By: "ops", Reason: "maintenance"})
			s.relay()
			s.worker(4)
			s.pass(5*time.Minute, 40)
		}},
		// The rate needs 6 slots for runs of 4 s. The backlog would need 30.
		"below the rate": {6, func(s *site) {
			s.took = runTime
			s.declare(waybill.Flow{Limit: waybill.Limit{Rate: 90, Per: time.Minute}})
			s.pause(store.PauseRequest{Lane: "mail", By: "ops", Reason: "maintenance"})
			s.relay()
			s.worker(1)
			s.pass(5*time.Minute, 50)
		}},
		// Nothing has run yet, so each delivery counts with 1 s.
		"no worker": {2, func(s *site) {
			s.relay()
			s.pass(time.Minute, 30)
		}},
	} {
		r := record(t, name, c.run).as("waybill")
		// A slot can be free for a moment between two runs, so the highest of the last scrapes counts.
		isClose := fmt.Sprintf("abs(max_over_time((%s)[1m:]) - %v) < bool %v", trigger.Query, c.slots, max(0.5, c.slots/10))
		r.Queries = []promQuery{{Expr: isClose, At: r.end, Samples: []promSample{{"{}", 1}}}}
		tests = append(tests, r.promTest)
	}
	promtool(t, tests...)
}
