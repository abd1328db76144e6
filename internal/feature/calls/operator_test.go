package calls_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

func (b *testBundle) cancel(events []int64, running bool, wantCancelled, wantBusy int) {
	b.t.Helper()
	cancelled, busy, err := ops.Cancel(b.t.Context(), b.store, store.Filter{Events: events}, ops.Action{Running: running})
	if err != nil || cancelled != wantCancelled || busy != wantBusy {
		b.t.Errorf("%d cancelled and %d busy, want %d and %d: %v", cancelled, busy, wantCancelled, wantBusy, err)
	}
}

func hangsAtFirst(ctx context.Context, _ string, call int) error {
	if call == 1 {
		<-ctx.Done()
	}
	return ctx.Err()
}

func TestCancelDuringACall(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db, waybill.Options{MaxEvents: 3, MaxAttempts: 1, Flow: ordered()}, hangsAtFirst)
		events := b.fire("abcde")
		b.start(bridge.Options{})
		time.Sleep(time.Second)
		cancelled, busy, err := ops.Cancel(t.Context(), b.store, store.Filter{Events: events[:4]}, ops.Action{DryRun: true})
		if cancelled != 1 || busy != 3 {
			t.Errorf("in a dry run, %d are cancelled and %d busy: %v", cancelled, busy, err)
		}
		for i, d := range b.deliveries() {
			if text := must(ops.Delivery(t.Context(), b.store, d.ID, false)).Text; strings.Contains(text, "yet: running") != (i < 3) {
				t.Errorf("delivery %d: %s", d.ID, text)
			}
		}
		b.cancel(events[:4], false, 1, 3)
		in, tx := db.Begin(b.store)
		if cancelled, busy, err := in.Cancel(t.Context(), store.Filter{Events: events[:4]}); cancelled != 0 || busy != 3 {
			t.Errorf("in a transaction, %d are cancelled and %d busy: %v", cancelled, busy, err)
		}
		must(0, tx.Commit())
		b.cancel(events[1:2], true, 1, 1)
		time.Sleep(2 * time.Second)
		b.expect("abc ace", "s1 c1 s1 c0 s1")
	})
}

func TestStopCostsNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.SQLite(t), waybill.Options{MaxAttempts: 1}, hangsAtFirst)
		b.fire("abcd")
		stop := b.start(bridge.Options{Drain: time.Second})
		time.Sleep(time.Second)
		stop()
		b.start(bridge.Options{})
		time.Sleep(time.Second)
		b.expect("abcd abcd", allSucceed)
	})
}

func TestAnAbandonedFailureIsNoSuccess(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.SQLite(t), waybill.Options{}, atFirst(errBad))
		b.fire("ab")
		hangs := func(next func(context.Context, *waybill.Delivery) error) func(context.Context, *waybill.Delivery) error {
			return func(ctx context.Context, d *waybill.Delivery) error {
				defer time.Sleep(time.Minute)
				return next(ctx, d)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		options := bridge.Options{Drain: time.Second, Middleware: []worker.Middleware{hangs}, Logger: slog.New(slog.DiscardHandler)}
		_ = bridge.Run(ctx, b.store, local.New(), options) // it reports the run that it has left behind
		time.Sleep(2 * time.Minute)
		b.expect("ab", "p0 p0")
	})
}

func TestPauseRetryLimitAndBatch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, b := t.Context(), setup(t, stores.SQLite(t), waybill.Options{}, nil)
		must(ops.Pause(ctx, b.store, store.PauseRequest{Receiver: "index", Reason: "test"}))
		members := b.fire("abcd")
		must(0, b.store.Transaction(ctx, "", func(ctx context.Context, tx any, _ store.Store) error {
			_, err := batch.Start(ctx, b.store, port.TxOf(tx), waybill.Event{Name: "failed", Payload: []byte(`{}`)}, members)
			return err
		}))
		b.start(bridge.Options{})
		time.Sleep(time.Second)
		b.expect("", "p0 p0 p0 p0")
		must(ops.Resume(ctx, b.store, "", "index", ops.Action{}))
		time.Sleep(5 * time.Second)
		must(retriedOnly(ops.Retry(ctx, b.store, store.Filter{Events: members[1:], Status: waybill.Succeeded}, ops.Action{})))
		time.Sleep(2 * time.Second)
		b.expect("abcd ! bcd", allSucceed)

		request := ops.LimitRequest{Receiver: "index", PerKey: true, LimitValues: ops.LimitValues{Concurrency: new(2)}}
		if _, err := ops.SetLimit(ctx, b.store, request, ops.Action{}); err == nil || !strings.Contains(err.Error(), "OnMany") {
			t.Errorf("a concurrency per key: %v", err)
		}
	})
}

func TestReplaysAndSubscriptionsGather(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db, reg := stores.SQLite(t, stores.Options{Shared: true}), waybill.NewRegistry("shop")
		waybill.Declare[change](reg, "change")
		producer := db.Open(reg)
		old := must(producer.FireAll(t.Context(), changes("ab")...))
		b := setup(t, db, waybill.Options{Subscribe: true, Delay: 5 * time.Second}, nil)
		must(b.store.Replay(t.Context(), "index", store.EventFilter{IDs: old}))
		b.start(bridge.Options{})
		time.Sleep(7 * time.Second)
		for _, event := range changes("cd") {
			must(producer.FireAll(t.Context(), event))
			time.Sleep(2 * time.Second)
		}
		time.Sleep(4 * time.Second)
		b.expect("ab cd", allSucceed)
	})
}

// retriedOnly drops the number of handled failures from the results of ops.Retry.
func retriedOnly(n, _ int, err error) (int, error) { return n, err }
