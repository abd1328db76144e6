package calls_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

type handler = func(context.Context, *waybill.Delivery) error

// ledger stands for the database of a program whose middleware wraps each run in a transaction.
type ledger struct {
	mu        sync.Mutex
	committed []string
}

type writesKey struct{}

func write(ctx context.Context, name string) {
	writes := ctx.Value(writesKey{}).(*[]string)
	*writes = append(*writes, name)
}

// transaction calls commit, if there is one, with the number of the commit.
func (l *ledger) transaction(commit func(n int) error) worker.Middleware {
	var commits atomic.Int32
	return func(next handler) handler {
		return func(ctx context.Context, d *waybill.Delivery) error {
			var writes []string
			if err := next(context.WithValue(ctx, writesKey{}, &writes), d); err != nil {
				return err
			}
			if commit != nil {
				if err := commit(int(commits.Add(1))); err != nil {
					return err
				}
			}
			l.add(writes...)
			return nil
		}
	}
}

func (l *ledger) add(names ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.committed = append(l.committed, names...)
}

func (l *ledger) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(slices.Sorted(slices.Values(l.committed)), "")
}

// writesUpTo writes every event except the bad ones. With stop, it gives up at the first of those.
func writesUpTo(bad string, stop bool) answer {
	return func(ctx context.Context, names string, _ int) error {
		failed := map[int]error{}
		for i, name := range strings.Split(names, "") {
			if !strings.Contains(bad, name) {
				write(ctx, name)
			} else if failed[i] = errBad; stop {
				break
			}
		}
		return waybill.Except(ctx, failed)
	}
}

func swallow(next handler) handler {
	return func(ctx context.Context, d *waybill.Delivery) error {
		_ = next(ctx, d)
		return nil
	}
}

