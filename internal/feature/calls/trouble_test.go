package calls_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// stream is a receiver with steady traffic, whose events are numbered from 0.
type stream struct {
	*testBundle
	began time.Time

	lock    sync.Mutex
	firedAt []time.Duration
	doneAt  map[int]time.Duration
	runs    []streamCall
}

type streamCall struct {
	at    time.Duration
	size  int
	first int // event
	err   error
}

func (c streamCall) String() string {
	return fmt.Sprintf("%.1fs:%d+%d:%t", c.at.Seconds(), c.first, c.size-1, c.err == nil)
}

// newStream starts a process. Each call takes 100 ms before run decides its result.
func newStream(t *testing.T, db *stores.Database, options waybill.Options, run func(context.Context, time.Duration, []int) error) *stream {
	s := &stream{began: time.Now(), doneAt: map[int]time.Duration{}}
	s.testBundle = setup(t, db, options, func(ctx context.Context, names string, _ int) error {
		var events []int
		for name := range strings.FieldsSeq(names) {
			events = append(events, must(strconv.Atoi(name)))
		}
		at := time.Since(s.began)
		time.Sleep(100 * time.Millisecond)
		err := run(ctx, at, events)
		s.lock.Lock()
		defer s.lock.Unlock()
		s.runs = append(s.runs, streamCall{at, len(events), events[0], err})
		for i := 0; err == nil && i < len(events); i++ {
			s.doneAt[events[i]] = time.Since(s.began)
		}
		return err
	})
	s.start(bridge.Options{Logger: slog.New(slog.DiscardHandler)})
	return s
}

// feed fires the given number of events at each tick, until the stream has reached an age.
func (s *stream) feed(events int, tick, until time.Duration) {
	for ; time.Since(s.began) < until; time.Sleep(tick) {
		var all []any
		for range events {
			all = append(all, change{Name: strconv.Itoa(len(s.firedAt)) + " "})
			s.firedAt = append(s.firedAt, time.Since(s.began))
		}
		must(s.store.FireAll(s.t.Context(), all...))
	}
}

// wantDone checks that every good event has succeeded, at most limit after it was fired or after from.
func (s *stream) wantDone(isBad func(int) bool, from, limit time.Duration) {
	s.t.Helper()
	s.lock.Lock()
	defer s.lock.Unlock()
	late, longest := 0, time.Duration(0)
	for event, fired := range s.firedAt {
		done, isDone := s.doneAt[event]
		if longest = max(longest, done-max(fired, from)); !isBad(event) && (!isDone || done-max(fired, from) > limit) {
			late++
		}
	}
	s.t.Logf("%d of %d events are done after %d calls, and the longest wait was %s", len(s.doneAt), len(s.firedAt), len(s.runs), longest)
	if late > 0 {
		s.t.Errorf("%d good events weren't done within %s, after these calls: %v", late, limit, s.runs)
	}
}

func (s *stream) callsBetween(from, until time.Duration) (sizes []int) {
	s.lock.Lock()
	defer s.lock.Unlock()
	for _, call := range s.runs {
		if call.at >= from && call.at < until {
			sizes = append(sizes, call.size)
		}
	}
	return sizes
}

func noneIsBad(int) bool { return false }

func failsFor(isBad func(int) bool, err error) func(context.Context, time.Duration, []int) error {
	return func(_ context.Context, _ time.Duration, events []int) error {
		if slices.ContainsFunc(events, isBad) {
			return err
		}
		return nil
	}
}

func downUntil(back time.Duration, err error) func(context.Context, time.Duration, []int) error {
	return func(_ context.Context, at time.Duration, _ []int) error {
		if at < back {
			return err
		}
		return nil
	}
}

func TestBadEventsOnlyDelayThemselves(t *testing.T) {
	t.Parallel()
	few, run := func(n int) bool { return n%100 == 25 }, func(n int) bool { return n >= 20 && n < 80 }
	one, oneASecond := func(n int) bool { return n == 25 }, &waybill.Flow{Limit: waybill.Limit{Rate: 1}}
	for name, c := range map[string]struct {
		options waybill.Options
		isBad   func(int) bool
		err     error
		limit   time.Duration
	}{
		"errors":                 {waybill.Options{}, few, errBad, 3 * time.Second},
		"errors and one attempt": {waybill.Options{MaxAttempts: 1}, few, errBad, 3 * time.Second},
		"Unavailable":            {waybill.Options{}, few, waybill.Unavailable(errBad), 3 * time.Second},
		"Unavailable and a rate": {waybill.Options{Flow: oneASecond}, one, waybill.Unavailable(errBad), 25 * time.Second},
		"a run of errors":        {waybill.Options{MaxEvents: 20}, run, errBad, 10 * time.Second},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			s := newStream(t, stores.SQLite(t), c.options, failsFor(c.isBad, c.err))
			s.feed(20, time.Second, 20*time.Second)
			time.Sleep(c.limit)
			s.wantDone(c.isBad, 0, c.limit)
		})
	}
}

