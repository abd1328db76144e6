//go:build (system || soak) && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
)

// longRun is a delivery whose lease outlasts the test, in a worker that is about to have an accident.
type longRun struct {
	*testBundle
	victim    *process.Process
	answer    func()
	cancelled atomic.Bool
}

// startLongRun gives the victim its own address of the database. It starts another process when the run has begun.
func startLongRun(t *testing.T, database, queue string, victims func(*testBundle) string) *longRun {
	t.Helper()
	r := &longRun{testBundle: &testBundle{T: t, url: database, to: newDestination(t)}}
	r.to.respond = func(_ http.ResponseWriter, request *http.Request) { r.cancelled.Store(request.Context().Err() != nil) }
	receivers := r.file(fmt.Sprintf("service: shop\nreceivers: [{key: notify, event: '*', lease: 1h, timeout: 1h, http: '%s'}]", r.to.URL))
	r.env = []string{"WAYBILL_STORE=" + database, "WAYBILL_BACKEND=" + queue, "WAYBILL_RECEIVERS=" + receivers}
	r.run("bridge", "migrate")
	r.answer = r.to.hold()
	if victims != nil {
		database = victims(r.testBundle)
	}
	r.victim = r.start("bridge", "run", "--store", database)
	r.run("bridge", "fire", "--file", r.file(`{"name":"order.placed","payload":{}}`))
	poll.Until(t, "the run", func() bool { deliveries, _ := r.to.counts(); return deliveries == 1 })
	r.up(r.start("bridge", "run"))
	return r
}

// awaitQualified waits until that many workers have reported that a kill would be noticed.
func (r *longRun) awaitQualified(want int) {
	r.Helper()
	poll.Until(r.T, fmt.Sprint(want, " workers to qualify"), func() bool {
		workers := slices.DeleteFunc(r.processes(), func(p ops.Process) bool { return p.Kind != "worker" })
		return len(workers) == 2 && len(slices.DeleteFunc(workers, func(p ops.Process) bool { return !p.QuickRecovery })) == want
	})
}

func (r *longRun) wantRestartAfterKill() {
	r.Helper()
	r.awaitQualified(2)
	r.victim.Kill()
	began := time.Now()
	poll.Until(r.T, "the second run", func() bool { _, repeated := r.to.counts(); return repeated == 1 })
	r.Logf("restarted after %.1f s", time.Since(began).Seconds())
}

// wantOneRun gives a wrong verdict twice the time that it needs. A slow machine could only hide one.
func (r *longRun) wantOneRun(end func()) {
	r.Helper()
	time.Sleep(10 * time.Second)
	end()
	r.answer()
	poll.Until(r.T, "the success", func() bool {
		return strings.Contains(r.run("bridge", "list", "--status", "succeeded", "--json"), "notify")
	})
	if _, repeated := r.to.counts(); repeated > 0 || r.cancelled.Load() {
		r.Errorf("%d further runs have started, and the first was cancelled: %t", repeated, r.cancelled.Load())
	}
}

func TestAKilledWorkersRunRestartsBeforeItsLease(t *testing.T) {
	t.Parallel()
	for name, queue := range map[string]func(t *testing.T) string{
		"local":    func(*testing.T) string { return "local:" },
		"asynq":    func(t *testing.T) string { return services.OwnRedis(t).URL },
		"river":    func(t *testing.T) string { return "river+" + services.Postgres(t) },
		"rabbitmq": func(t *testing.T) string { return services.RabbitMQ(t) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
				startLongRun(t, db.URL(), queue(t), nil).wantRestartAfterKill()
			}, stores.Options{Shared: true})
		})
	}
	t.Run("mysql with TLS", func(t *testing.T) {
		t.Parallel()
		files := services.NewCertificates(t)
		server := services.OwnMySQL(t, "--ssl-ca="+files.Authority, "--ssl-cert="+files.Certificate, "--ssl-key="+files.Key)
		startLongRun(t, server.URL+"?ssl-mode=REQUIRED", "local:", nil).wantRestartAfterKill()
	})
}

func TestALiveWorkerIsNotMistakenForAKilledOne(t *testing.T) {
	t.Parallel()
	for name, newServer := range map[string]func(testing.TB) *services.Server{
		"postgres": services.OwnPostgres,
		"mysql":    func(t testing.TB) *services.Server { return services.OwnMySQL(t) },
	} {
		t.Run(name+" restarts while the worker is frozen", func(t *testing.T) {
			t.Parallel()
			server := newServer(t)
			r := startLongRun(t, server.URL, "local:", nil)
			r.awaitQualified(2)
			resume := r.victim.Freeze()
			server.Stop()
			server.Start()
			r.wantOneRun(resume)
		})
	}
	t.Run("frozen", func(t *testing.T) {
		t.Parallel()
		stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
			r := startLongRun(t, db.URL(), "local:", nil)
			r.awaitQualified(2)
			r.wantOneRun(r.victim.Freeze())
		}, stores.Options{Shared: true})
	})
	for name, newDatabase := range map[string]func(testing.TB) string{"postgres": services.Postgres, "mysql": services.MySQL} {
		t.Run(name+" behind a dead proxy", func(t *testing.T) {
			t.Parallel()
			var cut, restore func()
			r := startLongRun(t, newDatabase(t), "local:", func(b *testBundle) string {
				proxy, address := b.through(b.url)
				cut, restore = proxy.Cut, proxy.Restore
				return address
			})
			r.awaitQualified(1)
			poll.Until(t, "the victim's log line", func() bool { return strings.Contains(r.victim.Log(), "through a proxy") })
			if listed := r.run("bridge", "processes"); strings.Count(listed, "its runs only restart once their leases expire") != 1 {
				t.Errorf("the list doesn't name the worker behind the proxy:\n%s", listed)
			}
			cut()
			r.wantOneRun(restore)
		})
	}
}

// A stall of the machine at that moment would be the second fault of docs/recovery.md. So this checks that the worker
// replaces its lock by itself, and the tests of package killed show that this keeps its leases.
func TestAWorkerReplacesALockThatAnOperatorHasEnded(t *testing.T) {
	t.Parallel()
	for name, newDatabase := range map[string]func(testing.TB) string{"postgres": services.Postgres, "mysql": services.MySQL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startLongRun(t, newDatabase(t), "local:", nil)
			r.awaitQualified(2)
			before := r.locks()
			if name == "postgres" {
				services.PostgresExec(t, r.url, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
					WHERE datname = current_database() AND pid <> pg_backend_pid()`)
			} else {
				for _, lock := range before {
					services.MySQLExec(t, r.url, fmt.Sprintf("SET @holder = IS_USED_LOCK('waybill-session-%d'); KILL @holder", lock))
				}
			}
			began := time.Now()
			poll.Until(t, "new locks", func() bool {
				now := r.locks()
				return len(now) == 2 && !slices.ContainsFunc(now, func(lock int64) bool { return slices.Contains(before, lock) })
			})
			_, repeated := r.to.counts()
			t.Logf("replaced after %.1f s, with %d further runs", time.Since(began).Seconds(), repeated)
		})
	}
}

// locks returns those that the relays name.
func (r *longRun) locks() (locks []int64) {
	for _, p := range r.processes() {
		if p.Queue != nil && p.Queue.Server != "" {
			locks = append(locks, p.Queue.Session)
		}
	}
	return locks
}

func (r *longRun) processes() (all []ops.Process) {
	r.must(json.Unmarshal([]byte(r.run("bridge", "processes", "--json")), &all))
	return all
}
