// Package budget holds a path through Waybill to a number of statements, round trips and allocations for each task.
//
// Each feature adds a little to the cost of a task, and a benchmark is too noisy to notice a single one. These counts come
// from simulated time, so they are the same on every machine. They still vary slightly with Waybill's jitter and the order
// of goroutines, so a budget leaves room for that, but not for another statement in each claim, take or ack.
// They don't cover the commands of the queue, or the server's work inside a statement. `make bench` measures those.
//
// If your change exceeds a budget, first try to spare the tasks that don't use your feature. If it lowers a count, lower
// the budget too. Run the tests with -v to see the counts. The budgets for allocations are about 5 % above the counts in
// CI, which compiles without inlining and therefore allocates 3 % more than a normal build.
package budget

import (
	"context"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/test/services"
)

// Cost is what one task needs on PostgreSQL at 100 tasks a second, including the transaction that adds it.
type Cost struct{ Statements, RoundTrips, Allocations float64 }

// Meter counts what is sent through its pool. It also counts the allocations of the whole process, so its test can't be
// parallel.
type Meter struct {
	Pool *pgxpool.Pool

	t    *testing.T
	sent counter
}

// New returns a Meter for a new database with Waybill's tables. Call it in simulated time.
func New(t *testing.T) *Meter {
	t.Helper()
	m := &Meter{t: t}
	config := services.PoolConfig(t, services.Migrated(t))
	config.ConnConfig.Tracer = &m.sent
	config.MaxConns = 4 // the default depends on the machine
	var err error
	if m.Pool, err = pgxpool.NewWithConfig(context.Background(), config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Pool.Close)
	return m
}

const warmUpTasks, measuredTasks = 100, 300

// Check calls add for each task, and fails the test if the tasks cost more than the budget. finished returns how many
// tasks have reached their destination.
func (m *Meter) Check(budget Cost, add func(pgx.Tx) error, finished func() int) {
	m.t.Helper()
	gaps := rand.New(rand.NewPCG(1, 1))
	addTasks := func(n int) {
		for range n {
			time.Sleep(time.Duration(gaps.ExpFloat64() * float64(10*time.Millisecond)))
			if err := pgx.BeginFunc(m.t.Context(), m.Pool, add); err != nil {
				m.t.Fatal(err)
			}
		}
	}
	time.Sleep(2 * time.Second) // for the start of relays and workers
	// No pause follows the warm-up. After one, Fire tells the relays from another goroutine when it begins to leave out
	// notifications. That races with the commit, and the winner shifts all later groups of an Outbox, which can change its
	// count of statements by 4 %.
	addTasks(warmUpTasks)
	m.sent.statements.Store(0)
	m.sent.roundTrips.Store(0)
	allocations := allocationsOf(func() {
		addTasks(measuredTasks)
		time.Sleep(300 * time.Millisecond) // for the last acks
	})
	got := Cost{
		Statements:  float64(m.sent.statements.Load()) / measuredTasks,
		RoundTrips:  float64(m.sent.roundTrips.Load()) / measuredTasks,
		Allocations: float64(allocations) / measuredTasks,
	}
	m.t.Logf("each task needs %.2f statements, %.2f round trips and %.0f allocations", got.Statements, got.RoundTrips, got.Allocations)

	if n := finished(); n != warmUpTasks+measuredTasks {
		m.t.Errorf("%d of %d tasks have finished", n, warmUpTasks+measuredTasks)
	}
	if got.Statements > budget.Statements {
		m.t.Errorf("the budget is %v statements", budget.Statements)
	}
	if got.RoundTrips > budget.RoundTrips {
		m.t.Errorf("the budget is %v round trips", budget.RoundTrips)
	}
	if got.Allocations > budget.Allocations && allocationsRepeat() {
		m.t.Errorf("the budget is %v allocations", budget.Allocations)
	}
}

// allocationsOf counts the allocations during f. It uses a profile so that it can leave out those of package services,
// which asks the server about locks whenever a busy machine delays an answer.
func allocationsOf(f func()) int64 {
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = 0
	before := profiledAllocations()
	runtime.MemProfileRate = 1
	f()
	runtime.MemProfileRate = 0
	return profiledAllocations() - before
}

func profiledAllocations() (total int64) {
	runtime.GC() // this publishes the profile
	var records []runtime.MemProfileRecord
	n, fits := runtime.MemProfile(records, true)
	for !fits {
		records = make([]runtime.MemProfileRecord, n+100)
		n, fits = runtime.MemProfile(records, true)
	}
	for _, record := range records[:n] {
		if !slices.ContainsFunc(record.Stack(), isInSimulation) {
			total += record.AllocObjects
		}
	}
	return total
}

func isInSimulation(pc uintptr) bool {
	name := runtime.FuncForPC(pc).Name()
	return strings.Contains(name, "/internal/test/services.(*link)") || strings.Contains(name, "/internal/test/services.(*simulation)")
}

// counter is a tracer of pgx. It includes the statements that only change a setting, and BEGIN and COMMIT.
type counter struct{ statements, roundTrips atomic.Int64 }

func (c *counter) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	c.statements.Add(1)
	c.roundTrips.Add(1)
	return ctx
}

func (c *counter) TraceBatchStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	c.statements.Add(int64(data.Batch.Len()))
	c.roundTrips.Add(1)
	return ctx
}

func (*counter) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)     {}
func (*counter) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*counter) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}
