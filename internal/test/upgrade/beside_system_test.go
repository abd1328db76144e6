//go:build system || soak

package upgrade_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/release"
)

// buildBridges builds the bridge command of the last release, and today's.
func buildBridges(t *testing.T) (released, current string) {
	return release.Build(t, release.Last, "cmd/bridge"), release.Build(t, release.Checkout, "cmd/bridge")
}

// inBothDirections runs a test twice on each store, and swaps the two releases for the second run. The last release creates
// the tables, and today's code migrates them.
func inBothDirections(t *testing.T, test func(b *testBundle, first, second string)) {
	released, current := buildBridges(t)
	for name, programs := range map[string][2]string{"last release first": {released, current}, "today first": {current, released}} {
		t.Run(name, func(t *testing.T) {
			onTheWallClock(t, func(b *testBundle) {
				b.command(nil, released, "migrate", "--store", b.options.URL)
				url := b.options.URL
				if b.kind != "sqlite" { // this user only has the grants from before the migration
					b.user, url = b.userWithTableGrants()
				}
				b.migrate()
				if b.kind == "mysql" {
					b.grantTablesOfFormat12(b.user)
				}
				b.options.URL = url
				test(b, programs[0], programs[1])
			})
		})
	}
}

// grantTablesOfFormat12 follows the upgrade step for MySQL, whose migration can't extend grants.
func (b *testBundle) grantTablesOfFormat12(user string) {
	for _, table := range tablesOfFormat12 {
		b.exec("GRANT SELECT, INSERT, UPDATE, DELETE ON new." + table + " TO " + user)
	}
}

// destination records the payloads that it gets, by path. A request for /slow lasts until the worker gives it up.
type destination struct {
	url string

	mu  sync.Mutex
	got map[string][]string
}

func (b *testBundle) newDestination() *destination {
	d := &destination{got: map[string][]string{}}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var e entry
		_ = json.Unmarshal(body, &e) // the event of a schedule has other fields
		d.mu.Lock()
		d.got[r.URL.Path] = append(d.got[r.URL.Path], fmt.Sprint(e.Key, e.N))
		d.mu.Unlock()
		if r.URL.Path == "/slow" {
			<-r.Context().Done()
		}
	}))
	b.Cleanup(server.Close)
	d.url = server.URL
	return d
}

func (d *destination) arrivals(path string) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.got[path])
}

// service is the bridge command of one release, with a receivers file.
type service struct {
	*testBundle
	program string
	flags   []string
}

func (b *testBundle) newService(name, program, receivers string, d *destination) service {
	file := filepath.Join(b.TempDir(), "receivers.yaml")
	b.must(os.WriteFile(file, []byte("service: "+name+"\n"+strings.ReplaceAll(receivers, "URL", d.url)), 0o600))
	return service{b, program, []string{"--store", b.options.URL, "--receivers", file, "--backend", "local:"}}
}

func (s service) cmd(line string) *exec.Cmd {
	return exec.Command(s.program, append(strings.Fields(line), s.flags...)...)
}

// do runs a command that has to succeed.
func (s service) do(line string) string {
	s.Helper()
	output, err := s.cmd(line).CombinedOutput()
	if err != nil {
		s.Fatalf("bridge %s: %v: %s", line, err, output)
	}
	return string(output)
}

func (s service) start(line string) (stop func()) {
	running, err := process.Start(s.cmd(line))
	s.must(err)
	s.Cleanup(func() {
		running.Kill()
		if s.Failed() {
			s.Logf("the log of bridge %s: %s", line, running.Log())
		}
	})
	return func() {
		s.Helper()
		running.Signal(syscall.SIGTERM)
		if !running.Wait(time.Minute) || running.Status() != 0 || strings.Contains(running.Log(), "ERROR") {
			s.Errorf("bridge %s has reported trouble", line)
		}
	}
}

const operatedReceivers = `
receivers:
- {key: ledger, event: entry.made, http: URL/ledger, flow: {by: Key, ordered: true, limit: {rate: 100/s}, shared_rate: erp}}
- {key: report, event: report.due, http: URL/report}
- {key: slow, event: export, http: URL/slow, lease: 10m}
schedules:
- {name: yearly, cron: '@yearly', event: report.due}`

