//go:build system || soak

package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// destination is an HTTP server that counts deliveries.
type destination struct {
	url string

	mu     sync.Mutex
	counts map[string]int // by Idempotency-Key
}

func newDestination(t *testing.T) *destination {
	t.Helper()
	d := &destination{counts: map[string]int{}}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		d.mu.Lock()
		defer d.mu.Unlock()
		d.counts[r.Header.Get("Idempotency-Key")]++
	}))
	t.Cleanup(server.Close)
	d.url = server.URL
	return d
}

// waitFor waits for n deliveries, and checks that each arrived once.
func (d *destination) waitFor(t *testing.T, n int) {
	t.Helper()
	poll.Until(t, fmt.Sprintf("%d deliveries", n), func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return len(d.counts) >= n
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, count := range d.counts {
		if count != 1 {
			t.Errorf("delivery %s arrived %d times, want once", id, count)
		}
	}
}

func (b *testBundle) owed() (owed int64) {
	b.t.Helper()
	for _, receiver := range b.status().Receivers {
		owed += receiver.Owed
	}
	return owed
}

func TestRelayAndWorker(t *testing.T) {
	t.Parallel()
	for name, urls := range map[string]func(b *testBundle){
		"SQLite and Asynq":       func(*testBundle) {},
		"SQLite and RabbitMQ":    func(b *testBundle) { b.backend = services.RabbitMQ(b.t) },
		"River in the store":     func(b *testBundle) { b.store, b.backend = services.Postgres(b.t), "river:?schema=queue" },
		"River in another store": func(b *testBundle) { b.store, b.backend = services.Postgres(b.t), "river+"+services.Postgres(b.t) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			to := newDestination(t)
			b := setup(t, `receivers:
- {key: all, event: '*', http: '`+to.url+`'}
- {key: mail, event: order.placed, lane: mail, http: '`+to.url+`'}
- {key: here, event: order.placed, lane: crm, http: '`+to.url+`'}
lanes: {crm: {in_relay: true}}
`)
			urls(b)
			b.succeeds("migrate")
			_, stopWorker := b.start("worker", "--slots", "4")
			_, stopRelay := b.start("relay", "--all-lanes", "--poll", "50ms")
			b.fire(20)
			to.waitFor(t, 60)
			stops(t, "relay", stopRelay)
			stops(t, "worker", stopWorker)
			if owed := b.owed(); owed != 0 {
				t.Errorf("%d deliveries are owed, want 0", owed)
			}
		})
	}
}

func TestRun(t *testing.T) {
	t.Parallel()
	for _, backend := range []string{"", "local:"} {
		t.Run("backend "+backend, func(t *testing.T) {
			t.Parallel()
			to := newDestination(t)
			b := setup(t, "receivers:\n- {key: all, event: '*', http: '"+to.url+"'}\n- {key: mail, event: '*', lane: mail, http: '"+to.url+"'}\n")
			if backend != "" {
				b.backend = backend
			}
			b.fire(20)
			_, stop := b.start("run", "--slots", "4")
			to.waitFor(t, 40)
			poll.Until(t, "the processes in the status", func() bool { return len(b.status().Processes) >= 2 })
			stops(t, "run", stop)
			if owed := b.owed(); owed != 0 {
				t.Errorf("%d deliveries are owed, want 0", owed)
			}
		})
	}
}

// With --once and --passes, a relay waits for its receivers before it exits.
func TestRelayOnceWithoutQueue(t *testing.T) {
	t.Parallel()
	to := newDestination(t)
	b := setup(t, "receivers:\n- {key: all, event: '*', http: '"+to.url+"'}\n- {key: wrong, event: '*', max_attempts: 1, exec: ['false']}\n")
	b.backend = "local:"
	b.fire(25)
	if got := b.succeeds("relay", "--once", "--slots", "4"); got.out != "failed: 25\nsucceeded: 25\n" {
		t.Errorf("relay --once = %q", got.out)
	}
	b.fire(5)
	b.succeeds("relay", "--passes", "3")
	to.waitFor(t, 30)
	report := b.status()
	if owed, failed := b.owed(), report.Receivers[1].Failed; owed != 0 || failed != 30 {
		t.Errorf("%d deliveries are owed and %d failed, want 0 and 30", owed, failed)
	}
}

