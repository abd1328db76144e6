//go:build system || soak

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
)

// incident is a shop in which something goes wrong. Its operator uses only commands, as
// docs/operate/runbook.md shows them. The tests log each command with its output.
type incident struct {
	*testBundle
	crm       *fault.Proxy // in front of the destination of crm.notify
	receivers string       // path of the file
	fired     int          // orders
	end       func()       // ends the orders
	fixes     []*process.Process
}

const shopReceivers = `service: shop
receivers:
  - {key: crm.notify, event: order.placed, lane: crm, http: 'http://%[1]s/crm'}
  - {key: mail.receipt, event: order.placed, http: 'http://%[2]s/mail'}
  - {key: search.index, event: order.placed, http: 'http://%[2]s/search'}
`

func newIncident(t *testing.T) *incident {
	t.Helper()
	i := &incident{testBundle: &testBundle{T: t, url: services.Postgres(t), redis: services.OwnRedis(t), to: newDestination(t)}}
	i.crm = fault.NewProxy(t, i.to.Listener.Addr().String())
	i.receivers = i.file(fmt.Sprintf(shopReceivers, i.crm.Addr(), i.to.Listener.Addr()))
	bin := t.TempDir()
	program, err := os.Executable()
	i.must(err)
	i.must(os.Symlink(program, filepath.Join(bin, "bridge")))
	i.env = []string{
		"PATH=" + bin + ":" + os.Getenv("PATH"),
		"WAYBILL_STORE=" + i.url, "WAYBILL_BACKEND=" + i.redis.URL, "WAYBILL_RECEIVERS=" + i.receivers,
	}
	i.run("bridge", "migrate")
	i.open(waybill.NewRegistry("shop"), i.receivers)
	return i
}

// starts starts two relays and two workers with some flags.
func (i *incident) starts(flags ...string) (fleet []*process.Process) {
	i.Helper()
	for _, args := range [][]string{{"relay", "--all-lanes"}, {"worker"}, {"relay", "--all-lanes"}, {"worker"}} {
		fleet = append(fleet, i.start("bridge", append(args, flags...)...))
	}
	for _, p := range fleet {
		i.up(p)
	}
	return fleet
}

// order fires an order. Each has three deliveries.
func (i *incident) order() {
	i.Helper()
	i.fired++
	payload := fmt.Appendf(nil, `{"id": %d, "email": "ann@example.org"}`, 4700+i.fired)
	if _, err := i.store.FireAll(context.Background(), waybill.Event{Name: "order.placed", Payload: payload}); err != nil {
		i.Errorf("fire order %d: %v", i.fired, err)
	}
}

// orders fires an order after each pause, until end is called.
func (i *incident) orders(pause time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	var firing sync.WaitGroup
	firing.Go(func() {
		tick := time.NewTicker(pause)
		defer tick.Stop()
		for ctx.Err() == nil {
			i.order()
			select {
			case <-ctx.Done():
			case <-tick.C:
			}
		}
	})
	i.end = func() {
		cancel()
		firing.Wait()
	}
	i.Cleanup(i.end)
}

// shell starts a command line of the operator.
func (i *incident) shell(line string) *process.Process {
	i.Helper()
	return i.startCommand(exec.Command("sh", "-c", line))
}

// types runs a command line of the operator and returns its output.
func (i *incident) types(line string) string {
	i.Helper()
	p := i.shell(line)
	i.ends(p)
	i.Logf("$ %s\n%s%s", line, p.Log(), p.Output())
	return p.Output()
}

func (i *incident) status() (report ops.Report) {
	i.Helper()
	p := i.shell("bridge status --json")
	i.ends(p)
	i.must(json.Unmarshal([]byte(p.Output()), &report))
	return report
}

// names waits until the status names a problem, and returns it. It must be the only one, and
// no other may come before it.
func (i *incident) names(kind, receiver string) ops.Problem {
	i.Helper()
	for began := time.Now(); time.Since(began) < patience; time.Sleep(time.Second) {
		report := i.status()
		if report.OK {
			continue
		}
		i.Logf("the status names a problem after %s", time.Since(began).Round(time.Second))
		i.types("bridge status")
		if p := report.Problems[0]; p.Kind != kind || p.Receiver != receiver || len(report.Problems) > 1 {
			i.Fatalf("the status names %+v, want only %s %s", report.Problems, kind, receiver)
		}
		return report.Problems[0]
	}
	i.Fatalf("the status does not name %s %s", kind, receiver)
	return ops.Problem{}
}

