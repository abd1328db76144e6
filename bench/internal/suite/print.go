package suite

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/bench/internal/load"
)

type column struct {
	figure   load.Figure
	title    string
	decimals int
}

var columns = []column{
	{load.Rate, "jobs/s", 0}, {load.PerCPU, "jobs/CPU s", 0},
	{load.CPU, "Go CPU µs/job", 0}, {load.CPUWithDatabase, "Go+DB CPU µs/job", 0}, {load.MachineCPU, "all CPU µs/job", 0},
	{load.Allocations, "allocations/job", 0}, {load.RoundTrips, "round trips/job", 1},
	{load.Connections, "connections", 0}, {load.SlowClaims, "claims/job, 1/s", 1}, {load.Claims, "claims/job", 1},
	{load.DatabaseCPU, "DB CPU µs/job", 0},
	{load.WAL, "WAL B/job", 0}, {load.Pages, "page B/job", 0}, {load.P50, "p50 ms", 1}, {load.P99, "p99 ms", 1},
	{load.KeyIdle, "key idle ms", 1}, {load.Transactions, "transactions/s", 1}, {load.RedisCommands, "Redis commands/s", 1},
	{load.Statements, "statements/s", 1},
	{load.BusyP99, "busy p99 ms", 0}, {load.OthersP99, "others' p99 ms", 0}, {load.Messages, "messages/job", 2},
	{load.Unstarted, "not started", 0},
}

func (r report) printHead(out io.Writer) {
	fmt.Fprintf(out, "%s, %d CPUs, PostgreSQL %s\nMySQL %s\n", r.Go, r.CPUs, r.Postgres, r.MySQL)
	if r.DelayMS > 0 {
		fmt.Fprintf(out, "the servers answer %g ms late; most goals are set for loopback\n", r.DelayMS)
	}
	if r.Payloads > 0 {
		fmt.Fprintf(out, "%d payloads from a file; the goals are set for small ones\n", r.Payloads)
	}
}

// print shows the medians, and the first figure of each run.
func (r caseResult) print(out io.Writer) {
	shown := slices.DeleteFunc(slices.Clone(columns), func(c column) bool {
		_, measured := r.Systems[0].Median[c.figure]
		return !measured
	})
	fmt.Fprintf(out, "\n%s: %s\n  %-28s", r.Name, r.Title, "medians")
	for _, c := range shown {
		fmt.Fprintf(out, "%17s", c.title)
	}
	fmt.Fprintln(out, "   all runs")
	for _, s := range r.Systems {
		fmt.Fprintf(out, "  %-28s", s.Name)
		for _, c := range shown {
			if value, measured := s.Median[c.figure]; measured {
				fmt.Fprintf(out, "%17.*f", c.decimals, value)
			} else {
				fmt.Fprintf(out, "%17s", "-")
			}
		}
		fmt.Fprintf(out, "   %.*f\n", shown[0].decimals, s.sorted(shown[0].figure))
	}
	for _, c := range r.Comparisons {
		fmt.Fprintf(out, "  => %s: %s%s\n", c.System, c.measured(), c.verdict())
	}
}

func (c comparison) measured() string {
	shown := columns[slices.IndexFunc(columns, func(other column) bool { return other.figure == c.Figure })]
	switch len(c.Peers) {
	case 0:
		return fmt.Sprintf("%.*f %s", max(1, shown.decimals), c.Value, shown.title)
	case 1:
		return fmt.Sprintf("%.2f × %s in %s", c.Value, c.Peers[0], shown.title)
	}
	return fmt.Sprintf("%.2f × 1/(1/%s)", c.Value, strings.Join(c.Peers, " + 1/"))
}

func (c comparison) verdict() string {
	word := "met"
	if c.Missed {
		word = "MISSED"
	}
	switch {
	case c.AtLeast > 0:
		return fmt.Sprintf(", goal at least %g: %s", c.AtLeast, word)
	case c.AtMost > 0:
		return fmt.Sprintf(", goal at most %g: %s", c.AtMost, word)
	}
	return ""
}