func TestAnOutageLeavesTheBacklogInLargeCalls(t *testing.T) {
	t.Parallel()
	const back = 30 * time.Second
	for name, c := range map[string]struct {
		err       error
		mostCalls int
		limit     time.Duration
	}{
		// As with On, a delivery that fails alone for the fifth time just before the end waits for up to 38.4 s.
		"plain errors": {errBad, 30, 40 * time.Second},
		"Unavailable":  {waybill.Unavailable(errBad), 20, 10 * time.Second},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			s := newStream(t, stores.SQLite(t), waybill.Options{}, downUntil(back, c.err))
			s.feed(20, time.Second, back)
			time.Sleep(c.limit)
			s.wantDone(noneIsBad, back, c.limit)
			if sizes := s.callsBetween(back, time.Hour); len(sizes) > c.mostCalls {
				t.Errorf("600 events needed %d calls: %v", len(sizes), sizes)
			}
		})
	}
}

// No new event fails for the first time here, so only the probes show that the outage goes on.
func TestALongOutageLeavesTheBacklogInLargeCalls(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const back = 4 * time.Minute
		s := newStream(t, stores.SQLite(t), waybill.Options{}, downUntil(back, waybill.Unavailable(errBad)))
		s.feed(100, back+10*time.Second, time.Second)
		s.wantDone(noneIsBad, back, 10*time.Second)
		if sizes := s.callsBetween(back, time.Hour); len(sizes) > 12 {
			t.Errorf("100 events needed %d calls: %v", len(sizes), sizes)
		}
	})
}

func TestAnOutageDoesNotSplitCostlyCalls(t *testing.T) {
	t.Parallel()
	const back = 25 * time.Second
	bubble.Test(t, func(t *testing.T) {
		flow := &waybill.Flow{Limit: waybill.Limit{Rate: 12, Per: time.Minute}}
		s := newStream(t, stores.SQLite(t), waybill.Options{Flow: flow}, downUntil(back, waybill.Unavailable(errBad)))
		s.feed(100, back+16*time.Second, time.Second)
		s.wantDone(noneIsBad, back, 16*time.Second)
	})
}

// Keys take turns, so all of them would be split all the way down before the first event is alone.
func TestAnOutageDoesNotSplitTheCallsOfEveryKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const keys, back = 10, 20 * time.Second
		flow := &waybill.Flow{Limit: waybill.Limit{Rate: 2}, Key: waybill.KeyOf(func(c change) string {
			return strconv.Itoa(must(strconv.Atoi(strings.TrimSpace(c.Name))) % keys)
		})}
		s := newStream(t, stores.SQLite(t), waybill.Options{Flow: flow}, downUntil(back, waybill.Unavailable(errBad)))
		s.feed(20*keys, back+15*time.Second, time.Second)
		s.wantDone(noneIsBad, back, 15*time.Second)
		if sizes := s.callsBetween(back, time.Hour); len(sizes) > 2*keys {
			t.Errorf("%d keys needed %d calls: %v", keys, len(sizes), sizes)
		}
	})
}

func TestABriefOutageCostsNoLastAttempt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newStream(t, stores.SQLite(t), waybill.Options{MaxAttempts: 1}, downUntil(10*time.Second, errBad))
		s.feed(100, 35*time.Second, time.Second)
		s.wantDone(noneIsBad, 10*time.Second, 20*time.Second)
	})
}

func TestEventsThatAreAllBadStillFail(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		options := waybill.Options{MaxAttempts: 1, Backoff: waybill.Backoff{Base: 10 * time.Millisecond}}
		newStream(t, db, options, downUntil(time.Hour, errBad)).feed(8, 10*time.Second, time.Second)
		if n := db.Count("history WHERE outcome = 'failed' AND attempts = 1"); n != 8 {
			t.Errorf("%d of 8 deliveries have failed", n)
		}
	})
}

func TestCallsStaySmallEnoughForTheirTimeout(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		options, slowUntil := waybill.Options{MaxEvents: 20, Timeout: 3 * time.Second}, 45*time.Second
		s := newStream(t, db, options, func(ctx context.Context, at time.Duration, events []int) error {
			if at < slowUntil {
				clock.Sleep(ctx, time.Duration(len(events))*375*time.Millisecond)
			}
			return ctx.Err()
		})
		// No event arrives in the instant of a timeout, because then chance would decide which one leads the next call.
		s.feed(50, 1250*time.Millisecond, time.Second)
		s.feed(1, time.Second, slowUntil)
		s.wantDone(func(n int) bool { return n >= 80 }, 0, 30*time.Second)
		if n := db.Count("history WHERE outcome = 'retry' AND error LIKE '%lower MaxEvents%'"); n != 2 {
			t.Errorf("%d calls have timed out, want those with 20 and 10 events: %v", n, s.callsBetween(0, slowUntil))
		}

		s.feed(60, 5*time.Second, slowUntil+time.Second)
		if sizes := s.callsBetween(slowUntil, time.Hour); !slices.Contains(sizes, 20) || len(sizes) > 6 {
			t.Errorf("once the calls are quick again, their sizes are %v", sizes)
		}
	})
}

