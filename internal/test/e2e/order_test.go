//go:build system || soak

package e2e

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
)

// Order and limits hold on each queue and store, while processes are killed and operators work.
func TestOrderAndLimits(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"asynq", "river", "rabbitmq", "local", "sqlite"} {
		t.Run(name, func(t *testing.T) {
			parallelButBusy(t)
			setupBank(t, name).prove(bankLoad{deliveries: 400, keys: 40, statements: 50, batch: 6, killGap: 200 * time.Millisecond})
		})
	}
}

// bankLoad is the work of a test.
type bankLoad struct {
	deliveries, keys int // of the ordered receivers
	statements       int // events for the receivers with limits
	batch            int // the most events in a transaction
	killGap          time.Duration
	endless          bool // kills go on until the last event is fired, and include the queue
}

// bankBundle has the program bank, its producers and an operator.
type bankBundle struct {
	*testBundle
	bankLoad
	st     store.Store
	path   string // of the record
	record *record
	fleet  []*process.Process

	fired, owed atomic.Int64 // deliveries; owed includes the failed ones

	mu        sync.Mutex
	commits   []commit
	cancelled map[deliveryOf]bool
	did       map[string]int
}

func setupBank(t *testing.T, name string) *bankBundle {
	t.Helper()
	dir := t.TempDir()
	b := &bankBundle{
		testBundle: &testBundle{T: t, queue: "local:", url: "sqlite:" + filepath.Join(dir, "bank.db")},
		path:       filepath.Join(dir, "record"), cancelled: map[deliveryOf]bool{}, did: map[string]int{},
	}
	if name != "sqlite" {
		b.url = services.Postgres(t)
	}
	switch name {
	case "asynq":
		b.redis = services.OwnRedis(t)
		b.queue = b.redis.URL
	case "river":
		b.queue = "river:"
	case "rabbitmq":
		b.queue = services.RabbitMQ(t)
	}
	b.env = []string{"WAYBILL_STORE=" + b.url, "WAYBILL_BACKEND=" + b.queue, bankRecord + "=" + b.path}
	b.run("bank", "migrate")

	if path, ok := strings.CutPrefix(b.url, "sqlite:"); ok {
		b.st = sqlitetest.File(t, path, bank(b.path))
	} else {
		st, closeStore, err := wire.OpenStore(t.Context(), wire.StoreOptions{
			URL: b.url, Registry: bank(b.path), Conns: producers + 2, Logger: slog.New(slog.DiscardHandler),
		})
		b.must(err)
		t.Cleanup(closeStore)
		b.st = st
	}
	b.record = openRecord(b.path)
	file, err := b.record.file()
	b.must(err)
	t.Cleanup(func() { _ = file.Close() })
	return b
}

// prove runs the load with its faults, waits until all is settled, and audits the record.
func (b *bankBundle) prove(load bankLoad) {
	b.bankLoad = load
	b.must(b.createCounters(b.Context()))
	if b.fleet = make([]*process.Process, fleetSize); b.command(0) == "run" {
		b.fleet = b.fleet[:fleetSize/2] // each is a relay and a worker
	}
	for i := range b.fleet {
		b.fleet[i] = b.startMember(i)
	}
	for _, p := range b.fleet {
		b.up(p)
	}

	began := time.Now()
	ctx, stop := context.WithCancel(b.Context())
	group, ctx := errgroup.WithContext(ctx)
	defer func() { stop(); _ = group.Wait() }()
	faulty, calm := context.WithCancel(ctx)
	defer calm()
	produced := make(chan struct{})
	group.Go(func() error { defer close(produced); return b.produce(ctx) })
	group.Go(func() error { return b.operate(ctx, faulty) })
	b.kill(ctx, produced)
	calm()
	err := group.Wait()
	b.Logf("%d deliveries of %d keys in %s, with %v", b.fired.Load(), b.keys, time.Since(began).Round(time.Millisecond), b.did)
	if err != nil {
		b.Error(err)
	}
	b.audit()
}

func (b *bankBundle) startMember(i int) *process.Process {
	switch b.command(i) {
	case "relay":
		return b.start("bank", "relay", "--poll", "100ms")
	case "run":
		return b.start("bank", "run", "--slots", "16")
	}
	return b.start("bank", "worker", "--slots", "32")
}

// kill kills relays, workers and the queue in turn, at least one relay and one worker. It returns
// when the producers have ended.
func (b *bankBundle) kill(ctx context.Context, produced <-chan struct{}) {
	for n := 0; ctx.Err() == nil && (n < 2 || b.endless); n++ {
		select {
		case <-produced:
			if n >= 2 {
				return
			}
		default:
		}
		time.Sleep(b.killGap/2 + rand.N(b.killGap))
		i := n % (len(b.fleet) + 1)
		switch {
		case i < len(b.fleet) && !b.fleet[i].Running():
			b.Fatalf("process %d has exited: %s", b.fleet[i].PID(), b.fleet[i].Log())
		case i < len(b.fleet):
			b.record.add(entry{Kind: killing, Process: b.fleet[i].PID()})
			b.fleet[i].Kill()
			b.fleet[i] = b.startMember(i)
			b.up(b.fleet[i])
			b.tally("kills of bank "+b.command(i), 1)
		default:
			b.redis.Kill()
			b.redis.Start()
			b.tally("kills of the queue", 1)
		}
	}
	<-produced
}

func (b *bankBundle) tally(what string, n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.did[what] += n
}

func (b *bankBundle) audit() {
	entries, err := readRecord(b.path)
	b.must(err)
	a := audit{rules: bankRules, committed: b.committed(), cancelled: b.cancelled, entries: entries}
	kinds := map[string]int{}
	for _, e := range entries {
		kinds[e.Kind]++
	}
	broken := a.check()
	b.Logf("%d %s, %d %s, %d %s; the record has %v and %d runs beyond their lease", len(broken[outOfOrder]), outOfOrder,
		len(broken[overlaps]), overlaps, len(broken[strandedKeys]), strandedKeys, kinds, len(a.expired()))
	for rule, cases := range broken {
		b.Errorf("%d %s: %q", len(cases), rule, cases[:min(len(cases), 5)])
	}
	if len(broken) > 0 {
		kept := filepath.Join(os.TempDir(), "waybill-record-"+filepath.Base(filepath.Dir(filepath.Dir(b.path))))
		b.must(os.Rename(b.path, kept))
		b.Logf("the record is in %s", kept)
	}
}

// countOwed also counts failed deliveries, because the operator resolves each of them.
func (b *bankBundle) countOwed(ctx context.Context) (owed int64, err error) {
	counts, err := b.st.Counts(ctx)
	for _, count := range counts {
		owed += count.Rows
	}
	b.owed.Store(owed)
	return owed, err
}
