package schedule_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	_ "time/tzdata"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type reportDue struct {
	Customer string
	At       time.Time
}

const (
	atSix  = "0 6 * * *"
	atNine = "0 9 * * *"
)

var byAnn = ops.Action{By: "ann", Reason: "a test"}

// testBundle is a database with a program that only edits schedules. The clock begins on 1 January at 05:59:50.
type testBundle struct {
	*testing.T
	db     *stores.Database
	app    store.Store
	logger *slog.Logger
	log    *logtest.Log

	// These apply to the processes that start later.
	event   func(customer string, at time.Time) (any, error)
	options waybill.Options

	mu       sync.Mutex
	received []string
}

var testDatabase = stores.Options{Shared: true, Conns: 10, Namespace: "shop"}

func onEachStore(t *testing.T, test func(*testBundle)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(setup(t, db)) }, testDatabase)
}

func onEachServer(t *testing.T, test func(*testBundle)) {
	t.Parallel()
	stores.EachServer(t, func(t *testing.T, db *stores.Database) { test(setup(t, db)) }, testDatabase)
}

func report(customer string, at time.Time) (any, error) { return reportDue{customer, at}, nil }

func setup(t *testing.T, db *stores.Database) *testBundle {
	b := &testBundle{T: t, db: db, event: report}
	b.logger, b.log = logtest.New()
	b.at("01-01 05:59:50")
	b.app = db.Open(b.registry())
	return b
}

func (b *testBundle) registry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[reportDue](reg, "report.due")
	waybill.On(reg, "report.mail", func(_ context.Context, due reportDue) error {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.received = append(b.received, due.Customer+due.At.Format(" 02T15:04"))
		return nil
	}, b.options)
	waybill.EveryKey(reg, "report", b.event)
	return reg
}

// at sets the database's clock to a time in the bubble's year.
func (b *testBundle) at(text string) {
	now, err := time.Parse("2006-01-02 15:04:05", fmt.Sprint(bubble.Start.Year(), "-", text))
	b.must(err)
	b.db.SetClockOffset(time.Until(now))
}

// start runs a process with a relay and a worker.
func (b *testBundle) start() (stop func()) { return b.run(b.db.Open(b.registry())) }

func (b *testBundle) run(st store.Store) (stop func()) {
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = bridge.Run(ctx, st, local.New(), bridge.Options{Logger: b.logger}) }) // it logs its error
	stop = func() {
		cancel()
		running.Wait()
	}
	b.Cleanup(stop)
	return stop
}

func (b *testBundle) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *testBundle) begin() *sql.Tx {
	_, tx := b.db.Begin(b.app)
	b.Cleanup(func() { _ = tx.Rollback() })
	return tx
}

func (b *testBundle) setIn(tx *sql.Tx, key, spec string) error {
	return schedule.Set(b.Context(), b.app, waybill.FromSQL(tx), "report", key, spec)
}

func (b *testBundle) deleteIn(tx *sql.Tx, key string) error {
	return schedule.Delete(b.Context(), b.app, waybill.FromSQL(tx), "report", key)
}

func (b *testBundle) set(spec string, keys ...string) {
	b.Helper()
	tx := b.begin()
	for _, key := range keys {
		b.must(b.setIn(tx, key, spec))
	}
	b.must(tx.Commit())
}

func (b *testBundle) delete(key string) {
	b.Helper()
	tx := b.begin()
	b.must(b.deleteIn(tx, key))
	b.must(tx.Commit())
}

func (b *testBundle) get(key string) schedule.Times {
	b.Helper()
	times, err := schedule.Get(b.Context(), b.app, "report", key)
	b.must(err)
	return times
}

func numbered(n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf("c%04d", i))
	}
	return keys
}

// after waits, and checks what the receiver has seen since the last call, in any order.
func (b *testBundle) after(wait time.Duration, want ...string) {
	b.Helper()
	time.Sleep(wait)
	b.mu.Lock()
	defer b.mu.Unlock()
	slices.Sort(b.received)
	if slices.Sort(want); !slices.Equal(b.received, want) {
		b.Fatalf("received %d reports, want %d:\n%.500s\n%.500s\n%s",
			len(b.received), len(want), fmt.Sprint(b.received), fmt.Sprint(want), b.log.Lines("ERROR"))
	}
	b.received = nil
}

func reportsAt(at string, keys []string) (reports []string) {
	for _, key := range keys {
		reports = append(reports, key+" "+at)
	}
	return reports
}

func (b *testBundle) contains(got any, parts ...string) {
	b.Helper()
	for _, part := range parts {
		if text := fmt.Sprintf("%+v", got); !strings.Contains(text, part) {
			b.Errorf("%s\ndoes not contain %q", text, part)
		}
	}
}

// problems returns those of a status that a tool without declarations reads.
func (b *testBundle) problems() (found []ops.Problem) {
	b.Helper()
	status, err := ops.Status(b.Context(), b.db.Open(waybill.NewRegistry("shop")), nil)
	b.must(err)
	return status.Problems
}

func (b *testBundle) wantHealthy() {
	b.Helper()
	if found := b.problems(); len(found) > 0 {
		b.Errorf("problems: %+v", found)
	}
}

func (b *testBundle) shown() ops.Schedule {
	b.Helper()
	all, err := ops.Schedules(b.Context(), b.db.Open(waybill.NewRegistry("shop")))
	if b.must(err); len(all) != 1 {
		b.Fatalf("schedules: %+v", all)
	}
	return all[0]
}
