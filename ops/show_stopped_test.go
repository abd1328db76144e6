package ops_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// longJob starts a job that takes 20 minutes, unless first ends its first run.
func longJob(t *testing.T, first error) (b *testBundle, stop func()) {
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{
		Key: "crm", Event: "order.paid", Options: waybill.Options{Lease: time.Hour},
		Run: func(ctx context.Context, _ *waybill.Delivery) (err error) {
			if err, first = first, nil; err == nil {
				clock.Sleep(ctx, 20*time.Minute)
				err = ctx.Err()
			}
			return err
		},
	})
	b = &testBundle{T: t, Store: sqlitetest.Memory(t, reg)}
	b.fireKey("acme", 1)
	return b, b.serve(2)
}

func TestAJobThatDeploysRestartLeavesATrace(t *testing.T) {
	t.Parallel()
	for name, first := range map[string]error{"first attempt": nil, "second attempt": errors.New("connection refused")} {
		bubble.Run(t, name, func(t *testing.T) {
			b, stop := longJob(t, first)
			for deploy := range 2 {
				time.Sleep(20 * time.Second)
				equal(b, "warnings about young work", len(b.status().Warnings), 0)
				b.SetClockOffset(time.Duration(deploy) * 11 * time.Minute)
				stop()
				contains(t, b.show(1), "stop interrupted its previous run", "--drain")
				if deploy == 1 && first == nil { // it waits for a moment, and hasn't failed
					b.announceNextDeploy()
					lacks(t, b.problems(), "failing")
				}
				stop = b.serve(2)
			}
			time.Sleep(40 * time.Second)
			contains(t, b.show(1), "running on", name, "stop interrupted its previous run", "--drain")
			contains(t, strings.Join(b.status().Warnings, "\n"), "delivery 1 to crm has been due since 00:00", "--drain")
			equal(b, "problems", b.problems(), "")
		})
	}
}

func TestALongJobWithoutAStopGetsNoWarning(t *testing.T) {
	t.Parallel()
	for name, first := range map[string]error{
		"first run": nil, "after an error": errors.New("connection refused"), "after a snooze": waybill.Snooze(time.Second),
	} {
		bubble.Run(t, name, func(t *testing.T) {
			b, _ := longJob(t, first)
			time.Sleep(20 * time.Second)
			b.SetClockOffset(11 * time.Minute)
			time.Sleep(20 * time.Second)
			contains(t, b.show(1), "running on")
			lacks(t, b.show(1), "--drain")
			if report := b.status(); !report.OK || len(report.Warnings) > 0 {
				t.Errorf("the status has %+v and %q", report.Problems, report.Warnings)
			}
		})
	}
}

func TestAStopDoesNotMakeARetriedJobFailAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, stop := longJob(t, waybill.Permanent(errors.New("no such account")))
		time.Sleep(5 * time.Second)
		if _, _, err := ops.Retry(t.Context(), b.Store, store.Filter{Receiver: "crm"}, byAnn); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		b.SetClockOffset(11 * time.Minute)
		stop()
		b.announceNextDeploy()
		contains(t, b.show(1), "stop interrupted its previous run")
		lacks(t, b.problems(), "failing")
	})
}

// announceNextDeploy reports a relay and a worker that haven't started anything yet.
func (b *testBundle) announceNextDeploy() {
	for _, kind := range []string{"relay", "worker"} {
		next := store.Process{ID: "next:1:" + kind, Kind: kind, Lanes: []string{"default"}, Receivers: []string{"crm"}, Slots: 2}
		if err := b.Heartbeat(b.Context(), next); err != nil {
			b.Fatal(err)
		}
	}
}

// staleRuns still lists runs that have ended, as if they had done so between two of the caller's reads.
type staleRuns struct {
	store.Store
	runs []store.Delivery
}

func (s staleRuns) Deliveries(ctx context.Context, filter store.Filter) ([]store.Delivery, error) {
	if filter.Status == waybill.Running || filter.IDs != nil {
		return s.runs, nil
	}
	return s.Store.Deliveries(ctx, filter)
}

func TestARunThatEndsDuringAReadWasNotStopped(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, _ := longJob(t, errors.New("connection refused"))
		time.Sleep(time.Minute)
		runs, err := b.Deliveries(t.Context(), store.Filter{Status: waybill.Running})
		if err != nil || len(runs) != 1 {
			t.Fatal(runs, err)
		}
		time.Sleep(20 * time.Minute)
		b.fireKey("acme", 1) // the status only lists runs if it has counted some
		time.Sleep(5 * time.Second)

		report, err := ops.Status(t.Context(), staleRuns{b.Store, runs}, nil)
		d, showErr := ops.Delivery(t.Context(), staleRuns{b.Store, runs}, 1, false)
		if err := errors.Join(err, showErr); err != nil {
			t.Fatal(err)
		}
		lacks(t, strings.Join(report.Warnings, "\n"), "--drain")
		lacks(t, d.Text, "--drain")
	})
}
