package bridge_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// replica is a process of an application that shares its pool with the store.
type replica struct {
	*postgres.Store
	pool *pgxpool.Pool
	stop func()
}

func startReplica(t *testing.T, url string, receiver waybill.Receiver) *replica {
	t.Helper()
	receiver.Key, receiver.Event = "report", "*"
	reg := waybill.NewRegistry("shop")
	reg.Add(receiver)
	r, log := &replica{pool: services.Pool(t, url)}, slog.New(slog.DiscardHandler)
	var err error
	if r.Store, err = postgres.Open(t.Context(), r.pool, reg, postgres.Options{Logger: log}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := bridge.Run(ctx, r.Store, local.New(), bridge.Options{Drain: time.Second, Logger: log}); err != nil {
			t.Error(err)
		}
	})
	r.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(r.stop)
	return r
}

func TestRunsEndWhileThePoolIsFull(t *testing.T) {
	t.Parallel()
	const runs = 3
	extended, fixed := waybill.Options{Lease: 4 * time.Second, Timeout: time.Hour}, waybill.Options{Lease: 4 * time.Second, Timeout: 4 * time.Second}
	for name, test := range map[string]struct {
		options waybill.Options
		takes   time.Duration
		err     error
		stop    bool // the replica during the runs
		want    waybill.Status
		starts  int64 // of each delivery
	}{
		"success":         {options: extended, takes: 10 * time.Second, want: waybill.Succeeded, starts: 1},
		"end of a lease":  {options: fixed, takes: 3500 * time.Millisecond, want: waybill.Succeeded, starts: 1},
		"shortest lease":  {options: waybill.Options{Lease: time.Second, Timeout: time.Hour}, takes: 5 * time.Second, want: waybill.Succeeded, starts: 1},
		"failed for good": {options: extended, takes: 5 * time.Second, err: waybill.Permanent(errors.New("no")), want: waybill.Failed, starts: 1},
		"deferred":        {options: extended, takes: 5 * time.Second, err: waybill.Defer(time.Hour), want: waybill.Pending, starts: 1},
		"released":        {options: waybill.Options{Timeout: time.Hour}, takes: time.Hour, stop: true, want: waybill.Succeeded, starts: 2},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			url := services.Migrated(t)
			var starts atomic.Int64
			started := make(chan struct{})
			receiver := waybill.Receiver{Options: test.options, Run: func(ctx context.Context, _ *waybill.Delivery) error {
				switch n := starts.Add(1); {
				case n == runs:
					close(started)
				case n > runs:
					return nil
				}
				select {
				case <-time.After(test.takes):
					return test.err
				case <-ctx.Done():
					return ctx.Err()
				}
			}}
			busy := startReplica(t, url, receiver)
			event := waybill.Event{Name: "report.wanted", Payload: []byte(`{}`)}
			if _, err := busy.FireAll(t.Context(), event, event, event); err != nil {
				t.Fatal(err)
			}
			<-started
			services.FillPool(t, busy.pool)
			other := startReplica(t, url, receiver)
			if test.stop {
				busy.stop()
			}
			time.Sleep(40 * time.Second) // longer than a process counts as running without a heartbeat

			found, err := other.Deliveries(t.Context(), store.Filter{Status: test.want})
			if err != nil || len(found) != runs || starts.Load() != runs*test.starts {
				t.Errorf("%d deliveries are %s after %d starts (%v), want %d after %d",
					len(found), test.want, starts.Load(), err, runs, runs*test.starts)
			}
			for _, d := range found {
				if d.LostRuns > 0 {
					t.Errorf("delivery %d has lost a run", d.ID)
				}
			}
			report, err := ops.Status(t.Context(), other.Store, nil)
			if err != nil {
				t.Fatal(err)
			}
			if done := report.Receivers[0].DonePerMinute; (done > 0) != (test.want == waybill.Succeeded) {
				t.Errorf("%v deliveries succeed each minute", done)
			}
			if paused := len(report.Pauses) > 0; paused != (test.want == waybill.Pending) {
				t.Errorf("the pauses are %+v", report.Pauses)
			}
			processes, err := other.Processes(t.Context())
			if want := map[bool]int{false: 4, true: 2}[test.stop]; err != nil || len(processes) != want {
				t.Errorf("%d relays and workers (%v), want %d", len(processes), err, want)
			}
			for _, p := range processes {
				if age := report.At.Sub(p.SeenAt); age > 11*time.Second {
					t.Errorf("the last heartbeat of a %s is %s old", p.Kind, age)
				}
			}
		})
	}
}
