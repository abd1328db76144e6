package aside_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

type (
	Posting interface{ Entry() entry }
	entry   struct {
		Account string
		N       int
	}
	Paid     struct{ entry }
	Refunded struct{ entry }
	Ping     struct{}
)

func (e entry) Entry() entry { return e }

var quiet = slog.New(slog.DiscardHandler)

// release says what a program declares. The zero value has the receiver "ledger" for version 1 of Paid.
type release struct {
	version       int
	refunds       bool
	withoutLedger bool
	service       string // "shop" by default
}

var (
	older = release{}
	newer = release{version: 2, refunds: true}
)

// testBundle has a queue that outlasts its processes.
type testBundle struct {
	*testing.T
	db       *stores.Database
	queue    *local.Queue
	options  waybill.Options // of the ledger
	messages atomic.Int64    // that relays have enqueued

	mu     sync.Mutex
	posted []entry
	pings  int
}

func onEachStore(t *testing.T, options waybill.Options, test func(*testBundle)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		test(&testBundle{T: t, db: db, queue: local.New(), options: options})
	}, stores.Options{Shared: true})
}

func (b *testBundle) open(r release) store.Store {
	reg := waybill.NewRegistry(cmp.Or(r.service, "shop"))
	paid := waybill.EventOptions{Version: r.version}
	if r.version > 1 {
		paid.Upgrade = func(payload json.RawMessage, _ int) (json.RawMessage, error) { return payload, nil }
	}
	waybill.Declare[Paid](reg, "paid", paid)
	if r.refunds {
		waybill.Declare[Refunded](reg, "refunded")
	}
	waybill.Declare[Ping](reg, "ping")
	waybill.On(reg, "pong", func(context.Context, Ping) error {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.pings++
		return nil
	})
	post := func(ctx context.Context, all []Posting) error {
		if d := waybill.DeliveryFrom(ctx); d.Attempt != 1 {
			b.Errorf("delivery %d runs as attempt %d", d.ID, d.Attempt)
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		for _, p := range all {
			b.posted = append(b.posted, p.Entry())
		}
		return nil
	}
	switch {
	case r.withoutLedger:
	case b.options.MaxEvents > 0:
		waybill.OnMany(reg, "ledger", post, b.options)
	default:
		waybill.On(reg, "ledger", func(ctx context.Context, p Posting) error { return post(ctx, []Posting{p}) }, b.options)
	}
	return b.db.Open(reg)
}

func (b *testBundle) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *testBundle) run(process func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := process(ctx); err != nil {
			b.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	b.Cleanup(stop)
	return stop
}

func (b *testBundle) startRelay(st store.Store) (stop func()) {
	r, err := relay.New(relay.Config{Store: st, Backend: b.queue, Logger: quiet, Poll: 2 * time.Second, Hooks: relay.Hooks{
		Enqueued: func(_ string, messages int, _ error) { b.messages.Add(int64(messages)) },
	}})
	b.must(err)
	return b.run(r.Run)
}

func (b *testBundle) startWorker(st store.Store) (stop func()) {
	w, err := worker.New(worker.Config{Store: st, Backend: b.queue, Logger: quiet})
	b.must(err)
	return b.run(w.Run)
}

func (b *testBundle) fire(st store.Store, events ...any) {
	b.Helper()
	_, err := st.FireAll(b.Context(), events...)
	b.must(err)
}

func (b *testBundle) wantPosted(account string, want ...int) {
	b.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	var got []int
	for _, e := range b.posted {
		if e.Account == account {
			got = append(got, e.N)
		}
	}
	if b.options.Flow == nil || !b.options.Flow.Ordered {
		slices.Sort(got)
	}
	if !slices.Equal(got, want) {
		b.Errorf("account %s has got %v, want %v", account, got, want)
	}
}

func (b *testBundle) wantNoMessagesFor(length time.Duration) {
	b.Helper()
	before := b.messages.Load()
	time.Sleep(length)
	if n := b.messages.Load() - before; n > 0 {
		b.Errorf("%d messages went through the queue in %s, want none", n, length)
	}
}

func (b *testBundle) problems(st store.Store) string {
	b.Helper()
	report, err := ops.Status(b.Context(), st, nil)
	b.must(err)
	return fmt.Sprint(report.Problems)
}

func account(p Posting) string { return p.Entry().Account }

func paid(account string, n int) any { return Paid{entry{account, n}} }

func refunded(account string, n int) any { return Refunded{entry{account, n}} }

func TestWorkWaitsInTheDatabaseForTheReleaseThatCanRunIt(t *testing.T) {
	bubble.Slow(t)
	for name, c := range map[string]struct {
		relay, worker release
		event         func(string, int) any
		problem       string
	}{
		"a newer version":     {older, older, paid, "event paid has version 2"},
		"an unknown event":    {older, older, refunded, "receiver ledger is not declared for event refunded"},
		"an unknown receiver": {newer, release{withoutLedger: true}, paid, "undeclared"},
	} {
		t.Run(name, func(t *testing.T) {
			onEachStore(t, waybill.Options{MaxAttempts: 1}, func(b *testBundle) {
				api, old := b.open(newer), b.open(c.worker)
				var all []int
				for n := range 30 {
					b.fire(api, c.event("a", n))
					all = append(all, n)
				}
				b.startRelay(b.open(c.relay))
				stop := b.startWorker(old)
				time.Sleep(20 * time.Second)
				b.wantNoMessagesFor(time.Minute)

				stop()
				stop = b.startWorker(b.open(c.worker)) // a restart of the same release wakes nothing
				b.wantNoMessagesFor(10 * time.Minute)
				if got := b.problems(old); !strings.Contains(got, c.problem) {
					b.Errorf("the status says %s, want %q", got, c.problem)
				}
				b.fire(old, Ping{})
				time.Sleep(5 * time.Second)
				if b.mu.Lock(); b.pings != 1 {
					b.Errorf("the old release's own job has run %d times", b.pings)
				}
				b.mu.Unlock()

				b.startWorker(api) // beside the old one, which gets some of the messages
				time.Sleep(30 * time.Second)
				stop()
				time.Sleep(30 * time.Second)
				b.wantPosted("a", all...)
			})
		})
	}
}

func TestKeysAcrossARollback(t *testing.T) {
	key := waybill.KeyOf(account)
	for name, c := range map[string]struct {
		options          waybill.Options
		meanwhile, later []int
	}{
		"ordered":       {waybill.Options{Flow: &waybill.Flow{Key: key, Ordered: true}}, nil, []int{1, 2, 3}},
		"ordered calls": {waybill.Options{Flow: &waybill.Flow{Key: key, Ordered: true}, MaxEvents: 10}, nil, []int{1, 2, 3}},
		"latest":        {waybill.Options{Flow: &waybill.Flow{Key: key, Ordered: true, Latest: true}}, []int{3}, []int{3}},
		"limited":       {waybill.Options{Flow: &waybill.Flow{Key: key, PerKey: waybill.Limit{Concurrency: 1}}}, []int{3}, []int{1, 2, 3}},
		"calls":         {waybill.Options{Flow: &waybill.Flow{Key: key}, MaxEvents: 10}, []int{3}, []int{1, 2, 3}},
		"expiring":      {waybill.Options{Flow: &waybill.Flow{Key: key, Ordered: true}, ExpiresAfter: time.Minute}, []int{3}, []int{3}},
	} {
		t.Run(name, func(t *testing.T) {
			onEachStore(t, c.options, func(b *testBundle) {
				api, old := b.open(newer), b.open(older)
				b.fire(api, paid("a", 1), paid("a", 2))
				b.startRelay(old)
				stop := b.startWorker(old)
				time.Sleep(40 * time.Second)
				b.fire(old, paid("a", 3), paid("b", 1))
				time.Sleep(time.Minute)
				b.wantPosted("a", c.meanwhile...)
				b.wantPosted("b", 1)
				b.wantNoMessagesFor(2 * time.Minute)

				stop()
				b.startWorker(api)
				time.Sleep(10 * time.Second)
				b.wantPosted("a", c.later...)
			})
		})
	}
}

// A worker can seem to be gone although it is running, for example just after an outage of the database.
func TestWorkReturnsWhenAWorkerReappears(t *testing.T) {
	onEachStore(t, waybill.Options{}, func(b *testBundle) {
		api, old := b.open(newer), b.open(older)
		b.fire(api, paid("a", 1))
		b.startRelay(old)
		b.startWorker(old)
		time.Sleep(20 * time.Second)
		b.wantNoMessagesFor(time.Minute)

		before := b.messages.Load()
		b.must(api.Heartbeat(b.Context(), store.Process{
			ID: "other", Kind: "worker", Lanes: []string{"default"}, Receivers: []string{"ledger"}, StartedAt: time.Now(),
		}))
		time.Sleep(10 * time.Second)
		if b.messages.Load() == before {
			b.Error("the delivery wasn't sent again")
		}
	})
}

func TestAWorkerPutsNoWorkOfAnotherServiceAside(t *testing.T) {
	onEachStore(t, waybill.Options{}, func(b *testBundle) {
		shop := b.open(older)
		b.startRelay(shop)
		time.Sleep(10 * time.Second)
		b.startWorker(b.open(release{withoutLedger: true, service: "billing"}))
		time.Sleep(10 * time.Second)
		b.fire(shop, paid("a", 1))
		time.Sleep(20 * time.Second)

		before := b.messages.Load()
		time.Sleep(2 * time.Minute)
		if b.messages.Load() == before {
			b.Error("the delivery wasn't sent again")
		}
	})
}