func TestAdminEndpoint(t *testing.T) {
	t.Parallel()
	to := newDestination(t)
	b := setup(t, "receivers:\n- {key: all, event: '*', http: '"+to.url+"'}\n")
	for _, args := range [][]string{{"run"}, {"relay"}, {"worker"}} {
		stderr, stop := b.start(append(args, "--admin", "127.0.0.1:0", "--log-level", "info")...)
		addr := adminAddress(t, stderr)
		poll.Until(t, args[0]+" to be ready", func() bool { return b.run("health", "--admin", addr, "--ready").status == 0 })
		if body := metricsAt(t, addr); !strings.Contains(body, "waybill_") {
			t.Errorf("metrics of %s: %.200s", args[0], body)
		}
		stops(t, args[0], stop)
	}
	http.DefaultClient.CloseIdleConnections()
}

func adminAddress(t *testing.T, stderr *output) string {
	t.Helper()
	address := regexp.MustCompile(`"msg":"serving health and metrics","address":"([^"]+)"`)
	poll.Until(t, "the address in the log", func() bool { return address.MatchString(stderr.String()) })
	return address.FindStringSubmatch(stderr.String())[1]
}

func metricsAt(t *testing.T, addr string) string {
	t.Helper()
	response, err := http.Get("http://" + addr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// The queue in memory is in the process, so only its metrics can show the messages.
func TestMetricsOfLocalQueue(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"run", "relay"} {
		arrived, answer := make(chan bool, 1), make(chan bool)
		server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			arrived <- true
			<-answer
		}))
		defer server.Close()
		b := setup(t, "receivers:\n- {key: all, event: '*', http: '"+server.URL+"'}\n")
		b.backend = "local:"
		b.fire(1)
		stderr, stop := b.start(command, "--admin", "127.0.0.1:0", "--log-level", "info")
		addr := adminAddress(t, stderr)
		<-arrived
		if body, want := metricsAt(t, addr), `waybill_queue_messages{lane="default",state="running"} 1`; !strings.Contains(body, want) {
			t.Errorf("metrics of %s have no %s", command, want)
		}
		close(answer)
		stops(t, command, stop)
	}
	http.DefaultClient.CloseIdleConnections()
}

// The first signal stops a process gracefully, and the second one at once.
func TestSignals(t *testing.T) {
	t.Parallel()
	for drain, want := range map[string]int{"1s": 0, "1h": 128 + int(syscall.SIGTERM)} {
		t.Run(drain, func(t *testing.T) {
			t.Parallel()
			b := setup(t, "receivers:\n- {key: slow, event: '*', exec: [sleep, '60']}\n")
			b.fire(1)
			cmd := exec.Command(os.Args[0], "run", "--store", b.store, "--backend", "local:", "--receivers", b.receivers, "--drain", drain)
			cmd.Env = append(os.Environ(), asProgram+"=yes")
			var stderr output
			cmd.Stderr = &stderr
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { cmd.Process.Kill() })
			poll.Until(t, "the receiver to run", func() bool { return b.status().Receivers[0].Running == 1 })
			cmd.Process.Signal(syscall.SIGTERM)
			ended := make(chan struct{})
			go func() { defer close(ended); cmd.Wait() }()
			poll.Until(t, "the process to end", func() bool {
				if want != 0 {
					cmd.Process.Signal(syscall.SIGTERM)
				}
				select {
				case <-ended:
					return true
				default:
					return false
				}
			})
			if got := cmd.ProcessState.ExitCode(); got != want {
				t.Errorf("exit status %d, want %d: %s", got, want, &stderr)
			}
		})
	}
}

// A signal while the command starts leads to exit status 0.
func TestStopDuringStart(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	for _, command := range []string{"run", "relay", "worker"} {
		ctx, stop := context.WithCancel(t.Context())
		b.store = "postgres://waybill@" + silentServer(t, stop) + "/app"
		if got := b.runIn(ctx, &output{}, "", command); got.status != 0 {
			t.Errorf("%s: exit status %d, want 0: %s", command, got.status, got.err)
		}
	}
}

func TestKeep(t *testing.T) {
	t.Parallel()
	for _, database := range []string{"", services.Postgres(t)} {
		b := setup(t, "receivers:\n- {key: a, event: order.placed, exec: ['true']}\n")
		if database != "" {
			b.store = database
			b.succeeds("migrate")
		}
		b.backend = "local:"
		b.fire(1)
		b.succeeds("relay", "--once", "--keep", "forever")
		if got := b.succeeds("list").out; !strings.Contains(got, "succeeded") {
			t.Errorf("after --keep forever:\n%s", got)
		}
		b.succeeds("relay", "--once", "--keep", "1ms")
		if got := b.succeeds("list").out; got != "no deliveries\n" {
			t.Errorf("%.10s: after --keep 1ms:\n%s", b.store, got)
		}
	}
}
