package cli

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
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

func (b *testBundle) status() (report ops.Report) {
	b.t.Helper()
	if err := json.Unmarshal([]byte(b.succeeds("status", "--json").out), &report); err != nil {
		b.t.Fatal(err)
	}
	return report
}

func (b *testBundle) owed() (owed int64) {
	b.t.Helper()
	for _, receiver := range b.status().Receivers {
		owed += receiver.Owed()
	}
	return owed
}

func (b *testBundle) fire(n int) {
	b.t.Helper()
	lines := strings.Repeat(`{"name":"order.placed","payload":{"id":1}}`+"\n", n)
	b.succeeds("fire", "--file", b.file("events.jsonl", lines))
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

func TestRelayOnce(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	b.fire(7)
	for _, step := range []struct{ args, want string }{
		{"", "nothing is due\n"}, // the default lane
		{"--lane mail --limit 3", "enqueued: 3\n"},
		{"--lane mail --limit 1", "enqueued: 1\n"},
		{"--all-lanes --batch-size 2", "enqueued: 3\n"},
		{"--all-lanes", "nothing is due\n"},
	} {
		if got := b.succeeds(append([]string{"relay", "--once"}, strings.Fields(step.args)...)...); got.out != step.want {
			t.Errorf("relay --once %s = %q, want %q", step.args, got.out, step.want)
		}
	}
	b.fire(600) // more than a window allows at first
	if got := b.succeeds("relay", "--once", "--all-lanes"); got.out != "enqueued: 600\n" {
		t.Errorf("relay --once = %q, want all rows", got.out)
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

func TestPausedLane(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	b.fire(1)
	got := b.succeeds("pause", "mail", "--reason", "provider is down").out
	if !regexp.MustCompile(`^lane mail is paused until it is resumed, since \S+ UTC by \S+@\S+: provider is down\n$`).MatchString(got) {
		t.Errorf("pause = %q", got)
	}
	if got := b.succeeds("relay", "--once", "--all-lanes").out; got != "nothing is due\n" {
		t.Errorf("relay of a paused lane = %q", got)
	}
	for _, want := range []string{"lane mail is resumed\n", "lane mail was not paused\n"} {
		if got := b.succeeds("resume", "mail").out; got != want {
			t.Errorf("resume = %q, want %q", got, want)
		}
	}
	if got := b.succeeds("pause", "--receiver", "a", "--for", "10m", "--reason", "r").out; !strings.Contains(got, "receiver a is paused until ") {
		t.Errorf("pause of a receiver = %q", got)
	}
	for _, command := range []string{"status", "lanes"} {
		if got := b.succeeds(command).out; !strings.Contains(got, "receiver a is paused until ") {
			t.Errorf("%s does not show the pause:\n%s", command, got)
		}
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

func TestOwnCommand(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	b.fire(3)
	b.program = func(reg *waybill.Registry) *app { return newApp("bridge", reg, ownCommand()) }
	if got := b.succeeds("count", "--times", "2", "x").out; got != "" {
		t.Errorf("count prints %q to the standard output of the command", got)
	}
	b.fails(1, []string{"want x"}, "count", "y")
}

// A program can declare its receivers in Go, without a file.
func TestReceiversInGo(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	b.receivers, b.backend = "", "local:"
	type placed struct{ ID int }
	b.registry = func() *waybill.Registry {
		reg := waybill.NewRegistry()
		waybill.Declare[placed](reg, "order.placed")
		waybill.OnTx(reg, "reserve", func(ctx context.Context, tx *sql.Tx, event placed) error {
			_, err := tx.ExecContext(ctx, "INSERT INTO reservation VALUES (?)", event.ID)
			return err
		})
		return reg
	}
	db, err := sql.Open("sqlite", strings.TrimPrefix(b.store, "sqlite:"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Exec("CREATE TABLE reservation (id integer)"); err != nil {
		t.Fatal(err)
	}
	b.fire(5)
	if got := b.succeeds("relay", "--once").out; got != "succeeded: 5\n" {
		t.Errorf("relay --once = %q", got)
	}
	var rows int
	if err := db.QueryRow("SELECT count(*) FROM reservation").Scan(&rows); err != nil || rows != 5 {
		t.Errorf("the receiver wrote %d rows, %v; want 5", rows, err)
	}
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

// Two signals at the same time are one stop, because timeout(1) signals the process and its
// whole group.
func TestSignalSentTwice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		signals, done := make(chan os.Signal, 2), make(chan struct{})
		defer close(done)
		var stops, status atomic.Int64
		go handleSignals(signals, done, func() { stops.Add(1) }, func(exit int) { status.Store(int64(exit)) })
		signals <- syscall.SIGTERM
		signals <- syscall.SIGTERM
		time.Sleep(time.Second)
		if stops.Load() != 1 || status.Load() != 0 {
			t.Errorf("%d stops and exit status %d, want one stop and no exit", stops.Load(), status.Load())
		}
		signals <- syscall.SIGTERM
		synctest.Wait()
		if status.Load() != 143 {
			t.Errorf("exit status %d after another signal, want 143", status.Load())
		}
	})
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
		b := setup(t, "receivers:\n- {key: a, event: '*', exec: ['true']}\n")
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

func TestOnceRunsTheBacklogOfAnOrderedKey(t *testing.T) {
	t.Parallel()
	b := setup(t, "receivers: [{key: a, event: x, exec: ['true'], flow: {by: id, ordered: true}}]")
	for range 3 {
		b.succeeds("fire", "x", "--payload", `{"id": 1}`)
	}
	if got := b.succeeds("relay", "--once", "--backend", "local:").out; got != "succeeded: 3\n" {
		t.Errorf("got %q, want 3 successes", got)
	}
}
