package webhooks

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// countGiveUps sets Options.GiveUp. Each call must be for endpoint "a", with that text in its cause.
func (b *testBundle) countGiveUps(wantCause string, then func(ctx context.Context, call int64) error) *atomic.Int64 {
	var calls atomic.Int64
	b.options.GiveUp = func(ctx context.Context, id string, cause error) error {
		if id != "a" || !strings.Contains(cause.Error(), wantCause) || ctx.Err() != nil {
			b.Errorf("GiveUp got %s, %v and %v, want endpoint a and %q", id, cause, ctx.Err(), wantCause)
		}
		call := calls.Add(1)
		if then == nil {
			return nil
		}
		return then(ctx, call)
	}
	return &calls
}

func TestApplicationLearnsOfEachDeliveryThatIsGivenUp(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status    int
		lookupErr error
		options   waybill.Options
		cause     string
		notBefore time.Duration
	}{
		"gone":         {status: http.StatusGone, cause: "410 Gone"},
		"too old":      {status: refuses, options: waybill.Options{GiveUpAfter: 2 * time.Minute}, cause: "refused", notBefore: 2 * time.Minute},
		"hangs":        {status: hangs, options: waybill.Options{GiveUpAfter: 2 * time.Minute}, cause: "within 15s", notBefore: 2 * time.Minute},
		"last attempt": {status: 400, options: waybill.Options{MaxAttempts: 3}, cause: "400", notBefore: 3 * time.Minute},
		"lookup fails": {lookupErr: errors.New("no table"), options: waybill.Options{MaxAttempts: 3}, cause: "no table", notBefore: 3 * time.Minute},
		"permanent":    {lookupErr: waybill.Permanent(errors.New("bad row")), cause: "bad row"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(b *testBundle) {
				b.answer = func(string, int) int { return c.status }
				b.lookupErr = func(string) error { return c.lookupErr }
				b.options.Options = c.options
				calls := b.countGiveUps(c.cause, nil)
				b.start()
				b.fire(0, 10, "a")
				if c.notBefore > 0 {
					time.Sleep(c.notBefore - time.Second)
					b.wantDeliveries(waybill.Failed, 0)
				}
				time.Sleep(4 * time.Minute)
				b.wantDeliveries(waybill.Failed, 10)
				if calls.Load() != 10 {
					b.Errorf("GiveUp was called %d times, want 10", calls.Load())
				}
			})
		})
	}
}

func TestDeliveryStaysOwedUntilGiveUpSucceeds(t *testing.T) {
	t.Parallel()
	simulate(t, func(b *testBundle) {
		b.answer = func(string, int) int { return http.StatusBadRequest }
		b.options.MaxAttempts = 1
		calls := b.countGiveUps("400", func(ctx context.Context, call int64) error {
			switch call {
			case 1:
				<-ctx.Done() // the worker stops
				return ctx.Err()
			case 2:
				return waybill.Permanent(errors.New("the mail server is down"))
			}
			return nil
		})
		stop := b.start()
		b.fire(0, 1, "a")
		time.Sleep(time.Second)
		stop()
		b.wantDeliveries(waybill.Pending, 1)
		b.start()
		time.Sleep(time.Minute)
		if text := b.wantDeliveries(waybill.Pending, 1)[0].LastError; !strings.Contains(text, "GiveUp failed: the mail") {
			b.Errorf("the last error is %q", text)
		}
		time.Sleep(10 * time.Minute)
		b.wantDeliveries(waybill.Failed, 1)
		if calls.Load() != 3 {
			b.Errorf("GiveUp was called %d times, want 3", calls.Load())
		}
	})
}

func TestLastAttemptThatRunsOutOfTimeStaysOwed(t *testing.T) {
	t.Parallel()
	simulate(t, func(b *testBundle) {
		b.answer = func(string, int) int { return hangs }
		b.options.MaxAttempts = 1
		var lookups atomic.Int64
		b.lookupErr = func(string) error {
			if lookups.Add(1) == 1 {
				time.Sleep(functionsTime + time.Second)
			}
			return nil
		}
		calls := b.countGiveUps("within 15s", nil)
		b.start()
		b.fire(0, 1, "a")
		time.Sleep(10 * time.Minute)
		b.wantDeliveries(waybill.Failed, 1)
		if calls.Load() != 1 {
			b.Errorf("GiveUp was called %d times, want 1", calls.Load())
		}
	})
}

