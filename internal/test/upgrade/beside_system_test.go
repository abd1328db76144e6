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
				b.options.URL = url
				test(b, programs[0], programs[1])
			})
		})
	}
}

// allowPruning follows the upgrade step for MySQL, whose migration can't extend grants. Only a prune needs that.
func (b *testBundle) allowPruning() {
	if b.kind == "mysql" {
		b.exec("GRANT SELECT, INSERT, UPDATE, DELETE ON waybill_declaration TO " + b.user)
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

// service is the bridge command of one release, with a receivers file. Its name is in a variable, because 0.14.0 would
// refuse the field service.
type service struct {
	*testBundle
	name    string
	program string
	flags   []string
}

func (b *testBundle) newService(name, program, receivers string, d *destination) service {
	file := filepath.Join(b.TempDir(), "receivers.yaml")
	b.must(os.WriteFile(file, []byte(strings.ReplaceAll(receivers, "URL", d.url)), 0o600))
	return service{b, name, program, []string{"--store", b.options.URL, "--receivers", file, "--backend", "local:"}}
}

func (s service) cmd(line string) *exec.Cmd {
	cmd := exec.Command(s.program, append(strings.Fields(line), s.flags...)...)
	cmd.Env = append(cmd.Environ(), "WAYBILL_SERVICE="+s.name)
	return cmd
}

// do runs a command that has to succeed, and must not take any process for one of an older release.
func (s service) do(line string) string {
	s.Helper()
	output, err := s.cmd(line).CombinedOutput()
	text := string(output)
	if err != nil || strings.Contains(text, "old_relay") || strings.Contains(text, "older release") || strings.Contains(text, "upgrade") {
		s.Fatalf("bridge %s: %v: %s", line, err, text)
	}
	return text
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

// During a deploy, an operator's command can be of another release than the processes. Release 0.14.0 reads from their
// heartbeats what they can do. If a flag is missing there, it raises a critical alert and refuses some commands.
func TestCommandsOperateProcessesOfTheOtherRelease(t *testing.T) {
	inBothDirections(t, func(b *testBundle, ofOperator, ofProcess string) {
		b.allowPruning()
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
		b.allowPruning()
		d := b.newDestination()
		producer := b.newService("shop", ofProducer, "receivers: [{key: plain, event: '*', http: URL/plain}]", d)
		subscriber := b.newService("billing", ofSubscriber,
			"receivers: [{key: subscriber, event: entry.made, http: URL/subscriber, subscribe: true, flow: {by: Key, ordered: true}}]", d)
		stop := subscriber.start("run")
		poll.Until(b, "the subscription exists", func() bool { return b.query("SELECT lane FROM new.subscription WHERE NOT ended") != nil })
		stop()

		producer.do("fire other --payload {}")
		for n := 1; n <= 3; n++ {
			producer.do(fmt.Sprintf(`fire entry.made --payload {"Key":"a","N":%d}`, n))
		}
		b.exec(insertEntrySQL("new.incoming", "a", 4))
		b.exec(insertDueSQL("far", time.Now().AddDate(1, 0, 0)))
		stopProducer := producer.start("run --keep 1s --prune-every 1s")
		poll.Until(b, "the producer has fired the incoming rows, and pruned the event that the subscriber doesn't get", func() bool {
			return len(d.arrivals("/plain")) >= 5 && b.query("SELECT id FROM new.incoming") == nil &&
				b.query("SELECT id FROM new.event WHERE name = 'other'") == nil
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

// The changelog advises the variable for a rolling deploy, because of this refusal.
func TestOnlyThisReleaseStoresTheService(t *testing.T) {
	released, current := buildBridges(t)
	onTheWallClock(t, func(b *testBundle) {
		const receivers = "receivers: [{key: plain, event: '*', http: URL/plain}]"
		d := b.newDestination()
		b.migrate()
		b.newService("shop", released, receivers, d).do("fire old --payload {}")
		b.newService("shop", current, receivers, d).do("fire new --payload {}")
		b.equal("events", b.rows("SELECT name, COALESCE(service, 'none') FROM new.event"), []string{"new|shop", "old|none"})

		output, err := b.newService("shop", released, "service: shop\n"+receivers, d).cmd("fire old --payload {}").CombinedOutput()
		b.says(fmt.Errorf("%v: %s", err, output), "exit status", "service")
	})
}