// An event is recorded as a success only if the middleware has committed its write.
func TestMiddlewareAgreesWithTheRecord(t *testing.T) {
	t.Parallel()
	firstCommit := func(f func() error) func(int) error {
		return func(n int) error {
			if n == 1 {
				return f()
			}
			return nil
		}
	}
	refused := firstCommit(func() error { return errors.New("could not serialize access") })
	undecodable := waybill.Event{Name: "change", Payload: []byte(`{"Name": 1, "Key": "k"}`)}
	for name, c := range map[string]struct {
		options               waybill.Options
		third                 any // replaces c
		run                   answer
		commit                func(n int) error
		outer, inner          worker.Middleware
		calls, states, stored string
	}{
		"undecodable":      {third: undecodable, run: writesUpTo("", false), calls: "abd", states: "s1 s1 f1 s1", stored: "abd"},
		"Except":           {run: writesUpTo("c", false), calls: "abcd", states: "s1 s1 f1 s1", stored: "abd"},
		"Except the first": {run: writesUpTo("a", false), calls: "abcd", states: "f1 s1 s1 s1", stored: "bcd"},
		"Except all":       {run: writesUpTo("abcd", false), calls: "abcd", states: "f1 f1 f1 f1"},
		"Except, ordered": {
			options: waybill.Options{Flow: ordered()}, run: writesUpTo("c", true), calls: "abcd cd", states: "s1 s1 f1 p0", stored: "ab",
		},
		"Except the first, ordered": {
			options: waybill.Options{Flow: ordered()}, run: writesUpTo("a", false), calls: "abcd", states: "f1 p0 p0 p0",
		},
		"the commit fails": {run: writesUpTo("", false), commit: refused, calls: "abcd abcd", states: allSucceed, stored: "abcd"},
		"the commit fails after Except": {
			run: writesUpTo("c", false), commit: refused, calls: "abcd abcd", states: "s1 s1 f1 s1", stored: "abd",
		},
		"the commit panics after Except": {
			run: writesUpTo("c", false), commit: firstCommit(func() error { panic("bug") }),
			calls: "abcd abcd", states: "s1 s1 f1 s1", stored: "abd",
		},
		"the commit hangs after Except": {
			options: waybill.Options{Lease: 10 * time.Second}, run: writesUpTo("c", false),
			commit: firstCommit(func() error { time.Sleep(75 * time.Second); return errBad }),
			calls:  "abcd ab cd", states: "s1 s1 f1 s1", stored: "abd",
		},
		"another middleware swallows the error of the whole call": {
			run: func(ctx context.Context, names string, call int) error {
				return errors.Join(writesUpTo("", false)(ctx, names, call), ifHas("c", errBad)(ctx, names, call))
			},
			outer: swallow, calls: "abcd ab cd c d", states: allSucceed, stored: "abd",
		},
		"another middleware swallows the error of the commit": {
			run: writesUpTo("", false), commit: refused, outer: swallow, calls: "abcd ab cd", states: allSucceed, stored: "abcd",
		},
		"the innermost middleware swallows the error at which the receiver has stopped": {
			run: func(ctx context.Context, names string, call int) error {
				before, _, _ := strings.Cut(names, "c")
				return errors.Join(writesUpTo("", false)(ctx, before, call), ifHas("c", errBad)(ctx, names, call))
			},
			inner: swallow, calls: "abcd ab cd c d", states: allSucceed, stored: "aabbd",
		},
		"the innermost middleware swallows an error, but the receiver hasn't got every event": {
			options: waybill.Options{Flow: ordered()}, third: undecodable,
			run: func(ctx context.Context, names string, call int) error {
				return errors.Join(writesUpTo("", false)(ctx, names, call), errors.New("some already existed"))
			},
			inner: swallow, calls: "ab ab a b", states: "s1 s1 f1 p0", stored: "aaabbb",
		},
		"another middleware doesn't wait for the commit": {
			run: writesUpTo("", false), commit: firstCommit(func() error { time.Sleep(2 * time.Second); return errBad }),
			calls: "abcd ab cd", states: allSucceed, stored: "abcd",
			outer: func(next handler) handler {
				return func(ctx context.Context, d *waybill.Delivery) error {
					done := make(chan error, 1)
					go func() { done <- next(ctx, d) }()
					select {
					case err := <-done:
						return err
					case <-time.After(time.Second):
						return nil
					}
				}
			},
		},
		"another middleware swallows a panic": {
			run: func(ctx context.Context, names string, call int) error {
				if strings.Contains(names, "c") {
					panic("bug")
				}
				return writesUpTo("", false)(ctx, names, call)
			},
			inner: swallow, calls: "abcd ab cd c d", states: allSucceed, stored: "abd",
		},
		"another middleware repeats the call": {
			run: writesUpTo("c", false), commit: refused, calls: "abcd abcd", states: "s1 s1 f1 s1", stored: "abd",
			outer: func(next handler) handler {
				return func(ctx context.Context, d *waybill.Delivery) error {
					if next(ctx, d) == nil {
						return nil
					}
					return next(ctx, d)
				}
			},
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			c.options.MaxAttempts, c.options.Backoff.Base = 1, 100*time.Millisecond
			b, events := setup(t, stores.SQLite(t), c.options, c.run), changes("abcd")
			if c.third != nil {
				events[2] = c.third
			}
			must(b.store.FireAll(t.Context(), events...))
			var stored ledger
			middleware := []worker.Middleware{stored.transaction(c.commit)}
			if c.outer != nil {
				middleware = slices.Insert(middleware, 0, c.outer)
			}
			if c.inner != nil {
				middleware = append(middleware, c.inner)
			}
			b.start(bridge.Options{Slots: 2, Middleware: middleware})
			time.Sleep(3*time.Second + 8*c.options.Lease)
			b.expect(c.calls, c.states)
			if stored.String() != c.stored {
				t.Errorf("the middleware has committed %q, want %q", &stored, c.stored)
			}
		})
	}
}