func TestRetrySendsAllThatADisabledEndpointHasMissed(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusGone, http.StatusServiceUnavailable} {
		simulate(t, func(b *testBundle) {
			var repaired atomic.Bool
			b.answer = func(_ string, n int) int {
				if n == 0 || repaired.Load() {
					return http.StatusOK
				}
				return status
			}
			b.options.GiveUpAfter = time.Minute
			calls := b.countGiveUps(fmt.Sprint(status), nil)
			b.lookupErr = func(id string) error {
				if calls.Load() > 0 && !repaired.Load() { // GiveUp has disabled it
					return fmt.Errorf("endpoint %s: %w", id, ErrDeleted)
				}
				return nil
			}
			b.start()
			b.fire(0, 1, "a")
			time.Sleep(time.Second)
			b.fire(1, 21, "a")
			time.Sleep(5 * time.Minute)
			b.wantDeliveries(waybill.Succeeded, 1)
			givenUp := int(calls.Load())
			if givenUp > defaultConcurrency {
				b.Errorf("GiveUp was called %d times", givenUp)
			}
			b.wantDeliveries(waybill.Failed, 20)
			report, err := ops.Status(b.Context(), b.store, nil)
			if err != nil || len(report.Problems) != 1 || report.Problems[0].Deliveries != int64(givenUp) {
				b.Errorf("got the problems %+v and %v, want one about the %d that were given up", report.Problems, err, givenUp)
			}

			repaired.Store(true)
			if _, _, err := ops.Retry(b.Context(), b.store, store.Filter{Receiver: "webhooks", Target: "a"}, operator); err != nil {
				b.Fatal(err)
			}
			time.Sleep(2 * time.Minute)
			b.wantDeliveries(waybill.Succeeded, 21)
			if n := len(b.accepted("a")); n != 21 {
				b.Errorf("the endpoint has accepted %d requests, want each of the 21 once", n)
			}
		})
	}
}

func wrapErrors(next func(context.Context, *waybill.Delivery) error) func(context.Context, *waybill.Delivery) error {
	return func(ctx context.Context, d *waybill.Delivery) error {
		if err := next(ctx, d); err != nil {
			return fmt.Errorf("%s: %w", d.Receiver, err)
		}
		return nil
	}
}

func TestADisabledEndpointIsNoProblem(t *testing.T) {
	t.Parallel()
	simulate(t, func(b *testBundle) {
		var enabled atomic.Bool
		b.answer = func(string, int) int { return http.StatusOK }
		b.lookupErr = func(string) error {
			if !enabled.Load() {
				return ErrDeleted
			}
			return nil
		}
		b.middleware = []worker.Middleware{wrapErrors}
		endpoint := store.Filter{Receiver: "webhooks", Target: "a"}
		b.fire(0, 2, "a")
		if n, _, err := ops.Cancel(b.Context(), b.store, endpoint, operator); n != 2 || err != nil {
			b.Fatalf("cancelled %d: %v", n, err)
		}
		b.start()
		b.fire(2, 7, "a")
		time.Sleep(10 * time.Minute)
		b.wantDeliveries(waybill.Failed, 5)
		if report, err := ops.Status(b.Context(), b.store, nil); err != nil || len(report.Problems) > 0 {
			b.Errorf("got the problems %+v and %v, want none", report.Problems, err)
		}

		enabled.Store(true)
		if n, _, err := ops.Retry(b.Context(), b.store, endpoint, operator); n != 5 || err != nil {
			b.Errorf("retried %d, want the 5 that the operator hasn't cancelled: %v", n, err)
		}
		time.Sleep(2 * time.Minute)
		b.wantDeliveries(waybill.Succeeded, 5)
	})
}

func TestTheStatusDescribesOnlyTheEndpointThatIsNotDisabled(t *testing.T) {
	t.Parallel()
	simulate(t, func(b *testBundle) {
		b.answer = func(string, int) int { return http.StatusGone }
		b.lookupErr = func(id string) error { return map[string]error{"disabled": ErrDeleted}[id] }
		b.start()
		var first time.Time
		b.fire(0, 3, "disabled")
		for _, last := range []string{"gone", "disabled"} {
			time.Sleep(10 * time.Minute)
			b.fire(3, 4, last)
			time.Sleep(2 * time.Minute)
			report, err := ops.Status(b.Context(), b.store, nil)
			if err != nil || len(report.Problems) != 1 || report.Problems[0].Deliveries != 1 {
				b.Fatalf("after %s: got the problems %+v and %v, want one about one delivery", last, report.Problems, err)
			}
			if since := report.Problems[0].Since; first.IsZero() {
				first = since
			} else if !since.Equal(first) {
				b.Errorf("the failure has moved from %s to %s", first, since)
			}
		}
	})
}

