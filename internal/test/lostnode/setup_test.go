//go:build soak

package lostnode

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

// scenario is a deployment of two nodes, and what happens to it.
type scenario struct {
	trouble string
	queue   string
	lease   time.Duration // 0 without the setting
	command bool          // the nodes are `bridge run` with a receivers file, instead of a Go program
	step    string        // where the node is lost, if not during its runs
}

func (s scenario) String() string {
	name := []string{"default", s.queue, s.trouble}
	if s.lease > 0 {
		name[0] = "long"
	}
	if s.command {
		name[0] += "-file"
	}
	return strings.TrimSuffix(strings.Join(name, "/")+"-"+s.step, "-")
}

type testBundle struct {
	*testing.T
	scenario
	*witness
	pool   *pgxpool.Pool // the test's own connections, which no fault affects
	uplink *fault.Proxy  // from PgBouncer to the database
	nodes  map[string]node
}

type node struct {
	*process.Process
	link *fault.Proxy // to PgBouncer
}

// starting lets one scenario start at a time, so that their busy moments don't coincide later either.
var starting sync.Mutex

func setup(t *testing.T, s scenario) *testBundle {
	if s.lease == 0 { // the few others decide how long the tests take
		starting.Lock()
		defer starting.Unlock()
	}
	database := services.Postgres(t)
	b := &testBundle{T: t, scenario: s, witness: newWitness(t), pool: services.Pool(t, database), nodes: map[string]node{}}
	queue := s.queue + ":"
	switch s.queue {
	case "asynq":
		queue = services.OwnRedis(t).URL
	case "rabbitmq":
		queue = services.RabbitMQ(t)
	}
	_, err := postgres.Migrate(t.Context(), b.pool)
	must(t, err)
	_, err = wire.MigrateQueue(t.Context(), wire.QueueOptions{URL: queue, StoreURL: database})
	must(t, err)
	b.uplink, database = through(t, database)
	// By default, PgBouncer waits for 15 s after a failed login. An outage of a minute can then last for 75 s, which is
	// more than the default lease survives.
	pooled := services.OwnLargePgBouncer(t, database, "server_login_retry = 1")
	for _, name := range []string{"a", "b"} {
		b.nodes[name] = b.start(name, pooled, queue)
	}
	return b
}

func (b *testBundle) start(name, database, queue string) node {
	link, database := through(b.T, database)
	cmd := exec.Command(os.Args[0])
	cmd.Env = []string{"WAYBILL_STORE=" + database, "WAYBILL_BACKEND=" + queue}
	cmd.Args = []string{"program", "-witness", b.url + "/" + name, "-lease", b.lease.String(), "-step", b.step}
	if b.command {
		path, text := filepath.Join(b.TempDir(), "receivers.yaml"), fmt.Appendf(nil, receiversFile, b.url+"/"+name)
		if b.lease > 0 {
			text = fmt.Appendf(text, "default_lease: %gs\n", b.lease.Seconds())
		}
		must(b.T, os.WriteFile(path, text, 0o600))
		cmd.Args = []string{"bridge", "run", "--receivers", path}
	}
	p, err := process.Start(cmd)
	must(b.T, err)
	b.Cleanup(func() {
		p.Kill()
		if p.Status() >= 0 {
			b.Errorf("node %s has exited by itself, with status %d", name, p.Status())
		}
		if log := p.Log(); b.Failed() {
			b.Logf("node %s:\n%s", name, log[max(0, len(log)-6000):])
		}
	})
	poll.Until(b.T, "a node to start", func() bool { return strings.Contains(p.Log(), "worker started") || !p.Running() })
	return node{p, link}
}

// through returns a proxy for a server, and the URL that leads through it.
func through(t *testing.T, server string) (*fault.Proxy, string) {
	u, err := url.Parse(server)
	must(t, err)
	proxy := fault.NewProxy(t, u.Host)
	u.Host = proxy.Addr()
	return proxy, u.String()
}

// postings is the number of jobs of the one ordered key.
const postings = 3

// fire adds all jobs at once. No more follow, because later traffic helps relays to notice lost messages.
func (b *testBundle) fire(mails int) (jobs int) {
	st, err := postgres.Open(b.Context(), b.pool, newRegistry("", b.lease))
	must(b.T, err)
	defer st.Close()
	var events []any
	for i := range postings {
		events = append(events, posting{Account: "cash", N: i + 1})
	}
	for i := range mails {
		events = append(events, mail{N: i + 1})
	}
	_, err = st.FireAll(b.Context(), events...)
	must(b.T, err)
	return len(events)
}

// first waits for the first run that matches.
func (b *testBundle) first(matches func(run) bool) run {
	poll.Until(b.T, "a run", func() bool { return len(b.find(matches)) > 0 })
	return b.find(matches)[0]
}

// awaitAnswers waits for longer than any lease, so that a failure can say how late a job was.
func (b *testBundle) awaitAnswers(jobs int) {
	for began := time.Now(); len(b.find(isAnswered)) < jobs; time.Sleep(time.Second) {
		if time.Since(began) > longLease+30*time.Second {
			b.Fatalf("only %d of %d jobs have finished", len(b.find(isAnswered)), jobs)
		}
	}
}

// awaitSuccesses waits until the database has all outcomes, and checks that no attempt has failed.
func (b *testBundle) awaitSuccesses(jobs int) {
	count := func(from string) (n int) {
		must(b.T, b.pool.QueryRow(b.Context(), "SELECT count(*) FROM waybill."+from).Scan(&n))
		return n
	}
	poll.Until(b.T, "all outcomes", func() bool { return count("delivery") == 0 })
	if all, good := count("history"), count("history WHERE outcome = 'succeeded'"); all != jobs || good != jobs {
		b.Errorf("%d jobs have %d outcomes, of which %d are successes", jobs, all, good)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
