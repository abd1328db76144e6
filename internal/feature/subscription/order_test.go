package subscription_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/registrar"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// release declares a version of the event, and an ordered subscriber.
func (b *testBundle) release(version int) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[job](reg, "job", atVersion(version))
	run := b.crm().Receiver("crm").Run
	waybill.On(reg, "crm", func(ctx context.Context, _ job) error { return run(ctx, waybill.DeliveryFrom(ctx)) },
		waybill.Options{Subscribe: true, Flow: &waybill.Flow{Ordered: true, Key: waybill.KeyOf(job.key)}})
	return reg
}

func (b *testBundle) fireVersion(version int, name string) {
	event := raw("job", name)
	event.Version = version
	must(b.api.FireAll(b.Context(), event))(b.T)
}

// keepPlanning tries as often as a relay does before it sets a placeholder aside.
func (b *testBundle) keepPlanning(st store.Store) {
	for range 9 {
		b.plan(st)
	}
}

// problems returns those of a kind. A relay counts as running since the first call.
func (b *testBundle) problems(kind string) (texts []string) {
	b.Helper()
	must(0, b.api.Heartbeat(b.Context(), store.Process{
		ID: "relay", Kind: "relay", Lanes: []string{"default"}, Receivers: []string{"crm"},
		Queue: &store.QueueState{Receivers: []string{"crm"}},
	}))(b.T)
	for _, p := range must(ops.Status(b.Context(), b.api, nil))(b.T).Problems {
		if p.Kind == kind {
			texts = append(texts, advice.Plain(p.Text+p.Fix))
		}
	}
	return texts
}

func keysAsTargets(fails func(job) bool) func(*waybill.Receiver) {
	return func(r *waybill.Receiver) {
		r.Flow = &waybill.Flow{Ordered: true}
		targets(func(_ context.Context, j job) ([]waybill.Target, error) {
			if fails(j) {
				return nil, errors.New("no tenant")
			}
			return []waybill.Target{{Name: j.key()}}, nil
		})(r)
	}
}

func TestOnlyTheKeyOfANewerVersionWaits(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		older := b.start(b.release(1))
		b.fireVersion(2, "a1")
		b.fire("a2", "b1")
		stop := b.run(older, 10*time.Millisecond)
		poll.Until(b.T, "the other key runs", func() bool { return len(b.seen()) > 0 })
		stop()
		b.db.Advance(time.Hour)
		b.equal("runs", b.deliver(b.start(b.release(2))), []string{"b1", "a1", "a2"})
	})
}

func TestANewerVersionWithoutAKeyStopsAllKeysForLessThanAnHour(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		older := b.start(b.release(1))
		// A relay's first claim stores that the receiver is ordered.
		must(older.Claim(b.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{"crm"}, Limit: 1, Lease: time.Hour}))(b.T)
		b.problems("unplanned")
		b.fireVersion(2, "")
		b.fire("b1")
		b.keepPlanning(older)
		b.equal("problems at once", len(b.problems("unplanned")), 0)

		b.db.Advance(2 * time.Minute)
		b.keepPlanning(older)
		skip := fmt.Sprint("bridge --namespace shop cancel delivery ", b.placeholders()[0].ID)
		if got := b.problems("unplanned"); len(got) != 1 || !strings.Contains(got[0], skip) {
			b.Errorf("problems = %q, want one with %q", got, skip)
		}
		b.equal("deliveries after 2 minutes", len(b.pending("crm")), 0)
		b.db.Advance(55 * time.Minute)
		b.plan(older)
		b.equal("deliveries after 57 minutes", len(b.pending("crm")), 1)
	})
}

func TestFailingTargetsKeepTheirPlaceForAMinute(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		failing := "a1"
		crm := b.start(b.crm(keysAsTargets(func(j job) bool { return j.Name == failing })))
		b.fire("a1", "a2")
		b.db.Advance(24 * time.Hour) // one failure is not enough, even in an old backlog
		b.plan(crm)
		failing = "a3"
		b.fire("a3", "a4")
		b.keepPlanning(crm)
		b.equal("deliveries", len(b.pending("crm")), 2)
		b.db.Advance(time.Minute)
		b.plan(crm)
		b.equal("deliveries after a minute", len(b.pending("crm")), 3)
		failing = ""
		b.db.Advance(time.Hour)
		b.equal("runs", b.deliver(crm), []string{"a1", "a2", "a4", "a3"})
	})
}