func TestADisabledEndpointFiresOnFailureAndIsRetriedWithHandled(t *testing.T) {
	t.Parallel()
	simulate(t, func(b *testBundle) {
		var enabled atomic.Bool
		b.answer = func(id string, _ int) int { return map[string]int{"a": http.StatusOK, "gone": http.StatusGone}[id] }
		b.lookupErr = func(id string) error {
			if id == "a" && !enabled.Load() {
				return ErrDeleted
			}
			return nil
		}
		b.options.OnFailure = "webhook.failed"
		b.others = []waybill.Receiver{{Key: "notify", Event: "webhook.failed", Run: func(_ context.Context, d *waybill.Delivery) error {
			if strings.Contains(string(d.Event.Payload), `"gone"`) {
				return waybill.Permanent(errors.New("refused"))
			}
			return nil
		}}}
		b.start()
		b.fire(0, 3, "a")
		b.fire(3, 4, "gone")
		time.Sleep(10 * time.Minute)
		report, err := ops.Status(b.Context(), b.store, nil)
		isAboutGone := func(p ops.Problem) bool { return strings.HasPrefix(p.Text, "1 delivery to webhooks failed for good") }
		if err != nil || !slices.ContainsFunc(report.Problems, isAboutGone) {
			b.Errorf("got the problems %+v and %v, want one about the failure that nobody has handled", report.Problems, err)
		}

		enabled.Store(true)
		endpoint, withHandled := store.Filter{Receiver: "webhooks", Target: "a"}, operator
		withHandled.Handled = true
		if n, handled, err := ops.Retry(b.Context(), b.store, endpoint, operator); n != 0 || handled != 3 || err != nil {
			b.Errorf("retried %d and left out %d, want 0 and 3: %v", n, handled, err)
		}
		if n, _, err := ops.Retry(b.Context(), b.store, endpoint, withHandled); n != 3 || err != nil {
			b.Errorf("retried %d with Handled, want 3: %v", n, err)
		}
		time.Sleep(2 * time.Minute)
		b.wantDeliveries(waybill.Succeeded, 6) // with those of the three failure events
	})
}

func TestAStreamOfEventsForADisabledEndpointIsNoProblem(t *testing.T) {
	t.Parallel()
	simulate(t, func(b *testBundle) {
		b.lookupErr = func(string) error { return ErrDeleted }
		b.start()
		for minute := range 6 {
			b.fire(6*minute, 6*minute+6, "a")
			time.Sleep(time.Minute)
			if report, err := ops.Status(b.Context(), b.store, nil); err != nil || len(report.Problems) > 0 {
				b.Fatalf("got the problems %+v and %v in minute %d, want none", report.Problems, err, minute)
			}
		}
	})
}

func TestADisabledEndpointKeepsItsOrder(t *testing.T) {
	t.Parallel()
	simulate(t, func(b *testBundle) {
		b.options.Flow = &waybill.Flow{Ordered: true}
		b.lookupErr = func(string) error { return ErrDeleted }
		b.start()
		b.fire(0, 5, "a")
		time.Sleep(time.Minute)
		if failed := b.wantDeliveries(waybill.Failed, 1); strings.Contains(failed[0].LastError, stored.NotSent) {
			b.Error("the prune would delete the first delivery, and the second would take its place")
		}
		b.wantDeliveries(waybill.Pending, 4)
	})
}

var operator = ops.Action{By: "ann", Reason: "test"}

func TestOptionsKeepTheirOtherDefaults(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		flow *waybill.Flow
		want waybill.Limit
	}{
		{nil, waybill.Limit{Concurrency: 2, Rate: 10, Per: time.Second}},
		{&waybill.Flow{Ordered: true}, waybill.Limit{Rate: 10, Per: time.Second}},
		{&waybill.Flow{PerKey: waybill.Limit{Concurrency: 8}}, waybill.Limit{Concurrency: 8, Rate: 10, Per: time.Second}},
		{&waybill.Flow{PerKey: waybill.Limit{Rate: 5, Per: time.Minute}}, waybill.Limit{Concurrency: 2, Rate: 5, Per: time.Minute}},
	} {
		reg := waybill.NewRegistry("shop")
		waybill.Declare[order](reg, "order.placed")
		On(reg, "webhooks", endpointsOf, nil, Options{Options: waybill.Options{Flow: c.flow}})
		if err := reg.Err(); err != nil {
			t.Fatal(err)
		}
		if got := reg.Receiver("webhooks"); got.Flow.PerKey != c.want || got.GiveUpAfter != 3*day {
			t.Errorf("with %+v: got %+v and %s, want %+v and 3 days", c.flow, got.Flow.PerKey, got.GiveUpAfter, c.want)
		}
	}
}