// follows runs the command that the status gives for a problem. Some commands do not end.
func (i *incident) follows(fix string) {
	i.Helper()
	p := i.shell(fix)
	i.fixes = append(i.fixes, p)
	poll.Until(i.T, "an output of "+fix, func() bool { return p.Output()+p.Log() != "" || !p.Running() })
	if !strings.Contains(fix, "--watch") && !strings.Contains(fix, "worker") {
		i.ends(p)
	}
	i.Logf("$ %s\n%s%s", fix, p.Log(), p.Output())
}

// recovers waits until the status has no problem and nothing is owed, and checks that each
// order has arrived everywhere.
func (i *incident) recovers() {
	i.Helper()
	began := time.Now()
	for !i.status().OK {
		if time.Since(began) > patience {
			i.types("bridge status")
			i.Fatal("the problem remains")
		}
		time.Sleep(time.Second)
	}
	i.Logf("the status is OK after %s", time.Since(began).Round(time.Second))
	if i.end != nil {
		i.end()
	}
	for report := i.status(); report.Owed > 0; report = i.status() {
		if time.Since(began) > patience { // deliveries of killed workers can become late, and wait for their leases
			i.types("bridge status")
			i.Fatalf("%d deliveries are owed, problems: %+v", report.Owed, report.Problems)
		}
		time.Sleep(time.Second)
	}
	i.Logf("nothing is owed after %s", time.Since(began).Round(time.Second))
	i.types("bridge status")
	if arrived := i.count(`SELECT count(*) FROM (SELECT FROM waybill.event AS e JOIN waybill.history AS h ON h.event_id = e.id
		WHERE name = 'order.placed' AND outcome = 'succeeded' GROUP BY e.id HAVING count(DISTINCT receiver) = 3) AS arrived`); arrived != i.fired {
		i.Errorf("%d of %d orders have arrived everywhere", arrived, i.fired)
	}
	for _, p := range i.fixes {
		if !p.Running() && p.Status() != 0 {
			i.Errorf("a command of the status has exit status %d: %s", p.Status(), p.Log())
		}
	}
}

// Did order 4702 arrive? The search engine refuses it, until its operator repairs it.
func TestIncidentNotArrived(t *testing.T) {
	t.Parallel()
	i := newIncident(t)
	var repaired atomic.Bool
	i.to.respond = func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/search" && !repaired.Load() {
			http.Error(w, "the index orders-7 was deleted", http.StatusGone)
		}
	}
	i.starts()
	for range 3 {
		i.order()
	}
	i.await("all outcomes", `SELECT FROM waybill.history HAVING count(*) = 9`)
	problem := i.names("failed", "search.index")
	found := i.types("bridge show --payload id=4702")
	for _, text := range []string{"Delivered to crm.notify", "Delivered to mail.receipt", "Not delivered to search.index"} {
		if !strings.Contains(found, text) {
			t.Errorf("the output lacks %q", text)
		}
	}
	repaired.Store(true)
	missing := regexp.MustCompile(`delivery (\d+): Not`).FindStringSubmatch(found)[1]
	i.types("bridge show delivery " + missing)
	if answer := i.types("bridge retry --wait " + missing); !strings.Contains(answer, "to search.index: 200 OK") {
		t.Errorf("the answer is %q, want 200 OK", answer)
	}
	i.follows(problem.Fix) // sends the others
	i.recovers()
}

// The program that fires events has an old receivers file, without search.index.
func TestAnOldReceiversFileIsNoIncident(t *testing.T) {
	t.Parallel()
	i := newIncident(t)
	i.starts()
	file, err := os.ReadFile(i.receivers)
	i.must(err)
	old := i.file(string(file[:strings.Index(string(file), "  - {key: search.index")]))
	i.types("bridge fire order.placed --receivers " + old + ` --payload '{"id": 4701}'`)
	i.fired++
	i.recovers()
}

// Old events fill the disk, because the relays keep them forever.
func TestIncidentDiskFills(t *testing.T) {
	t.Parallel()
	i := newIncident(t)
	i.env = append(i.env, "WAYBILL_KEEP=forever")
	i.starts()
	const old = 100
	for range old {
		i.order()
	}
	i.recovers()
	_, err := i.db.Exec(t.Context(), `UPDATE waybill.event SET recorded_at = recorded_at - interval '40 days'`)
	i.must(err)
	_, err = i.db.Exec(t.Context(), `UPDATE waybill.history SET ended_at = ended_at - interval '40 days'`)
	i.must(err)
	i.crm.Cut()
	i.order() // is owed, so it stays
	i.types("bridge prune --older-than 30d --dry-run")
	if output := i.types("bridge prune --older-than 30d --yes --reason 'the disk is full'"); !strings.Contains(output, fmt.Sprint("pruned: ", old)) {
		t.Errorf("the output is %q, want %d pruned events", output, old)
	}
	i.crm.Restore()
	i.fired = 1
	i.recovers()
}