func TestAnEventWithoutAKeyIsReportedAtOnce(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		crm := b.start(b.crm(ordered))
		b.insert("", "a1")
		b.run(crm, 10*time.Millisecond)
		poll.Until(b.T, "the other event runs", func() bool { return len(b.seen()) == 1 })
		if got := b.problems("unplanned"); len(got) != 1 || !strings.Contains(got[0], "has no key") {
			b.Errorf("problems = %q", got)
		}
	})
}

func TestLatestDropsAnOldEventAfterARestart(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		index := func(failing string) *waybill.Registry {
			return b.crm(func(r *waybill.Receiver) {
				r.Flow = &waybill.Flow{Ordered: true, Latest: true, Key: waybill.KeyOf(func(j job) string {
					if j.Name == failing {
						return ""
					}
					return j.key()
				})}
			})
		}
		first := b.start(index("a1"))
		b.fire("a1", "a2")
		stop := b.run(first, 10*time.Millisecond)
		poll.Until(b.T, "the newer event runs", func() bool { return len(b.seen()) == 1 })
		stop()
		b.equal("runs", b.deliver(b.start(index("none"))), []string{"a2"})
	})
}

func TestAllWaysToFireShareOneOrder(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		crm := b.start(b.crm(ordered))
		earlier := b.db.Open(b.crm(ordered, func(r *waybill.Receiver) { r.Subscribe = false }))
		b.fire("a1")
		must(crm.FireAll(b.Context(), raw("job", "a2")))(b.T)
		must(earlier.FireAll(b.Context(), raw("job", "a3")))(b.T)
		b.insert("a4")
		b.fireRows(crm)
		b.insert("a5")
		b.fireRows(earlier)
		b.equal("runs after a rollback", b.deliver(earlier), []string{"a1", "a2", "a3", "a4", "a5"})

		must(earlier.FireAll(b.Context(), raw("job", "a6")))(b.T)
		b.fire("dropped")
		b.equal("dropped", must(ops.Unsubscribe(b.Context(), b.api, "crm", ops.Action{}))(b.T), int64(1))
		must(earlier.FireAll(b.Context(), raw("job", "a7")))(b.T)
		b.equal("runs without the subscription", b.deliver(earlier)[5:], []string{"a6", "a7"})
	})
}

func TestOwnEventsOfAnOrderedSubscriberKeepWhatFireComputed(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		later := time.Now().Add(time.Hour).Truncate(time.Second)
		calls := 0
		crm := b.start(b.crm(keysAsTargets(nil), targets(func(context.Context, job) ([]waybill.Target, error) {
			calls++
			return []waybill.Target{{Name: "x", DueAt: later, MaxAttempts: 2, UniqueKeys: []string{"u"}}, {Name: "y"}}, nil
		})))
		must(crm.FireAll(b.Context(), raw("job", "1")))(b.T)
		cancelled, busy, err := ops.Cancel(b.Context(), b.api, store.Filter{Receiver: "crm", Target: "y"}, ops.Action{})
		b.plan(crm)
		d := b.pending("crm")
		b.equal("result", []any{cancelled, busy, err, calls, len(d), d[0].DueAt.Equal(later), d[0].MaxAttempts},
			[]any{1, 0, nil, 1, 1, true, 2})
		if _, err := crm.FireAll(b.Context(), raw("job", "2")); !errors.Is(err, waybill.ErrDuplicate) {
			b.Errorf("error of a second event with the unique key = %v", err)
		}
	})
}