func TestAFailedCallIsShownAsAnError(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db, waybill.Options{}, atFirst(errBad))
		b.fire("abcd")
		b.start(bridge.Options{})
		time.Sleep(3 * time.Second)
		b.expect("abcd abcd", allSucceed)
		report := must(ops.Errors(t.Context(), b.store, time.Now().Add(-time.Hour)))
		if text := fmt.Sprintf("%+v", report); !strings.Contains(text, "bad event") {
			t.Errorf("the errors are %s", text)
		}
		if n := db.Count("history WHERE outcome = 'retry' AND attempts = 0 AND starts = 0"); n != 1 {
			t.Errorf("the history has %d failed calls", n)
		}
	})
}

func TestTheStatusDoesNotBlameThrottlingForErrors(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newStream(t, stores.SQLite(t), waybill.Options{}, downUntil(time.Hour, errBad))
		s.feed(20, time.Second, 10*time.Second)
		for range 5 {
			if text := s.status().Waits.Text; strings.Contains(text, "slow down") {
				t.Errorf("the deliveries wait for %s", text)
			}
			for _, d := range s.deliveries()[190:] {
				if why := must(ops.Delivery(t.Context(), s.store, d.ID, false)).Text; strings.Contains(why, "asked") {
					t.Fatalf("delivery %d waits because %s", d.ID, why)
				}
			}
			time.Sleep(700 * time.Millisecond)
		}
	})
}

func TestABacklogFromBeforeOnManyNeverMixesKeys(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		before := waybill.NewRegistry("shop")
		waybill.Declare[change](before, "change")
		waybill.On(before, "index", func(context.Context, change) error { return nil })
		var events []any
		for i := range 30 {
			key := string("xy"[i%2])
			events = append(events, change{Name: key, Key: key})
		}
		must(db.Open(before).FireAll(t.Context(), events...))

		b := setup(t, db, waybill.Options{Flow: &waybill.Flow{Key: byKey}}, func(_ context.Context, names string, _ int) error {
			if strings.Contains(names, "x") && strings.Contains(names, "y") {
				t.Errorf("a call has both keys: %s", names)
			}
			time.Sleep(time.Second)
			return nil
		})
		b.start(bridge.Options{Slots: 2})
		time.Sleep(20 * time.Second) // enough for two slots, but not for one
		if n := db.Count("history WHERE outcome = 'succeeded'"); n != 30 {
			t.Errorf("%d of 30 deliveries have succeeded", n)
		}
	}, stores.Options{Shared: true})
}

// The deploy that brings OnMany interrupts runs, and an operator may retry old failures afterwards.
func TestADeliveryThatHasRunKeepsItsIdempotencyKey(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		var keys sync.Map // by delivery
		check := func(d *waybill.Delivery) {
			if first, _ := keys.LoadOrStore(d.ID, d.IdempotencyKey()); first != d.IdempotencyKey() {
				t.Errorf("delivery %d has a new idempotency key", d.ID)
			}
		}
		reg := waybill.NewRegistry("shop")
		waybill.Declare[change](reg, "change")
		waybill.On(reg, "index", func(ctx context.Context, c change) error {
			if check(waybill.DeliveryFrom(ctx)); c.Name == "f" {
				return waybill.Permanent(errBad)
			}
			<-ctx.Done()
			return ctx.Err()
		})
		before := &testBundle{t: t, store: db.Open(reg)}
		before.fire(strings.Repeat("sf", 20))
		stop := before.start(bridge.Options{Slots: 20, Drain: time.Millisecond, Logger: slog.New(slog.DiscardHandler)})
		time.Sleep(5 * time.Second)
		stop()

		b := setup(t, db, waybill.Options{}, func(ctx context.Context, _ string, _ int) error {
			for _, d := range waybill.DeliveriesFrom(ctx) {
				check(d)
			}
			time.Sleep(100 * time.Millisecond)
			return nil
		})
		must(b.store.Retry(t.Context(), store.Filter{Limit: -1}))
		b.start(bridge.Options{Slots: 1})
		time.Sleep(20 * time.Second)
		if n := db.Count("history WHERE outcome = 'succeeded'"); n != 40 {
			t.Errorf("%d of 40 deliveries have succeeded", n)
		}
	}, stores.Options{Shared: true})
}
