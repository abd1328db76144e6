//go:build system || soak

// Package e2e tests real processes that are killed, stopped, restarted and disconnected from
// their servers. It has only tests.
package e2e

import (
	"context"
	"database/sql"
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
)

// programs are the programs that the test binary runs if it is started under their names. So
// the tests build nothing, and the race detector also checks the processes.
var programs = map[string]func() int{
	"bridge": func() int { return cli.Main(waybill.NewRegistry("")) },
	"worker": func() int { return cli.Worker(waybill.NewRegistry("")) },
	"shop":   func() int { return cli.Main(shop(os.Getenv("WAYBILL_STORE"))) },
	"bank":   func() int { return cli.Main(bank(os.Getenv(bankRecord))) },

	"journal": func() int { return cli.Main(journal(os.Getenv(postingsRecord))) },
	"indexer": func() int { return cli.Main(indexer(os.Getenv(indexerRecord))) },
	"service": runService,
	"ledger":  runLedger,
}

func TestMain(m *testing.M) {
	if program, ok := programs[filepath.Base(os.Args[0])]; ok {
		os.Exit(program())
	}
	flag.Parse()
	if err := flag.Set("test.parallel", parallel); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m)
}

var busyTests = make(chan struct{}, 4)

// parallelButBusy replaces t.Parallel in a test that keeps the processors busy, and lets only a few of those run at once.
// With sixteen of them on two cores, short leases expire and processes are killed before they have done any work.
func parallelButBusy(t *testing.T) {
	t.Parallel()
	busyTests <- struct{}{}
	t.Cleanup(func() { <-busyTests })
}

// testBundle has a database, a queue and a shop. The shop has one receiver in Go, and one that
// sends requests to a destination.
type testBundle struct {
	*testing.T
	url   string        // of the database
	db    *pgxpool.Pool // nil in MySQL
	mysql *sql.DB
	store store.Store // to fire events
	redis *services.Server
	queue string // URL
	to    *destination
	env   []string // of every process

	crashed atomic.Pointer[process.Process] // a process that has exited with an error
}

// A short lease expires soon after a kill. A long one never expires during a test.
const (
	short = 3 * time.Second
	long  = 5 * time.Minute
)

// setup returns a shop with the given leases.
func setup(t *testing.T, queueLease, runLease time.Duration) *testBundle {
	t.Helper()
	return setupOn(t, services.Postgres(t), queueLease, runLease)
}

func setupOn(t *testing.T, database string, queueLease, runLease time.Duration) *testBundle {
	t.Helper()
	b := &testBundle{T: t, url: database, redis: services.OwnRedis(t), to: newDestination(t)}
	b.queue = b.redis.URL
	receivers := b.file(fmt.Sprintf(`
service: shop
receivers: [{key: notify, event: '*', lease: %s, timeout: 10m, max_attempts: 1, http: '%s'}]
lanes: {default: {queue_lease: %s}}
`, runLease, b.to.URL, queueLease))
	b.env = []string{
		"WAYBILL_STORE=" + b.url, "WAYBILL_BACKEND=" + b.queue, "WAYBILL_RECEIVERS=" + receivers, "WAYBILL_POLL=100ms",
		shopLease + "=" + runLease.String(),
	}
	b.run("shop", "migrate")
	if wire.IsMySQL(b.url) {
		b.openMySQL(receivers)
		return b
	}
	b.open(shop(b.url), receivers)
	_, err := b.db.Exec(t.Context(), reservationTable)
	b.must(err)
	return b
}

// open opens the store of the application that fires events.
func (b *testBundle) open(registry *waybill.Registry, receivers string) {
	b.Helper()
	var err error
	b.db, err = pgxpool.New(context.Background(), b.url)
	b.must(err)
	b.Cleanup(b.db.Close)
	b.must(declare.Load(registry, receivers))
	b.store, err = postgres.Open(b.Context(), b.db, registry)
	b.must(err)
}

func (b *testBundle) openMySQL(receivers string) {
	b.Helper()
	registry := shop(b.url)
	b.must(declare.Load(registry, receivers))
	st, err := mysql.Open(b.Context(), b.url, registry, mysql.Options{Timeout: time.Minute})
	b.must(err)
	b.Cleanup(func() { st.Close() })
	b.store, b.mysql = st, services.MySQLPool(b.T, b.url)
	services.MySQLExec(b.T, b.url, inMySQL.Replace(reservationTable))
}

// inMySQL translates the names of PostgreSQL's tables.
var inMySQL = strings.NewReplacer("waybill.", "waybill_", "public.", "")

func (b *testBundle) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *testBundle) file(text string) (path string) {
	b.Helper()
	path = filepath.Join(b.TempDir(), "input")
	b.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// start starts a program. It is killed at the end of the test.
func (b *testBundle) start(program string, args ...string) *process.Process {
	b.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Args = append([]string{program}, args...)
	return b.startCommand(cmd)
}

func (b *testBundle) startCommand(cmd *exec.Cmd) *process.Process {
	b.Helper()
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "WAYBILL_")
	}), "GORACE=atexit_sleep_ms=0")
	cmd.Env = append(cmd.Env, b.env...)
	p, err := process.Start(cmd)
	b.must(err)
	go func() {
		if <-p.Ended(); p.Status() > 0 {
			b.crashed.Store(p)
		}
	}()
	b.Cleanup(func() {
		p.Kill()
		log := p.Log()
		for _, text := range []string{"DATA RACE", "panic: ", "fatal error: "} {
			if strings.Contains(log, text) {
				b.Errorf("%v has logged %q", cmd.Args, text)
			}
		}
		if b.Failed() && log != "" {
			b.Logf("%v (pid %d) ended with %s:\n%s", cmd.Args, p.PID(), cmd.ProcessState, log[max(0, len(log)-4000):])
		}
	})
	return p
}

