//go:build system || soak

package e2e

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// serviceVariable is the environment variable with a release as JSON.
const serviceVariable = "SERVICE"

// release is one version of a service. A service fires postings and receives them, and declares only its own receivers.
type release struct {
	Service   string
	Receivers int // each release adds one: plain, keyed, and with targets
	Subscribe bool
	Fires     bool
}

const lastRelease = 3

func (r release) registry(to *record) *waybill.Registry {
	reg := waybill.NewRegistry(r.Service)
	reg.AddLane(r.Service, waybill.LaneOptions{QueueLease: bankLease})
	waybill.Declare[posting](reg, postingName)
	options := waybill.Options{Lane: r.Service, Subscribe: r.Subscribe, Lease: bankLease}
	waybill.On(reg, r.Service+".plain", to.receive, options)
	if r.Receivers >= 2 {
		keyed := options
		keyed.Flow = &waybill.Flow{Key: waybill.KeyOf(func(p posting) string { return p.Account }), Ordered: true}
		waybill.On(reg, r.Service+".keyed", to.receive, keyed)
	}
	if r.Receivers >= 3 {
		targets := func(context.Context, posting) ([]waybill.Target, error) {
			return []waybill.Target{{Name: "east"}, {Name: "west"}}, nil
		}
		run := func(ctx context.Context, p posting, _ string) error { return to.receive(ctx, p) }
		waybill.OnEach(reg, r.Service+".targets", targets, run, options)
	}
	return reg
}

// added returns the names in the record of the receiver that this release has added.
func (r release) added() []string {
	return [][]string{
		1: {r.Service + ".plain"},
		2: {r.Service + ".keyed"},
		3: {r.Service + ".targets east", r.Service + ".targets west"},
	}[r.Receivers]
}

func runService() int {
	var r release
	if err := json.Unmarshal([]byte(os.Getenv(serviceVariable)), &r); err != nil {
		panic(err)
	}
	to := openRecord(os.Getenv(postingsRecord))
	if r.Fires {
		go func() { panic(postFromGo(r.registry(to), r.Service)) }()
	}
	return cli.Main(r.registry(to))
}

// postFromGo fires postings until the process ends. Each service has its own accounts, because a program that
// declares a receiver can overtake the placeholders of the others.
func postFromGo(reg *waybill.Registry, service string) error {
	ctx := context.Background()
	options := wire.StoreOptions{URL: os.Getenv("WAYBILL_STORE"), Registry: reg, Logger: slog.New(slog.DiscardHandler)}
	st, _, err := wire.OpenStore(ctx, options)
	if err != nil {
		return err
	}
	db, err := sql.Open(cmp.Or(os.Getenv(postingsDriver), "pgx"), cmp.Or(os.Getenv(postingsSource), options.URL))
	if own, ok := st.(interface{ DB() *sql.DB }); ok {
		db = own.DB()
	}
	by := poster{random: rand.New(rand.NewPCG(uint64(os.Getpid()), 0)), kind: service, most: 3}
	for began := time.Now(); err == nil; began = rest(began) {
		_, err = by.post(ctx, db, func(tx *sql.Tx, p posting) error {
			_, err := st.(firer).Fire(ctx, waybill.FromSQL(tx), p)
			return err
		})
	}
	return err
}

type firer interface {
	Fire(ctx context.Context, tx waybill.Tx, event any) (int64, error)
}

// rest waits between two transactions of a producer, and returns the time. It waits longer after a slow one, so that a
// busy machine gets less work.
func rest(began time.Time) time.Time {
	time.Sleep(250*time.Millisecond + 4*time.Since(began))
	return time.Now()
}

func (b *postingsBundle) startService(r release) *process.Process {
	b.Helper()
	text, err := json.Marshal(r)
	b.must(err)
	b.env = append(b.env, serviceVariable+"="+string(text))
	p := b.start("service", "run", "--backend", "local:")
	started := regexp.MustCompile(`"relay started".*"lane":"` + r.Service)
	poll.Until(b.T, "the relay of "+r.Service, func() bool { return started.MatchString(p.Log()) || !p.Running() })
	b.up(p)
	return p
}

// awaitPostings waits until more postings of this kind are committed.
func (b *postingsBundle) awaitPostings(kind string) {
	b.Helper()
	before := b.total(kind)
	poll.Until(b.T, "more postings of "+kind, func() bool { return b.total(kind) > before })
}

func (b *postingsBundle) total(kind string) (sum int) {
	for account, n := range b.committed() {
		if strings.HasPrefix(account, kind) {
			sum += n
		}
	}
	return sum
}

