//go:build system || soak

package recipes_test

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/worker"
)

// This file runs the long job in real processes. So that we don't wait for leases, each new worker's store has a clock
// that is ahead of the last one's. It only uses PostgreSQL, because a frozen transaction stops all of SQLite's writers.

const (
	workerStore  = "WAYBILL_TEST_JOB_STORE"
	workerOffset = "WAYBILL_TEST_JOB_OFFSET"
	workerHaltAt = "WAYBILL_TEST_JOB_HALT_AT"
	never        = -1
)

func TestMain(m *testing.M) {
	if os.Getenv(workerStore) != "" {
		must(0, runJobWorker())
	}
	os.Exit(m.Run())
}

// runJobWorker halts between the write and the checkpoint of one page, until it gets SIGUSR1.
func runJobWorker() error {
	proceed := make(chan os.Signal, 1)
	signal.Notify(proceed, syscall.SIGUSR1)
	reg := waybill.NewRegistry("shop")
	declareImport(reg, func(ctx context.Context, tx *sql.Tx, _ string, page int) (int, error) {
		lines, err := writePage(ctx, tx, page)
		fmt.Println("page", page)
		if strconv.Itoa(page) == os.Getenv(workerHaltAt) {
			fmt.Println("halted")
			<-proceed
		}
		return lines, err
	})
	st := must(postgres.NewFromURL(os.Getenv(workerStore), reg, postgres.Options{Timeout: time.Minute}))
	st.SetClockOffset(must(time.ParseDuration(os.Getenv(workerOffset))))
	options := bridge.Options{Poll: 50 * time.Millisecond, Middleware: []worker.Middleware{outrunTheCancel}}
	return bridge.Run(context.Background(), st, local.New(), options)
}

// outrunTheCancel is the unlucky case, in which a run that wakes up commits before its worker notices the lost lease.
func outrunTheCancel(next func(context.Context, *waybill.Delivery) error) func(context.Context, *waybill.Delivery) error {
	return func(ctx context.Context, d *waybill.Delivery) error {
		defer fmt.Println("returned")
		return next(context.WithoutCancel(ctx), d)
	}
}

type processBundle struct {
	*testBundle
	database *stores.Database
	offset   time.Duration
}

// setupProcesses fires a job of 50 pages.
func setupProcesses(t *testing.T) *processBundle {
	bubble.WallClock(t)
	db := stores.Postgres(t, shared)
	reg := waybill.NewRegistry("shop")
	declareImport(reg, nil) // only the workers run it
	createJobTables(db)
	b := &processBundle{testBundle: &testBundle{T: t, store: db.Open(reg), db: db.SQL()}, database: db}
	b.startJob(db, 50)
	return b
}

// startWorker starts a worker for which all earlier leases have expired, and waits until it has halted.
func (b *processBundle) startWorker(haltAt int) *process.Process {
	b.offset += 20 * time.Minute
	b.database.SetClockOffset(b.offset)
	program := exec.Command(must(os.Executable()))
	program.Env = append(os.Environ(),
		workerStore+"="+b.database.URL(), workerOffset+"="+b.offset.String(), workerHaltAt+"="+strconv.Itoa(haltAt))
	started := must(process.Start(program))
	b.Cleanup(started.Kill)
	if haltAt != never {
		poll.Until(b, "the worker halts", func() bool { return strings.Contains(started.Output(), "halted") })
	}
	return started
}

func (b *processBundle) awaitWholeJob() {
	b.Helper()
	poll.Until(b, "the end of the job", func() bool { return strings.HasPrefix(b.jobState(), "succeeded, 50 of") })
	b.wantJob("succeeded, 50 of 50 pages, 350 lines, written: 50, twice: 0")
}

// release lets a halted worker continue, and waits until its run has returned.
func (b *processBundle) release(halted *process.Process) {
	halted.Signal(syscall.SIGUSR1)
	poll.Until(b, "the run returns", func() bool { return strings.Contains(halted.Output(), "halted\nreturned") })
}

func TestLongJobResumesAfterEachKill(t *testing.T) {
	t.Parallel()
	b := setupProcesses(t)
	checkpoint := 0
	for _, page := range []int{5, 10, 20, 30, 40, 45} {
		killed := b.startWorker(page)
		killed.Kill()
		if first, _, _ := strings.Cut(killed.Output(), "\n"); first != fmt.Sprint("page ", checkpoint) {
			t.Fatalf("the worker began with %s, want page %d", first, checkpoint)
		}
		checkpoint = page
	}
	b.startWorker(never)
	b.awaitWholeJob()
}

func TestLongJobWritesNoPageTwiceWhenAFrozenRunWakesUp(t *testing.T) {
	t.Parallel()
	b := setupProcesses(t)
	frozen := b.startWorker(10)
	thaw := frozen.Freeze()
	successor := b.startWorker(20)
	thaw()
	b.release(frozen)
	frozen.Kill() // its clock is behind
	b.release(successor)
	b.awaitWholeJob()
}

// Both runs are on the same page, and the one that has lost its lease gets to the checkpoint first.
func TestLongJobWritesNoPageTwiceWhenAFrozenRunFinishesFirst(t *testing.T) {
	t.Parallel()
	b := setupProcesses(t)
	frozen := b.startWorker(10)
	thaw := frozen.Freeze()
	successor := b.startWorker(10)
	thaw()
	b.release(frozen)
	frozen.Kill()
	b.release(successor)
	b.awaitWholeJob()
}