// Middleware doesn't see the failures of a call with successes, so it can't be what reports them.
func TestFailuresBesideSuccessesAreReported(t *testing.T) {
	t.Parallel()
	for name, flow := range map[string]*waybill.Flow{"unordered": nil, "ordered": ordered()} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setup(t, stores.SQLite(t), waybill.Options{Flow: flow, Backoff: waybill.Backoff{Base: time.Hour}}, except("c", errBad))
			b.fire("abcd")
			ran := make(chan error, 10)
			logger, log := logtest.New()
			hooks := worker.Hooks{Ran: func(_ *waybill.Delivery, _ time.Duration, err error) { ran <- err }}
			b.start(bridge.Options{Logger: logger, WorkerHooks: hooks})
			time.Sleep(3 * time.Second)
			if err := <-ran; err == nil || !strings.Contains(err.Error(), errBad.Error()) {
				t.Errorf("the hook got %v", err)
			}
			log.Want(t, len(ran)+1, "WARN", fmt.Sprint("delivery_id=", b.deliveries()[2].ID), errBad.Error()) // in each call
			if causes := must(ops.Errors(t.Context(), b.store, time.Now().Add(-time.Hour))); len(causes) != 1 {
				t.Errorf("the errors are %+v", causes)
			}
		})
	}
}

// The receiver changes its slice, stores every event except b, and reports the index that b has by then.
func TestExceptAfterTheReceiverHasChangedItsSlice(t *testing.T) {
	t.Parallel()
	reverse := func(all []change) []change { slices.Reverse(all); return all }
	for name, c := range map[string]struct {
		flow          *waybill.Flow
		prepare       func([]change) []change
		err           error
		calls, states string
		stored        string
		warnings      int
	}{
		"edited in place": {
			prepare: func(all []change) []change {
				for i := range all {
					all[i].Padding = "edited"
				}
				return all
			},
			calls: "abcde", states: "s1 f1 s1 s1 s1", stored: "acde",
		},
		"edited to equal an earlier event": {
			prepare: func(all []change) []change {
				all[1] = all[0]
				return []change{all[0], {Name: "b"}, all[2], all[3], all[4]}
			},
			calls: "abcde", states: "s1 f1 s1 s1 s1", stored: "acde",
		},
		"others are swapped": {
			prepare: func(all []change) []change { all[0], all[4] = all[4], all[0]; return all },
			calls:   "abcde", states: "s1 f1 s1 s1 s1", stored: "acde",
		},
		"sorted": {prepare: reverse, calls: "abcde bd b d b", states: "s1 f1 s1 s1 s1", stored: "acddde", warnings: 2},
		"sorted, Permanent": {
			prepare: reverse, err: waybill.Permanent(errBad),
			calls: "abcde bd b d", states: "s1 f1 s1 s1 s1", stored: "acddde", warnings: 2,
		},
		"sorted, Unavailable": {
			prepare: reverse, err: waybill.Unavailable(errBad), calls: "abcde", states: "s1 p0 s1 p0 s1", stored: "acde", warnings: 1,
		},
		"sorted, Snooze": {
			prepare: reverse, err: waybill.Snooze(time.Hour), calls: "abcde", states: "s1 p0 s1 p0 s1", stored: "acde", warnings: 1,
		},
		"sorted, and all fail alike": {
			prepare: func(all []change) []change { return slices.Repeat([]change{{Name: "b"}}, len(reverse(all))) },
			err:     waybill.RetryAfter(time.Hour), calls: "abcde", states: "f1 f1 f1 f1 f1",
		},
		"filtered": {
			prepare: func(all []change) []change {
				return slices.DeleteFunc(all, func(c change) bool { return c.Name == "a" })
			},
			calls: "abcde ab a b b", states: "s1 f1 s1 s1 s1", stored: "cde", warnings: 2,
		},
		"sorted, ordered": { // it stops at b, so a hasn't been stored although its index is lower than both candidates
			flow: ordered(), prepare: reverse, calls: "abcde abc ab a b", states: "s1 f1 p0 p0 p0", stored: "accde", warnings: 3,
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			b, reg := &testBundle{t: t}, waybill.NewRegistry("shop")
			var stored ledger
			waybill.Declare[change](reg, "change")
			waybill.OnMany(reg, "index", func(ctx context.Context, all []change) error {
				names := ""
				for _, one := range all {
					names += one.Name
				}
				b.note(names)
				failed := map[int]error{}
				for i, one := range c.prepare(all) {
					if one.Name != "b" {
						stored.add(one.Name)
					} else if failed[i] = errors.Join(errBad, c.err); c.flow != nil {
						break
					}
				}
				return waybill.Except(ctx, failed)
			}, waybill.Options{MaxAttempts: 1, Flow: c.flow, Backoff: waybill.Backoff{Base: 200 * time.Millisecond}})
			b.store = stores.SQLite(t).Open(reg)
			b.fire("abcde")
			logger, log := logtest.New()
			b.start(bridge.Options{Logger: logger})
			time.Sleep(2 * time.Second)
			b.expect(c.calls, c.states)
			if stored.String() != c.stored {
				t.Errorf("the receiver has stored %q, want %q", &stored, c.stored)
			}
			log.Want(t, c.warnings, "WARN", `msg="the receiver has reordered its events`)
		})
	}
}

