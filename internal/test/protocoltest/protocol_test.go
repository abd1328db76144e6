package protocoltest

import (
	"context"
	"database/sql"
	"flag"
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
)

// given has the flags of the command line, which override the values of this package.
var given = map[string]bool{}

func TestMain(m *testing.M) {
	flag.Parse()
	flag.Visit(func(f *flag.Flag) { given[f.Name] = true })
	setFlag("rapid.steps", stepsOnAverage)
	setFlag("rapid.nofailfile", "true")
	setFlag("rapid.seed", soak.Size("1", "0")) // 0 is a new one for each run
	goleak.VerifyTestMain(m)
}

func setFlag(name, value string) {
	if given[name] {
		return
	}
	if err := flag.Set(name, value); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
}

// database is an empty store with the functions that the test needs.
type database struct {
	store    store.Store
	setClock func(offset time.Duration)
	// concurrent is true if other processes can write while a transaction is open.
	concurrent bool
	// hurried is the store for calls with a context that ends early, or nil. After such a
	// call, quiet waits until the server has finished it.
	hurried store.Store
	quiet   func() error
	// atOnce makes two calls of a method at the same time.
	atOnce func(method string, first, second func())
	// produce fires an event in a transaction of the application, and leaves that open. It can be nil.
	produce func(ctx context.Context, event any) (*sql.Tx, int64, error)
}

// check runs a property on random scenarios, up to the first failure.
func check(t testing.TB, checks int, property func(t *rapid.T, ctx context.Context)) {
	setFlag("rapid.checks", strconv.Itoa(checks))
	// The wrapper hides t.Deadline, which panics in a bubble.
	rapid.Check(struct{ testing.TB }{t}, func(rt *rapid.T) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
		defer cancel()
		property(rt, ctx)
	})
}

func TestProtocolOnSQLite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		check(t, checksOnSQLite, func(rt *rapid.T, ctx context.Context) {
			st, err := sqlite.Open(t.Context(), ":memory:", registry())
			must(rt, err)
			rt.Cleanup(func() { must(t, st.Close()) })
			scenario(rt, ctx, &database{
				store: st, hurried: st, setClock: st.SetClockOffset, atOnce: atOnce,
				quiet: func() error { return nil }, // a statement ends before its call returns
			})
		})
	})
}

func TestProtocolOnPostgres(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		url := services.Migrated(t)
		pool, hurriedPool := openPool(t, url, "waybill", 5), openPool(t, url, "hurried", 1)
		n := 0
		check(t, checksOnServers, func(rt *rapid.T, ctx context.Context) {
			n++
			options := postgres.Options{Namespace: fmt.Sprintf("waybill_%d", n)}
			_, err := postgres.Migrate(t.Context(), pool, options)
			must(rt, err)
			rt.Cleanup(func() { must(t, postgres.Drop(t.Context(), pool, options)) })
			st, err := postgres.Open(t.Context(), pool, registry(), options)
			must(rt, err)
			hurried, err := postgres.Open(t.Context(), hurriedPool, registry(), options)
			must(rt, err)
			scenario(rt, ctx, &database{
				store: st, hurried: hurried, concurrent: true, atOnce: atOnce,
				setClock: func(offset time.Duration) {
					st.SetClockOffset(offset)
					hurried.SetClockOffset(offset)
				},
				quiet: func() error { return closeSessions(ctx, pool, hurriedPool, "hurried") },
			})
		})
	})
}

func openPool(t *testing.T, url, name string, conns int32) *pgxpool.Pool {
	t.Helper()
	config := services.PoolConfig(t, url)
	config.MaxConns = conns
	config.ConnConfig.RuntimeParams["application_name"] = name
	config.ConnConfig.RuntimeParams["synchronous_commit"] = "off" // faster, and no test crashes the server
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	must(t, err)
	t.Cleanup(pool.Close)
	return pool
}

// closeSessions closes the connections of a pool, and waits until the server has no session
// of that name. A client closes its connection when its context ends, but the server still
// runs the last statement. The pool can also connect again, because the store searches for
// older rows in the background.
func closeSessions(ctx context.Context, pool, closed *pgxpool.Pool, name string) error {
	for {
		closed.Reset()
		var n int
		err := pool.QueryRow(ctx, `
SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = $1`, name).Scan(&n)
		if err != nil {
			return fmt.Errorf("wait until the server has no session named %s: %w", name, err)
		}
		if n == 0 {
			return nil
		}
		time.Sleep(time.Millisecond)
	}
}

func atOnce(_ string, first, second func()) {
	var both sync.WaitGroup
	both.Go(first)
	both.Go(second)
	both.Wait()
}

func openMemory(t testing.TB, weak ...string) *database {
	st := memstore.New(t, registry(), memstore.Options{Weak: weak})
	return &database{
		store: st, setClock: st.SetClock, concurrent: true,
		// A store without a guard may read and write a row in two steps. The second call runs between them.
		atOnce: func(method string, first, second func()) {
			second = sync.OnceFunc(second)
			st.Before(func(_ context.Context, called string, _ any) error {
				if called == method+" writes" {
					st.Before(nil)
					second()
				}
				return nil
			})
			first()
			st.Before(nil)
			second()
		},
	}
}

func must(t rapid.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// parcel is the only event with receivers.
type parcel struct {
	Targets int `json:"targets"`
}

const (
	plain  = "plain"  // of lane mail
	stock  = "stock"  // records its success in a transaction
	hooks  = "hooks"  // of lane mail, has targets
	recent = "recent" // declared later than some of the events were fired
)

var (
	receivers = []string{plain, stock, hooks, recent}
	lanes     = []string{"mail", waybill.DefaultLane}
)

type recentKey struct{}

func registry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[parcel](reg, "parcel.sent")
	waybill.On(reg, plain, func(context.Context, parcel) error { return nil }, waybill.Options{Lane: "mail", Lease: time.Minute})
	waybill.On(reg, stock, func(context.Context, parcel) error { return nil }, waybill.Options{Lease: 90 * time.Second})
	run := func(context.Context, parcel, string) error { return nil }
	waybill.OnEach(reg, hooks, func(_ context.Context, p parcel) (targets []waybill.Target, err error) {
		for i := range p.Targets {
			targets = append(targets, waybill.Target{Name: fmt.Sprint("target ", i)})
		}
		return targets, nil
	}, run, waybill.Options{Lane: "mail", Lease: time.Minute})
	waybill.OnEach(reg, recent, func(ctx context.Context, _ parcel) ([]waybill.Target, error) {
		if ctx.Value(recentKey{}) == nil {
			return nil, nil
		}
		return []waybill.Target{{Name: "only"}}, nil
	}, run, waybill.Options{Lease: 5 * time.Minute}) // the default depends on the store
	return reg
}

// declareRecent makes Fire and Replay create deliveries for the recent receiver.
func declareRecent(ctx context.Context) context.Context {
	return context.WithValue(ctx, recentKey{}, true)
}
