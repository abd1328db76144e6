//go:build soak

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli"
	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/ops"
)

func TestIncidentDestinationDown(t *testing.T) {
	t.Parallel()
	i := newIncident(t)
	i.starts()
	i.orders(500 * time.Millisecond)
	time.Sleep(time.Minute) // the incident begins on a good day
	i.crm.Cut()
	problem := i.names("failing", "crm.notify")
	i.types("bridge errors")
	i.crm.Restore()
	i.follows(problem.Fix)
	i.recovers()
}

// A destination that does not answer must not delay the others, and the status must name it
// all the time.
func TestIncidentDestinationHangs(t *testing.T) {
	t.Parallel()
	i := newIncident(t)
	i.starts()
	i.orders(200 * time.Millisecond)
	time.Sleep(time.Minute)
	i.crm.Hold()
	problem := i.names("slots_held", "crm.notify")
	i.follows(problem.Fix)
	i.types("bridge errors")
	for began := time.Now(); time.Since(began) < 2*time.Minute; time.Sleep(time.Second) {
		report := i.status()
		if len(report.Problems) != 1 || report.Problems[0].Receiver != "crm.notify" {
			i.types("bridge status")
			t.Errorf("the status names %+v, want only crm.notify", report.Problems)
		}
		i.othersWork(report)
	}
	i.types("bridge status")
	i.crm.Restore()
	i.recovers()
}

func (i *incident) othersWork(report ops.Report) {
	i.Helper()
	for _, r := range report.Receivers {
		if r.Key != "crm.notify" && !r.Oldest.IsZero() && report.At.Sub(r.Oldest) > time.Minute {
			i.types("bridge list --receiver " + r.Key + " --status pending --json")
			i.types("bridge list --receiver " + r.Key + " --status queued --json")
			i.Fatalf("a delivery to %s waits since %s", r.Key, r.Oldest)
		}
	}
}

func TestIncidentBacklogGrows(t *testing.T) {
	t.Parallel()
	i := newIncident(t)
	i.to.respond = func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/crm" { // on a slow machine, its lane would otherwise become late too
			time.Sleep(500 * time.Millisecond)
		}
	}
	i.up(i.start("bridge", "relay", "--all-lanes"))
	i.up(i.start("bridge", "worker", "--slots", "2"))
	for range 400 { // work for five minutes, after which deliveries are late
		i.order()
	}
	i.orders(250 * time.Millisecond)
	// The lane's two receivers can become late a moment apart, and until then the status rightly names only one.
	for began := time.Now(); time.Since(began) < patience; time.Sleep(time.Second) {
		if slices.ContainsFunc(i.status().Problems, func(p ops.Problem) bool { return p.Kind != "late" || p.Receiver == "" }) {
			break
		}
	}
	problem := i.names("late", "")
	i.follows(problem.Fix)
	i.up(i.start("bridge", "worker", "--slots", "80"))
	i.recovers()
}

// Redis is down, and has lost all messages when it starts again.
func TestIncidentQueueGone(t *testing.T) {
	t.Parallel()
	i := newIncident(t)
	i.starts()
	i.orders(200 * time.Millisecond)
	time.Sleep(30 * time.Second)
	answer := i.to.hold()
	time.Sleep(5 * time.Second) // messages wait in the queue
	i.types("bridge status")
	i.redis.Kill()
	answer()
	problem := i.names("queue_down", "")
	i.follows(problem.Fix)
	i.types("bridge processes")
	i.redis.Start()
	i.recovers()
}

// All processes were deployed with a file in which crm.notify is missing or has a wrong
// address.
func TestIncidentWrongReceiversFile(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		kind    string
		mistake func(i *incident, file string) string
	}{
		"missing receiver": {"undeclared", func(_ *incident, file string) string {
			return strings.Replace(file, "  - {key: crm.notify", "  # - {key: crm.notify", 1)
		}},
		"wrong address": {"failing", func(i *incident, file string) string {
			return strings.Replace(file, i.crm.Addr(), loopback.Closed(), 1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			i := newIncident(t)
			right, err := os.ReadFile(i.receivers)
			i.must(err)
			fleet := i.starts("--receivers", i.file(test.mistake(i, string(right))))
			i.orders(500 * time.Millisecond)
			problem := i.names(test.kind, "crm.notify")
			i.types("bridge processes")
			i.types("bridge errors")
			for _, p := range fleet {
				i.stop(p)
			}
			i.starts()
			i.follows(problem.Fix)
			i.recovers()
		})
	}
}

func init() { programs["broken"] = broken }

// broken is a release in which a receiver ends the worker.
func broken() int {
	registry := waybill.NewRegistry("shop")
	registry.Add(waybill.Receiver{Key: "mail.receipt", Event: "order.placed", Run: func(context.Context, *waybill.Delivery) error {
		fmt.Fprintln(os.Stderr, "template not found")
		os.Exit(1)
		return nil
	}})
	return cli.Main(registry)
}

// A deployment replaces the workers, and none of the new ones starts.
func TestIncidentNoWorker(t *testing.T) {
	t.Parallel()
	i := newIncident(t)
	fleet := i.starts()
	i.orders(500 * time.Millisecond)
	i.stop(fleet[1])
	i.stop(fleet[3])
	problem := i.names("no_worker", "")
	i.types("bridge processes")
	i.follows(problem.Fix)
	i.recovers()
}

// A worker of the old release goes on alongside the new ones. It does not declare search.index.
func TestIncidentTwoReleases(t *testing.T) {
	t.Parallel()
	i := newIncident(t)
	file, err := os.ReadFile(i.receivers)
	i.must(err)
	i.starts()
	old := i.start("bridge", "worker", "--receivers", i.file(strings.Replace(string(file), "  - {key: search.index", "  # - {key: search.index", 1)))
	i.up(old)
	i.orders(500 * time.Millisecond)
	poll.Until(t, "the process that differs", func() bool {
		return strings.Contains(i.types("bridge processes"), "DIFFERS: lacks search.index")
	})
	i.stop(old)
	i.recovers()
}

// A deployment replaces the workers, and the new ones end again and again.
func TestIncidentWorkersCrash(t *testing.T) {
	t.Parallel()
	i := newIncident(t)
	fleet := i.starts()
	i.orders(500 * time.Millisecond)
	file, err := os.ReadFile(i.receivers)
	i.must(err)
	rest := i.file(strings.Replace(string(file), "  - {key: mail.receipt", "  # - {key: mail.receipt", 1))
	i.stop(fleet[1])
	i.stop(fleet[3])
	end := i.restarts("broken", "worker", "--receivers", rest)
	// Until the third worker counts as lost, the status can only name the runs of the first two.
	poll.Until(t, "three workers are lost", func() bool { return len(i.status().Lost) >= 3 })
	problem := i.names("crashing", "")
	i.follows(problem.Fix)
	end()
	i.up(i.start("bridge", "worker"))
	i.types(strings.Replace(problem.Fix, "pause --reason crashes", "resume", 1))
	i.recovers()
}

// restarts starts a program again and again, as systemd does, until end is called.
func (i *incident) restarts(program string, args ...string) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var restarting sync.WaitGroup
	restarting.Go(func() {
		for ctx.Err() == nil {
			p := i.start(program, args...)
			select {
			case <-p.Ended():
			case <-ctx.Done():
				p.Kill()
			}
			select {
			case <-time.After(2 * time.Second):
			case <-ctx.Done():
			}
		}
	})
	end = func() {
		cancel()
		restarting.Wait()
	}
	i.Cleanup(end)
	return end
}