func TestTheCurrentDeliveryIsOneThatTheReceiverHasGot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.SQLite(t), waybill.Options{}, func(ctx context.Context, _ string, _ int) error {
			if current, given := waybill.DeliveryFrom(ctx), waybill.DeliveriesFrom(ctx)[0]; current != given {
				t.Errorf("the current delivery is %d, but the receiver has got %d", current.ID, given.ID)
			}
			return nil
		})
		must(b.store.FireAll(t.Context(), waybill.Event{Name: "change", Payload: []byte(`{"Name": 1}`)}, change{Name: "b"}))
		b.start(bridge.Options{})
		time.Sleep(time.Second)
		b.expect("b", "f1 s1")
	})
}

func TestWhatACallFiresAndLogsIsNotAttributedToItsFirstEvent(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		correlations [2]string
		narrow       bool // to the second event
		correlation  string
	}{
		"two requests":           {correlations: [2]string{"ann", "bob"}},
		"one request":            {correlations: [2]string{"ann", "ann"}, correlation: "ann"},
		"one delivery's context": {correlations: [2]string{"ann", "bob"}, narrow: true, correlation: "bob"},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setup(t, stores.SQLite(t), waybill.Options{}, func(ctx context.Context, _ string, _ int) error {
				if c.narrow {
					ctx = waybill.DeliveriesFrom(ctx)[1].Context(ctx, nil)
				}
				waybill.LoggerFrom(ctx).Info("indexed")
				_, err := store.From(ctx).FireAll(ctx, waybill.Event{Name: "indexed", Payload: []byte(`{}`)})
				return err
			})
			var cause int64
			for _, id := range c.correlations {
				cause = must(b.store.FireAll(waybill.WithCorrelation(t.Context(), id), change{Name: "a"}))[0]
			}
			logger, log := logtest.New()
			b.start(bridge.Options{Logger: logger})
			time.Sleep(time.Second)
			attribute := "correlation_id=bob"
			if !c.narrow {
				cause, attribute = 0, "events=2"
			}
			fired := must(b.store.Events(t.Context(), store.EventFilter{IDs: []int64{3}}))[0]
			if fired.CausationID != cause || fired.CorrelationID != cmp.Or(c.correlation, fired.UID) {
				t.Errorf("the cause is %d and the correlation %q, want %d and %q", fired.CausationID, fired.CorrelationID, cause, c.correlation)
			}
			log.Want(t, 1, "msg=indexed", attribute)
		})
	}
}
