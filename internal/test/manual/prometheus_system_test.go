//go:build system || soak

package manual_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
)

// scraping is an hour in which Prometheus has scraped a queue. All values are in seconds.
type scraping struct {
	interval, offset, start int
	lag                     int // of the second target, because Prometheus scrapes each at its own moment
}

// write adds the samples of a queue that gets 2 jobs a second, and 3,000 more every ten minutes. Its workers finish 50 a
// second, and one of its two publishers reconnects halfway through.
func (s scraping) write(samples *strings.Builder) {
	const earlier = 500_000
	steady, bursts, processed, waiting, channel := earlier, earlier, earlier, 0, "a"
	for second := range 3600 {
		if second == 1800 {
			steady, channel = 0, "b"
		}
		if second%600 == 200 {
			bursts, waiting = bursts+3000, waiting+3000
		}
		finished := min(50, waiting)
		steady, processed, waiting = steady+2, processed+finished, waiting+2-finished
		add := func(series string, value int) { fmt.Fprintf(samples, "%s %d %d.25\n", series, value, s.start+second) }
		for pod := range 2 {
			if second%s.interval != (s.offset+pod*s.lag)%s.interval {
				continue
			}
			if pod == 0 { // a node of RabbitMQ only reports its own channels
				add(`rabbitmq_queue_messages_published_total{queue="mail",channel="`+channel+`"}`, steady)
			} else {
				add(`rabbitmq_queue_messages_published_total{queue="mail",channel="import"}`, bursts)
				add(`rabbitmq_queue_messages_published_total{queue="other",channel="import"}`, bursts)
			}
			labels := fmt.Sprintf(`{queue="default",pod="%d"`, pod) // each of Asynq's exporters reports the whole queue
			add(`asynq_tasks_processed_total`+labels+`}`, processed)
			for state, n := range map[string]int{"active": min(8, waiting), "pending": max(0, waiting-8), "completed": processed} {
				add(`asynq_tasks_enqueued_total`+labels+`,state="`+state+`"}`, n)
			}
		}
	}
}

// startPrometheus returns the URL of a server that has the samples, and doesn't scrape anything.
func startPrometheus(t *testing.T, samples string) string {
	dir := t.TempDir()
	file, data := filepath.Join(dir, "samples"), filepath.Join(dir, "data")
	if err := os.WriteFile(file, []byte(samples+"# EOF\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", "tsdb", "create-blocks-from", "openmetrics", file, data).CombinedOutput(); err != nil {
		t.Fatalf("promtool: %v (make test-system installs it)\n%s", err, out)
	}
	addr, err := loopback.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	server, err := process.Start(exec.Command("prometheus", "--config.file", os.DevNull, "--web.listen-address", addr,
		"--storage.tsdb.path", data, "--storage.tsdb.retention.time", "100y"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Kill)
	poll.Until(t, "Prometheus is ready", func() bool {
		if !server.Running() {
			t.Fatalf("Prometheus has ended:\n%s", server.Log())
		}
		answer, err := http.Get("http://" + addr + "/-/ready")
		if err != nil {
			return false
		}
		defer answer.Body.Close()
		return answer.StatusCode == http.StatusOK
	})
	return "http://" + addr
}

type plan struct {
	Slots int `json:"slots_needed"`
	Doubt string
}

// planAt runs a block of the manual as if the Unix time were now.
func planAt(t *testing.T, url string, now int, block string) (p plan) {
	t.Helper()
	const clock = `date() { echo "$NOW"; }; curl() { command curl --noproxy '*' -d time="$NOW" "$@"; }; `
	export, args, _ := strings.Cut(block, "\nbridge ")
	cmd := exec.CommandContext(t.Context(), "sh", "-c", clock+export)
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "PROMETHEUS_URL="+url, fmt.Sprint("NOW=", now))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := json.Unmarshal([]byte(outputOf(t, cmd.Dir, args+" --json")), &p); err != nil {
		t.Error(err)
	}
	return p
}

func TestPlanningFromPrometheus(t *testing.T) {
	t.Parallel()
	blocks := regexp.MustCompile("(?s)curl .*?\nbridge [^\n]*").FindAllString(textOf(t, docs+"sizing-files.md"), -1)
	if len(blocks) != 2 {
		t.Fatalf("the page has %d queries, want one for Asynq and one for RabbitMQ", len(blocks))
	}
	// A query covers a week, so each case gets a month to itself.
	month := func(m time.Month) int { return int(time.Date(2025, m, 1, 0, 0, 0, 0, time.UTC).Unix()) }
	cases := []scraping{{60, 3, month(1), 0}, {60, 41, month(2), 35}, {15, 0, month(3), 7}, {15, 11, month(4), 10}}
	var samples strings.Builder
	for _, c := range cases {
		c.write(&samples)
	}
	url := startPrometheus(t, samples.String())

	// The 3,120 jobs of a busy minute take 800 ms each, and have 65 seconds to start, which keeps about 39 slots
	// busy. Workers keep a fifth of theirs free.
	isRight := func(p plan) bool { return p.Slots >= 47 && p.Slots <= 53 }
	for _, block := range blocks {
		for i, c := range cases {
			second := []int{0, 51, 22, 37}[i]
			if p := planAt(t, url, c.start+3540+second, block); !isRight(p) || !strings.HasPrefix(p.Doubt, "This file can't show bursts") {
				t.Errorf("%+v, asked at second %d: got %+v from\n%s", c, second, p, block)
			}
		}
		finer := strings.Replace(block, ":1m]", ":15s]", 1)
		if p := planAt(t, url, month(3)+3540, finer); p.Slots < 100 || strings.Contains(p.Doubt, "scrape") {
			t.Errorf("with a step of one scrape, got %+v from\n%s", p, finer)
		}
		if p := planAt(t, url, month(1)+3540, finer); !strings.Contains(p.Doubt, "--interval 1m") {
			t.Errorf("with a step below the scrape interval, got %+v from\n%s", p, finer)
		}
		if p := planAt(t, url, month(1)+3540, finer+" --interval 1m"); !isRight(p) {
			t.Errorf("with --interval 1m, got %+v from\n%s", p, finer)
		}
	}
}
