//go:build soak

package suite

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill/bench/internal/load"
)

func TestMain(m *testing.M) {
	load.BeReplica()
	goleak.VerifyTestMain(m)
}

func TestShortRuns(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		args, cases string
		comparisons int
	}{
		{"-slots 4 -no-window -phase 0 -history 0 -seed 0 -pooler 0", "steady fire through outbox-network outbox-empty outbox-100 local-10 local-100 latency idle rabbitmq ideal-4 " +
			"queues-network queues-10ms queues-loopback api-local api-stock network-table network-ordered ontx inbox-loopback inbox-network inbox-large " +
			"mysql-fire mysql-drain mysql-latency mysql-claim mysql-idle", 56},
		{"-cases setup -phase 200ms", "setup-plain setup-lanes setup-ordered setup-large setup-mysql setup-pooler", 21},
		{"-cases table,mysql-table -phase 200ms -delay 1ms", "table-asynq-full table-asynq-steady table-rabbitmq-full table-rabbitmq-steady " +
			"mysql-table-asynq-full mysql-table-asynq-steady mysql-table-rabbitmq-full mysql-table-rabbitmq-steady", 12},
		{"-cases history,mysql-history -history 2500", "history mysql-history", 6},
		{"-cases fleet-3,fleet-mysql-3 -fleet 300ms", "fleet-3 fleet-mysql-3", 0},
		{"-cases pooler -pooler 2s", "pooler-pgbouncer pooler-direct", 22},
		{"-backends", "backends-rate backends-latency", 1},
		{"-cases local-10,latency -only river,waybill-asynq -payloads " + file(t, "{}\r\n\n[1]"), "local-10 latency", 0},
	} {
		t.Run(test.cases, func(t *testing.T) {
			t.Parallel()
			var stdout, stderr bytes.Buffer
			code := Run(t.Context(), strings.Fields(test.args+" --json -n 150 -runs 1 -steady 200ms -latency 50ms -idle 200ms"), &stdout, &stderr)
			var got report
			if err := json.Unmarshal(stdout.Bytes(), &got); err != nil || code != 0 {
				t.Fatalf("exit code %d, %v:\n%s", code, err, &stderr)
			}
			var names []string
			var comparisons int
			for _, c := range got.Cases {
				names = append(names, c.Name)
				for _, comparison := range c.Comparisons {
					if !dependsOnServers(comparison.Figure) {
						comparisons++
					}
				}
				for _, s := range c.Systems {
					if s.Median[load.Rate]+s.Median[load.P50]+s.Median[load.RedisCommands]+s.Median[load.Statements] <= 0 {
						t.Errorf("case %s, %s measured %v", c.Name, s.Name, s.Median)
					}
				}
			}
			if strings.Join(names, " ") != test.cases || comparisons != test.comparisons {
				t.Errorf("got %v with %d comparisons, want %d", names, comparisons, test.comparisons)
			}
		})
	}
}

// dependsOnServers reports whether a figure needs a server on this machine, or one with a file for each table.
func dependsOnServers(figure load.Figure) bool {
	return figure == load.CPUWithDatabase || figure == load.MachineCPU || figure == load.Pages
}

func TestEveryJobOfAWaitsCaseStarts(t *testing.T) {
	t.Parallel()
	var stdout, stderr bytes.Buffer
	code := Run(t.Context(), strings.Fields("-cases waits-lanes -workers 1 -worker-slots 40 -processes --json"), &stdout, &stderr)
	var got report
	if err := json.Unmarshal(stdout.Bytes(), &got); err != nil || code != 0 || len(got.Cases[0].Comparisons) != 12 {
		t.Fatalf("exit code %d, %v, want 12 comparisons:\n%s", code, err, &stderr)
	}
	for _, s := range got.Cases[0].Systems {
		if s.Median[load.Unstarted] > 0 {
			t.Errorf("%s measured %v", s.Name, s.Median)
		}
	}
}

func TestProfileOfACase(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	path := filepath.Join(t.TempDir(), "cpu.prof")
	args := "-cases setup-pooler -only waybill-river-client -runs 1 -phase 200ms -delay 1ms -cpuprofile " + path
	code := Run(t.Context(), strings.Fields(args), &out, &out)
	if profile, err := os.ReadFile(path); code != 0 || len(profile) == 0 {
		t.Errorf("exit code %d, a profile of %d bytes, %v:\n%s", code, len(profile), err, &out)
	}
}

func TestTooSmallHistory(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	code := Run(t.Context(), strings.Fields("-cases history -only waybill-history-pruned -history 20 -n 30"), &out, &out)
	if want := "found only 20 of 30 old events"; code != 1 || !strings.Contains(out.String(), want) {
		t.Errorf("exit code %d, want 1 and %q:\n%s", code, want, &out)
	}
}

func TestWrongFlags(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"-cases fir":                    `no case "fir"`,
		"-cases fire -only asynq":       "use some of plain-sql,river,waybill-local,waybill-outbox",
		"-slots 0":                      "use numbers",
		"-history -1":                   "must not be negative",
		"-delay -1ms":                   "must not be negative",
		"-worker-slots 1":               "at least 2",
		"-runs 0":                       "at least 1",
		"-payloads " + file(t, "{}\n{"): "line 2",
		"-payloads " + file(t, "\n"):    "is empty",
	} {
		var out bytes.Buffer
		if code := Run(t.Context(), strings.Fields(args), &out, &out); code != 2 || !strings.Contains(out.String(), want) {
			t.Errorf("%s: exit code %d, want 2 and %q:\n%s", args, code, want, &out)
		}
	}
}

func TestComparisons(t *testing.T) {
	t.Parallel()
	b := benchCase{rows: []row{{name: "both"}, {name: "sql"}, {name: "queue"}}, goals: []goal{
		{System: "both", Figure: load.Rate, Peers: []string{"sql", "queue"}, AtLeast: 0.9},
		{System: "sql", Figure: load.Rate, Peers: []string{"both"}, AtLeast: 2},
		{System: "sql", Figure: load.Rate, AtMost: 199},
	}}
	var out bytes.Buffer
	summarize(b, [][]load.Sample{
		{{load.Rate: 900}, {load.Rate: 1}, {load.Rate: 100}}, {{load.Rate: 100}, {load.Rate: 300}}, {{load.Rate: 400}},
	}).print(&out)
	want := `
  => both: 0.75 × 1/(1/sql + 1/queue), goal at least 0.9: MISSED
  => sql: 2.00 × both in jobs/s, goal at least 2: met
  => sql: 200.0 jobs/s, goal at most 199: MISSED
`
	if !strings.HasSuffix(out.String(), want) {
		t.Errorf("got%swant%s", &out, want)
	}
}

func TestShortRunsAreRepeatedWithMoreJobs(t *testing.T) {
	t.Parallel()
	quick := row{jobs: 100, run: func(context.Context, int) (load.Sample, error) { return load.Sample{load.Rate: 1000}, nil }}
	if _, err := new(config).measureRow(t.Context(), &quick); err != nil || quick.jobs < 5000 {
		t.Errorf("the run that counts has %d jobs at 1,000 a second, %v", quick.jobs, err)
	}
}

func file(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "payloads.jsonl")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