// During a deploy, an operator's command can be of another release than the processes.
func TestCommandsOperateProcessesOfTheOtherRelease(t *testing.T) {
	inBothDirections(t, func(b *testBundle, ofOperator, ofProcess string) {
		d := b.newDestination()
		operator := b.newService("shop", ofOperator, operatedReceivers, d)
		stop := b.newService("shop", ofProcess, operatedReceivers, d).start("run")
		b.exec(insertEntrySQL("new.incoming", "a", 1))
		poll.Until(b, "the relay and the worker have started", func() bool {
			return len(d.arrivals("/ledger")) == 1 && len(b.query("SELECT id FROM new.process")) == 2 &&
				b.query("SELECT name FROM new.schedule") != nil
		})

		operator.do("schedules run yearly")
		poll.Until(b, "the schedule has run", func() bool { return len(d.arrivals("/report")) == 1 })

		operator.do("fire export --payload {}")
		poll.Until(b, "the slow receiver runs", func() bool { return len(d.arrivals("/slow")) == 1 })
		operator.do("cancel --running --all --receiver slow --yes")
		poll.Until(b, "the run is cancelled", func() bool {
			return b.query("SELECT id FROM new.history WHERE receiver = 'slow' AND outcome = 'cancelled'") != nil
		})

		for _, line := range []string{
			"limit ledger --rate 50/s", "pause ledger --target a --reason test", "schedules pause yearly --reason test",
			"status", "status --json", "schedules", "limit", "receivers", "processes", "migrate --status", "prune --older-than 1h --yes",
			"resume ledger --target a", "schedules resume yearly",
		} {
			operator.do(line)
		}
		stop()
	})
}

// One release fires events for a subscriber that it doesn't declare, and prunes, while that subscriber is down. The
// subscriber runs the other release, and has to get the events in their order, and none before it is due.
func TestSubscriptionsAndDueTimesBesideTheOtherRelease(t *testing.T) {
	inBothDirections(t, func(b *testBundle, ofProducer, ofSubscriber string) {
		d := b.newDestination()
		producer := b.newService("shop", ofProducer, "receivers: [{key: plain, event: 'entry.*', http: URL/plain}]", d)
		subscriber := b.newService("billing", ofSubscriber,
			"receivers: [{key: subscriber, event: entry.made, http: URL/subscriber, subscribe: true, flow: {by: Key, ordered: true}}]", d)
		stop := subscriber.start("run")
		poll.Until(b, "the subscription exists", func() bool { return b.query("SELECT lane FROM new.subscription WHERE NOT ended") != nil })
		stop()

		producer.do("fire entry.other --payload {}")
		for n := 1; n <= 3; n++ {
			producer.do(fmt.Sprintf(`fire entry.made --payload {"Key":"a","N":%d}`, n))
		}
		b.exec(insertEntrySQL("new.incoming", "a", 4))
		b.exec(insertDueSQL("far", time.Now().AddDate(1, 0, 0)))
		stopProducer := producer.start("run --keep 1s --prune-every 1s")
		poll.Until(b, "the producer has fired the incoming rows, and pruned the event that the subscriber doesn't get", func() bool {
			return len(d.arrivals("/plain")) >= 5 && b.query("SELECT id FROM new.incoming") == nil &&
				b.query("SELECT id FROM new.event WHERE name = 'entry.other'") == nil
		})

		stop = subscriber.start("run")
		poll.Until(b, "only the two deliveries for next year are left", func() bool {
			return len(d.arrivals("/subscriber")) >= 4 && len(b.query("SELECT id FROM new.delivery")) <= 2
		})
		stop()
		stopProducer()
		b.equal("the subscriber's events", d.arrivals("/subscriber"), []string{"a1", "a2", "a3", "a4"})
		b.equal("the producer's own deliveries", len(d.arrivals("/plain")), 5)
		b.equal("unfinished deliveries", len(b.query("SELECT id FROM new.delivery")), 2)
	})
}
