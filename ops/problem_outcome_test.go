package ops_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// plainTest is flowTest for a receiver without order and limits.
func plainTest(t *testing.T, run func(*waybill.Delivery) error, test func(b *testBundle)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{
			Key: "crm", Event: "order.paid", Options: waybill.Options{Lane: "crm-lane"},
			Run: func(_ context.Context, d *waybill.Delivery) error { return run(d) },
		})
		test(&testBundle{T: t, Store: sqlitetest.Memory(t, reg)})
	})
}

func lacks(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if strings.Contains(got, part) {
			t.Errorf("%q is in:\n%s", part, got)
		}
	}
}

// take starts the runs of all due deliveries in a worker that is only a row.
func take(t *testing.T, st store.Store, worker string) {
	t.Helper()
	request := store.ClaimRequest{Relay: "relay", Receivers: []string{"crm"}, Limit: 100, Lease: time.Hour}
	claimed, err := st.Claim(t.Context(), request)
	var messages []waybill.Message
	for _, row := range claimed {
		messages = append(messages, row.Message)
	}
	_, takeErr := st.Take(t.Context(), waybill.TakeRequest{Worker: worker, Messages: messages})
	beatErr := st.Heartbeat(t.Context(), store.Process{
		ID: worker, Kind: "worker", Lanes: []string{"crm-lane"}, Receivers: []string{"crm"}, Slots: 10, Running: len(messages),
	})
	if err := errors.Join(err, takeErr, beatErr); err != nil {
		t.Fatal(err)
	}
}

func TestTheRunsOfAKilledWorkerAreNamed(t *testing.T) {
	plainTest(t, takes(0), func(b *testBundle) {
		b.fireKey("acme", 3)
		take(b.T, b.Store, "killed:7:aa")
		b.serve(4)
		time.Sleep(40 * time.Second)
		contains(b.T, b.problems(), "lost_runs crm crm-lane 3", "killed:7 was killed", "1, 2 and 3 will run again by 00:05:00",
			"only lost its connection may still be running them", "$ bridge --namespace waybill retry --lost --receiver crm")
		equal(b, "done in", b.crm().DoneIn, 260.0)
	})
}

func TestSeveralKilledWorkersAreNamed(t *testing.T) {
	plainTest(t, takes(0), func(b *testBundle) {
		for _, worker := range []string{"a:7:aa", "b:7:bb"} {
			b.fireKey("acme", 1)
			take(b.T, b.Store, worker)
		}
		b.serve(4)
		time.Sleep(40 * time.Second)
		contains(b.T, b.problems(), "a:7 and b:7 were killed")
	})
}

func TestTwoBadDeliveriesAreNoOutage(t *testing.T) {
	refuses := func(d *waybill.Delivery) error {
		if d.ID > 3 {
			return errors.New("422 Unprocessable Entity")
		}
		return nil
	}
	plainTest(t, refuses, func(b *testBundle) {
		b.serve(4)
		b.fireKey("acme", 3)
		time.Sleep(2 * time.Minute)
		b.fireKey("acme", 2)
		time.Sleep(12 * time.Minute)
		contains(b.T, b.problems(), "2 deliveries to crm have been failing")
		lacks(b.T, b.problems()+b.crm().State, "down", "pause")

		b.fireKey("acme", 5)
		time.Sleep(time.Minute)
		contains(b.T, b.problems(), "crm has been down")
	})
}

func TestTheTextOfAnErrorDoesNotMakeADeferral(t *testing.T) {
	plainTest(t, failsOne(1, errors.New("payment deferred for review")), func(b *testBundle) {
		b.serve(4)
		b.fireKey("acme", 1)
		for range 3 {
			time.Sleep(4 * time.Minute)
			b.fireKey("acme", 20)
		}
		time.Sleep(time.Minute)
		contains(b.T, b.problems(), "failing crm")
		lacks(b.T, b.problems(), "throttled")
	})
}

func TestShowUsesTheQueueLeaseOfTheRelay(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		b.fire(1)
		relay, worker := processes()[0], processes()[2]
		relay.Queue.Lease, worker.Running = 30, 0
		b.beat([]store.Process{relay, worker})
		request := store.ClaimRequest{Relay: relay.ID, Receivers: []string{"crm"}, Limit: 1, Lease: 30 * time.Second}
		claimed, err := b.Claim(b.Context(), request)
		if err != nil {
			b.Fatal(err)
		}
		time.Sleep(time.Second)
		shown := b.program(waybill.NewRegistry("shop")).show(claimed[0].DeliveryID)
		contains(b.T, shown, "waiting for a free worker", "queued again at 00:00:30 UTC")
	})
}

func TestRetryEndsADeferralThatHasOutlastedItsDelivery(t *testing.T) {
	for _, nextWaits := range []bool{true, false} {
		t.Run(fmt.Sprint("the next delivery waits: ", nextWaits), func(t *testing.T) {
			var arrived atomic.Int64
			run := func(d *waybill.Delivery) error {
				if d.ID == 1 {
					return waybill.Defer(15 * time.Minute)
				}
				arrived.Add(1)
				return nil
			}
			flowTest(t, waybill.Flow{PerKey: waybill.Limit{Concurrency: 1}}, run, func(b *testBundle) {
				b.serve(4)
				b.fireKey("acme", 1)
				time.Sleep(10 * time.Second)
				if n, _, err := ops.Cancel(b.Context(), b.Store, store.Filter{IDs: []int64{1}}, ops.Action{}); n != 1 {
					b.Fatal(n, err)
				}
				want := 0
				if nextWaits {
					b.fireKey("acme", 1)
					want = 1
				}
				key := store.Filter{Receiver: "crm", Target: "acme"}
				for _, dryRun := range []bool{true, false} {
					time.Sleep(10 * time.Second)
					equal(b, "arrived before", arrived.Load(), int64(0))
					if n, _, err := ops.Retry(b.Context(), b.Store, key, ops.Action{Waiting: true, DryRun: dryRun}); n != want || err != nil {
						b.Errorf("retried %d, want %d: %v", n, want, err)
					}
				}
				b.fireKey("acme", 1)
				time.Sleep(10 * time.Second)
				equal(b, "arrived", arrived.Load(), int64(want+1))
			})
		})
	}
}