// Two services are deployed, stopped, killed and restarted in random order, while both and a program in SQL fire.
// From its first start on, each receiver must get each posting once.
func TestServicesWithSubscriptions(t *testing.T) {
	t.Parallel()
	for _, kind := range stores.Kinds() {
		for seed := range uint64(serviceSeeds) {
			t.Run(fmt.Sprint(kind.Name, "/seed ", seed), func(t *testing.T) {
				parallelButBusy(t)
				d := &deployment{
					postingsBundle: setupPostings(t, kind.Name, "mail", "stock", "sql"),
					releases:       map[string]release{},
					running:        map[string]*process.Process{},
					expected:       map[string]expectation{},
				}
				d.prove(seed)
			})
		}
	}
}

var serviceNames = []string{"mail", "stock"}

// deployment has the state of two services.
type deployment struct {
	*postingsBundle
	releases map[string]release
	running  map[string]*process.Process // without the services that are down
	expected map[string]expectation
}

type step struct{ action, service string }

// plan returns all deployments and some other steps, in random order.
func plan(random *rand.Rand) (steps []step) {
	for _, service := range serviceNames {
		steps = append(steps, slices.Repeat([]step{{"deploy", service}}, lastRelease)...)
	}
	for range serviceSteps {
		action := []string{"stop", "kill", "restart"}[random.IntN(3)]
		steps = append(steps, step{action, serviceNames[random.IntN(len(serviceNames))]})
	}
	random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	// With any seed, all receivers are down while the other service fires.
	return append(steps, step{"kill", "stock"}, step{"restart", "mail"}, step{"stop", "mail"}, step{"restart", "stock"})
}

func (d *deployment) prove(seed uint64) {
	stopSQL := d.keepPostingFromSQL(rand.New(rand.NewPCG(seed, 1)))
	steps := plan(rand.New(rand.NewPCG(seed, 0)))
	began := time.Now()
	for _, s := range steps {
		d.Logf("%s %s after %s", s.action, s.service, time.Since(began).Round(time.Millisecond))
		d.take(s)
		d.awaitPostings("sql")
		for service := range d.running {
			d.awaitPostings(service)
		}
	}
	stopSQL()
	for _, service := range serviceNames {
		quiet := d.releases[service]
		quiet.Fires = false
		d.replace(quiet)
	}
	d.awaitIdle(func() {})
	d.Logf("%d arrivals of %d postings at %v", d.expect(d.expected), d.total(""), slices.Sorted(maps.Keys(d.expected)))
}

func (d *deployment) take(s step) {
	r, p := d.releases[s.service], d.running[s.service]
	switch {
	case s.action == "deploy": // two releases would fire the same keys, with and without the new receiver
		d.take(step{"stop", s.service})
		d.replace(release{Service: s.service, Receivers: r.Receivers + 1, Subscribe: true, Fires: true})
	case s.action == "restart" && r.Receivers > 0:
		d.replace(r)
	case s.action == "stop" && p != nil:
		d.stop(p)
		delete(d.running, s.service)
	case s.action == "kill" && p != nil:
		p.Kill()
		delete(d.running, s.service)
	}
}

// replace starts a release, and then stops the process before it.
func (d *deployment) replace(r release) {
	old := d.running[r.Service]
	d.running[r.Service] = d.startService(r)
	if r.Receivers > d.releases[r.Service].Receivers {
		for account := range d.committed() { // waits for the open transactions
			d.exec(`UPDATE account SET n = n WHERE name = '` + account + `'`)
		}
		for _, receiver := range r.added() {
			d.expected[receiver] = expectation{ordered: strings.HasSuffix(receiver, ".keyed"), after: d.committed()}
		}
	}
	d.releases[r.Service] = r
	if old != nil {
		d.stop(old)
	}
}

func (b *postingsBundle) keepPostingFromSQL(random *rand.Rand) (stop func()) {
	ctx, cancel := context.WithCancel(b.Context())
	var posting sync.WaitGroup
	posting.Go(func() {
		for began := time.Now(); ctx.Err() == nil; began = rest(began) {
			if _, err := b.postFromSQL(poster{random: random, kind: "sql", most: 3}); err != nil && ctx.Err() == nil {
				b.Errorf("post from SQL: %v", err)
				return
			}
		}
	})
	stop = func() {
		cancel()
		posting.Wait()
	}
	b.Cleanup(stop)
	return stop
}

// This is the control. Without Subscribe, a receiver gets no event of the other service.
func TestServicesWithoutSubscriptions(t *testing.T) {
	t.Parallel()
	for _, kind := range stores.Kinds() {
		t.Run(kind.Name, func(t *testing.T) {
			t.Parallel()
			b := setupPostings(t, kind.Name, "stock")
			mail := release{Service: "mail", Receivers: 1}
			b.stop(b.startService(mail))
			stock := b.startService(release{Service: "stock", Receivers: 1, Fires: true})
			b.awaitPostings("stock")
			b.stop(stock)

			b.stop(b.startService(mail))
			b.run("service", "relay", "--once", "--lane", "mail", "--backend", "local:")
			for key, numbers := range b.arrivals() {
				if key.receiver == "mail.plain" {
					t.Errorf("mail got the postings %v without Subscribe", numbers)
				}
			}
		})
	}
}
