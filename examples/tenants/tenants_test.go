//go:build system || soak

package tenants

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

const poolOptions = "pool_max_conns=4&pool_max_conn_idle_time=10s"

type testBundle struct {
	*testing.T
	all   *Tenants
	admin *pgxpool.Pool
	done  sync.Map // has "tenant kind email" for each event and task that has run

	hadOutage string // only this tenant may refuse an order, because its pool can still have broken connections
}

func setup(t *testing.T) *testBundle {
	b := &testBundle{T: t, admin: services.Pool(t, services.Postgres(t))}
	options := services.RedisOptions(t, services.OwnRedis(t).URL)
	options.ContextTimeoutEnabled = true
	client := redis.NewClient(options)
	t.Cleanup(func() { client.Close() })
	b.all = &Tenants{Redis: client, Setup: func(tenant *Tenant, reg *waybill.Registry) asynq.Handler {
		record := func(kind, email string) error {
			if !strings.HasSuffix(email, "@"+tenant.Name) {
				t.Errorf("%s has run the %s for %s", tenant.Name, kind, email)
			}
			b.done.Store(kind+" "+email, true)
			return nil
		}
		waybill.Declare[OrderPlaced](reg, "order.placed")
		waybill.On(reg, "crm.update", func(_ context.Context, order OrderPlaced) error { return record("event", order.Email) })
		return asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error { return record("task", string(task.Payload())) })
	}}
	return b
}

func (b *testBundle) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *testBundle) migrate(name, database string) {
	b.Helper()
	pool := services.Pool(b.T, database)
	defer pool.Close()
	_, err := postgres.Migrate(b.Context(), pool, postgres.Options{Namespace: "tenant_" + name})
	b.must(err)
}

func (b *testBundle) start(name, database string) (stop func()) {
	stop = b.all.Start(name, database+"&"+poolOptions)
	if b.all.Get(name) == nil {
		b.Errorf("%s would refuse a request right after Start", name)
	}
	b.Cleanup(stop)
	return stop
}

// order places some orders for each tenant at the same time, and waits for their events and tasks.
func (b *testBundle) order(customer string, names ...string) {
	b.Helper()
	var emails []string
	for i := range 5 {
		for _, name := range names {
			email := fmt.Sprint(customer, i, "@", name)
			if name == b.hadOutage {
				poll.Until(b, "an order of "+name, func() bool { return b.all.PlaceOrder(b.Context(), name, email) == nil })
			} else {
				b.must(b.all.PlaceOrder(b.Context(), name, email))
			}
			emails = append(emails, email)
		}
	}
	for _, email := range emails {
		b.await("event " + email)
		b.await("task " + email)
	}
}

func (b *testBundle) await(work string) {
	b.Helper()
	poll.Until(b, work, func() bool { _, done := b.done.Load(work); return done })
}

func (b *testBundle) connections(database string) (n int) {
	b.Helper()
	name := services.PoolConfig(b.T, database).ConnConfig.Database
	b.must(b.admin.QueryRow(b.Context(),
		`SELECT count(*) FROM pg_stat_activity WHERE datname = $1 AND backend_type = 'client backend'`, name).Scan(&n))
	return n
}

func TestTenantsComeAndGo(t *testing.T) {
	t.Parallel()
	b := setup(t)
	acme, globex := services.Postgres(t), services.Postgres(t)
	b.migrate("acme", acme)
	stopAcme := b.start("acme", acme)
	b.start("globex", globex)
	b.order("ada", "acme")
	if b.all.PlaceOrder(t.Context(), "globex", "ada@globex") == nil {
		t.Error("a tenant without tables has accepted an order")
	}
	b.migrate("globex", globex)
	b.order("bob", "acme", "globex")

	first, second := b.all.Get("acme"), b.all.Get("globex")
	task := asynq.NewTask("email:receipt", []byte("cy@acme"))
	for what, mistake := range map[string]func() error{
		"an event in another tenant's transaction": func() error {
			return second.DB.InTx(t.Context(), func(ctx context.Context) error {
				_, err := first.Store.Fire(ctx, waybill.TxFrom(ctx), OrderPlaced{"cy@acme"})
				return err
			})
		},
		"a task in another tenant's transaction": func() error { return enqueue(t, second.DB, first, task, asynq.Queue(first.Queue)) },
		"a task for another tenant's queue":      func() error { return enqueue(t, first.DB, first, task, asynq.Queue(second.Queue)) },
		"a task without a queue":                 func() error { return enqueue(t, first.DB, first, task) },
	} {
		if mistake() == nil {
			t.Errorf("%s was accepted", what)
		}
	}

	stopAcme()
	poll.Until(t, "the removed tenant's connections are closed", func() bool { return b.connections(acme) == 0 })
	if b.all.PlaceOrder(t.Context(), "acme", "dan@acme") == nil {
		t.Error("a removed tenant has accepted an order")
	}
	b.order("dan", "globex")
	b.start("acme", acme)
	b.order("eve", "acme", "globex")
}

func enqueue(t *testing.T, db *postgres.DB, tenant *Tenant, task *asynq.Task, opts ...asynq.Option) error {
	return db.InTx(t.Context(), func(ctx context.Context) error {
		_, err := tenant.Outbox.EnqueueContext(ctx, task, opts...)
		return err
	})
}

func TestABrokenDatabaseOnlyStopsItsTenant(t *testing.T) {
	t.Parallel()
	b := setup(t)
	acme, globex := services.Postgres(t), services.Postgres(t)
	b.migrate("acme", acme)
	b.migrate("globex", globex)
	address, err := url.Parse(globex)
	b.must(err)
	proxy := fault.NewProxy(t, address.Host)
	address.Host = proxy.Addr()
	b.start("acme", acme)
	proxy.Cut()
	b.hadOutage = "globex"
	b.start("globex", address.String())
	b.order("first", "acme")
	proxy.Restore()
	b.order("ada", "acme", "globex")

	proxy.Hold()
	b.order("bob", "acme")
	proxy.Cut()
	b.order("cy", "acme")
	proxy.Restore()
	b.order("dan", "acme", "globex")
}

func TestTheManualShowsThisCode(t *testing.T) {
	t.Parallel()
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	page := read("../../docs/tenants.md")
	blocks := regexp.MustCompile("(?ms)^```go\n(.*?)^```$").FindAllStringSubmatch(page, -1)
	if len(blocks) != 1 || read("orders.go") != blocks[0][1] {
		t.Error("docs/tenants.md must show orders.go")
	}
	if !strings.Contains(page, "`"+poolOptions+"`") {
		t.Errorf("docs/tenants.md must advise %s", poolOptions)
	}
}