// run runs a program to its end and returns its output.
func (b *testBundle) run(program string, args ...string) string {
	b.Helper()
	p := b.start(program, args...)
	b.ends(p)
	return p.Output()
}

// ends waits until a process has ended with status 0.
func (b *testBundle) ends(p *process.Process) {
	b.Helper()
	if !p.Wait(time.Minute) {
		b.Fatalf("process %d still runs after a minute", p.PID())
	}
	if status := p.Status(); status != 0 {
		b.Fatalf("process %d: exit status %d: %s", p.PID(), status, p.Log())
	}
}

func (b *testBundle) stop(p *process.Process) {
	b.Helper()
	p.Signal(syscall.SIGTERM)
	b.ends(p)
}

// up waits until a relay or a worker has started.
func (b *testBundle) up(p *process.Process) {
	b.Helper()
	poll.Until(b.T, "the process to start", func() bool {
		return strings.Contains(p.Log(), "relay started") || strings.Contains(p.Log(), "worker started") || !p.Running()
	})
	if !p.Running() {
		b.Fatalf("process %d ended during its start: %s", p.PID(), p.Log())
	}
}

// use sets the queue of processes that are started later.
func (b *testBundle) use(queue string) {
	b.Helper()
	b.queue = queue
	b.env = append(b.env, "WAYBILL_BACKEND="+queue)
	b.run("shop", "migrate")
}

// through returns a proxy for the server of a URL, and the URL of the proxy.
func (b *testBundle) through(rawURL string) (*fault.Proxy, string) {
	b.Helper()
	kind, server, ok := strings.Cut(rawURL, "+")
	if !ok {
		kind, server = "", rawURL
	}
	u, err := url.Parse(server)
	b.must(err)
	proxy := fault.NewProxy(b.T, u.Host)
	u.Host = proxy.Addr()
	return proxy, strings.TrimPrefix(kind+"+"+u.String(), "+")
}

// fire fires n orders. Each has two deliveries.
func (b *testBundle) fire(n int) {
	b.Helper()
	b.must(b.tryFire(b.Context(), n))
}

func (b *testBundle) tryFire(ctx context.Context, n int) error {
	orders := make([]any, n)
	for i := range orders {
		orders[i] = orderPlaced{}
	}
	_, err := b.store.FireAll(ctx, orders...)
	return err
}

// count returns the number that a query selects.
func (b *testBundle) count(query string, args ...any) (n int) {
	b.Helper()
	n, err := b.tryCount(b.Context(), query, args...)
	b.must(err)
	return n
}

func (b *testBundle) tryCount(ctx context.Context, query string, args ...any) (n int, err error) {
	if b.mysql != nil {
		err = b.mysql.QueryRowContext(ctx, inMySQL.Replace(query), args...).Scan(&n)
	} else {
		err = b.db.QueryRow(ctx, query, args...).Scan(&n)
	}
	return n, err
}

// await waits until a query selects a row.
func (b *testBundle) await(what, query string, args ...any) {
	b.Helper()
	poll.Until(b.T, what, func() bool { return b.count("SELECT count(*) FROM ("+query+") AS rows", args...) > 0 })
}

// settles waits until all deliveries are settled, and checks that each succeeded once. It
// returns the number of runs without an outcome and of repeated requests.
func (b *testBundle) settles(orders int) (lost, repeated int) {
	b.Helper()
	began := time.Now()
	owed := func() int { return b.count(`SELECT count(*) FROM waybill.delivery`) }
	for n := owed(); n > 0; n = owed() {
		poll.Until(b.T, "another delivery to settle", func() bool {
			if p := b.crashed.Load(); p != nil {
				b.Fatalf("process %d: exit status %d: %s", p.PID(), p.Status(), p.Log())
			}
			return owed() < n
		})
	}
	b.Logf("all settled after %s", time.Since(began).Round(time.Millisecond))
	for what, wrong := range map[string]string{
		"deliveries did not succeed once": `SELECT 1 FROM waybill.history
			GROUP BY delivery_id HAVING count(CASE outcome WHEN 'succeeded' THEN 1 END) <> 1
			    OR count(CASE outcome WHEN 'failed' THEN 1 END) > 0`,
		"orders were reserved more than once": `SELECT 1 FROM public.reservation GROUP BY event_id HAVING count(*) > 1`,
	} {
		if n := b.count(`SELECT count(*) FROM (` + wrong + `) AS wrong`); n > 0 {
			b.Errorf("%d %s", n, what)
		}
	}
	deliveries, reserved := b.count(`SELECT count(DISTINCT delivery_id) FROM waybill.history`), b.count(`SELECT count(*) FROM public.reservation`)
	notified, repeated := b.to.counts()
	if deliveries != 2*orders || reserved != orders || notified != orders {
		b.Errorf("%d orders have %d deliveries, %d reservations and %d notifications", orders, deliveries, reserved, notified)
	}
	return b.count(`SELECT COALESCE(sum(starts - attempts), 0) FROM waybill.history WHERE outcome = 'succeeded'`), repeated
}

// settlesUndisturbed is settles for tests in which no run is interrupted.
func (b *testBundle) settlesUndisturbed(orders int) {
	b.Helper()
	lost, repeated := b.settles(orders)
	if failed := b.count(`SELECT count(*) FROM waybill.history WHERE outcome <> 'succeeded'`); lost+repeated+failed > 0 {
		b.Errorf("%d runs ended without an outcome, %d failed, and %d requests were repeated", lost, failed, repeated)
	}
}