func TestAnEventThatOnlyAnotherReleaseDeclares(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		both := events("job", "job.new")
		newer := b.start(b.crm(ordered, both))
		older := b.start(b.crm(ordered))
		b.problems("unplanned")
		must(b.api.FireAll(b.Context(), raw("job.new", "a1"), raw("job", "a2")))(b.T)
		b.db.Advance(time.Minute)
		must(subscription.TableOf(newer).Subscribe(b.Context(), "crm", false))(b.T)
		b.keepPlanning(older)
		b.equal("deliveries while the newer release runs", len(b.pending("crm")), 0)

		must(subscription.TableOf(older).Subscribe(b.Context(), "crm", false))(b.T)
		b.db.Advance(time.Minute)
		b.plan(older)
		b.equal("deliveries a minute after its end", len(b.pending("crm")), 1)
		b.db.Advance(12 * time.Hour)
		b.equal("problems", b.problems("unplanned"), []string(nil))
		b.equal("runs after its return", sorted(b.deliver(b.start(b.crm(ordered, both)))), []string{"a1", "a2"})
	})
}

func TestNoSubscriberDecidesAboutARowForOthers(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		crm := b.start(b.crm(ordered))
		digest := b.start(b.crm(func(r *waybill.Receiver) { r.Key = "digest" },
			targets(func(_ context.Context, j job) ([]waybill.Target, error) {
				if j.Name == "a1" {
					return nil, errors.New("no tenant")
				}
				return []waybill.Target{{Name: "t", UniqueKeys: []string{"u"}}}, nil
			})))
		b.insert("a1", "a2", "a3")
		b.fireRows(digest)
		b.run(crm, 10*time.Millisecond)
		poll.Until(b.T, "all have run", func() bool { return len(b.seen()) == 3 })
		b.equal("runs", b.seen(), []string{"a1", "a2", "a3"})
	})
}

func TestFunctionsOfThePlannerHoldNoWriteLock(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		crm := b.start(b.crm(keysAsTargets(func(j job) bool {
			if j.Name != "a1" {
				return false
			}
			_, err := b.api.FireAll(b.Context(), raw("job", "a2"))
			return err != nil
		})))
		b.fire("a1")
		b.equal("runs", b.deliver(crm), []string{"a1", "a2"})
	})
}

func TestABatchIsBoundedInBytes(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		var calls atomic.Int64
		crm := b.start(b.crm(func(r *waybill.Receiver) {
			r.Targets = func(context.Context, *waybill.Event) ([]waybill.Target, error) { calls.Add(1); return nil, nil }
		}))
		large := raw("job", strings.Repeat("x", 2<<20))
		must(b.api.FireAll(b.Context(), slices.Repeat([]any{large}, 3)...))(b.T)
		if planned := must(subscription.TableOf(crm).Plan(b.Context(), "crm"))(b.T); planned.Placeholders > 2 || !planned.More {
			b.Errorf("the first batch of 6 MiB is %+v", planned)
		}
		b.plan(crm)
		b.equal("calls and placeholders", []int{int(calls.Load()), len(b.placeholders())}, []int{3, 0})
	})
}

// atVersion is for an event whose older payloads still fit.
func atVersion(version int) waybill.EventOptions {
	options := waybill.EventOptions{Version: version}
	if version > 1 {
		options.Upgrade = func(payload json.RawMessage, _ int) (json.RawMessage, error) { return payload, nil }
	}
	return options
}

// A subscriber's record has no events, and its subscription is written a moment later.
func TestOrderHoldsWhileANewSubscriberStarts(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		record := func(st store.Store) {
			registrar.New(st, quiet, st.Info().Registry.Receivers("")).Once(b.Context())
		}
		record(b.db.Open(b.crm(func(r *waybill.Receiver) { r.Key, r.Event = "mail", "other" })))
		crm := b.db.Open(b.crm(ordered))
		must(crm.FireAll(b.Context(), raw("job", "a1")))(b.T)
		record(crm)
		must(crm.FireAll(b.Context(), raw("job", "a2")))(b.T)
		b.equal("runs", b.deliver(crm), []string{"a1", "a2"})
	})
}

func TestOrderHoldsForAnEventThatTheRecordLacks(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		own := func(r *waybill.Receiver) { r.Subscribe = false }
		before := b.db.Open(b.crm(ordered, own))
		registrar.New(before, quiet, before.Info().Registry.Receivers("")).Once(b.Context())
		b.fire("a1")
		crm := b.db.Open(b.crm(ordered, own, events("job", "added")))
		must(crm.FireAll(b.Context(), raw("added", "a2")))(b.T)
		b.equal("runs", b.deliver(crm), []string{"a1", "a2"})
	})
}
