package turns_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func TestConcurrencyOfAllProcesses(t *testing.T) {
	limited := func() *waybill.Registry { return with(waybill.Flow{Limit: waybill.Limit{Concurrency: 2}}) }
	onEachStore(t, limited(), func(b *testBundle) {
		b.fire(series("a", 1, 5))
		b.claims("a1 a2")
		other := b.process(limited())
		b.take("a1")
		other.claims("")
		if wait := b.waits("", flow.Concurrency); !wait.Whole {
			b.Errorf("got %+v, want the limit of the receiver", wait)
		}
		b.succeed("a1")
		other.claims("a3")
	})
}

func TestLimitsPerKey(t *testing.T) {
	onEachStore(t, with(waybill.Flow{Key: byLetters, Limit: waybill.Limit{Concurrency: 7}, PerKey: waybill.Limit{Concurrency: 2}}), func(b *testBundle) {
		b.limit(flow.Setting{Scope: flow.OneKey, Target: "b", Concurrency: new(3)})
		b.fire(series("a", 1, 9) + " " + series("b", 1, 9))
		b.claims("a1 a2 b1 b2 b3")
		b.waits("a", flow.Concurrency)
		b.fire("1 2 3") // without a key, so only the receiver's limit applies
		b.claims("1 2")
		b.succeed("a1 a2 1 2")
		b.claims("a3 a4 3")
	})
}

func TestRate(t *testing.T) {
	rate := waybill.Limit{Rate: 1, Per: 10 * time.Minute, Burst: 2}
	for name, f := range map[string]waybill.Flow{"receiver": {Limit: rate}, "key": {Key: byLetters, PerKey: rate}} {
		t.Run(name, func(t *testing.T) {
			onEachStore(t, with(f), func(b *testBundle) {
				b.fire(series("a", 1, 9))
				b.claims("a1 a2")
				b.succeed("a1 a2")
				b.db.Advance(8 * time.Minute)
				b.claims("")
				b.waits("a", flow.Rate)
				b.db.Advance(2 * time.Minute)
				b.claims("a3")
				b.db.Advance(50 * time.Minute)
				b.claims("a4") // queued rows count against the burst
				b.db.Advance(50 * time.Minute)
				b.claims("")
				if wait := must(flowrows.TableOf(b.store).Wait(b.Context(), receiver, "a"))(b.T); wait.Whole {
					b.Errorf("got %+v, although the rate is not used", wait)
				}
				b.take("a3 a4")
				b.db.Advance(50 * time.Minute)
				b.claims("a5 a6")
			})
		})
	}
}

func TestClaimNamesTheTimeOfTheNextRun(t *testing.T) {
	onEachStore(t, with(waybill.Flow{Limit: waybill.Limit{Rate: 1, Per: time.Hour}}), func(b *testBundle) {
		b.fire("a1 a2")
		b.claims("a1")
		b.succeed("a1")
		b.claims("")
		var again time.Duration
		must(b.store.Claim(b.Context(), store.ClaimRequest{
			Relay: "relay", Receivers: []string{receiver}, Limit: 1, Again: func(after time.Duration) { again = after },
		}))(b.T)
		if again < 58*time.Minute || again > time.Hour {
			b.Errorf("the next claim is in %s, want an hour", again)
		}
	})
}

func TestOperatorLimitsABacklog(t *testing.T) {
	onEachStore(t, declare(waybill.Options{}), func(b *testBundle) {
		b.fire(series("a", 1, 6))
		b.claims(series("a", 1, 6))
		b.take("a1")
		b.limit(flow.Setting{Scope: flow.Receiver, Concurrency: new(2)})
		b.claims("a2") // the queued rows are released, and the running one counts
		if taken := must(b.store.Take(b.Context(), waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{b.queued["a3"]}}))(b.T); len(taken) > 0 {
			b.Error("a message from before the limit can still run")
		}
		b.limit(flow.Setting{Scope: flow.Receiver, Reset: true})
		b.claims(series("a", 3, 6))
		if states := must(flowrows.TableOf(b.store).Flows(b.Context()))(b.T); len(states) > 0 {
			b.Errorf("after the reset: %+v", states)
		}
	})
}

func TestOperatorsValuesWinUntilTheirReset(t *testing.T) {
	perKey := func(n int) *waybill.Registry {
		return with(waybill.Flow{Key: byLetters, PerKey: waybill.Limit{Concurrency: n}})
	}
	onEachStore(t, perKey(1), func(b *testBundle) {
		b.fire(series("a", 1, 9))
		b.claims("a1")
		b.take("a1")
		b.limit(flow.Setting{Scope: flow.EachKey, Concurrency: new(2), By: "ops"})
		b.claims("a2")
		b.take("a2")
		b = b.process(perKey(4))
		b.claims("")
		state := must(flowrows.TableOf(b.store).Flows(b.Context()))(b.T)[0]
		if state.Declared.PerKey.Concurrency != 4 || state.Rules.PerKey.Concurrency != 2 || len(state.Settings) != 1 || state.Settings[0].By != "ops" {
			b.Errorf("got %+v, want 4 declared and 2 in force", state)
		}
		b.limit(flow.Setting{Scope: flow.EachKey, Reset: true})
		b.claims("a3 a4")
	})
}

func TestImpossibleSettings(t *testing.T) {
	onEachStore(t, ordered(), func(b *testBundle) {
		for want, s := range map[string]flow.Setting{
			"set a concurrency": {Scope: flow.Receiver},
			"needs a rate":      {Scope: flow.Receiver, Burst: new(5)},
			"concurrency -1":    {Scope: flow.Receiver, Concurrency: new(-1)},
			"one delivery at":   {Scope: flow.EachKey, Concurrency: new(2)},
			"does not fit":      {Scope: flow.OneKey, Rate: new(1.0)},
		} {
			s.Receiver = receiver
			if err := flowrows.TableOf(b.store).SetLimit(b.Context(), s); err == nil || !strings.Contains(err.Error(), want) {
				b.Errorf("%+v: got %v, want %q", s, err, want)
			}
		}
		if n := b.db.Count("flow"); n != 0 {
			b.Errorf("%d rows were written", n)
		}
	})
}

func TestDeferralPostponesOnlyItsKey(t *testing.T) {
	onEachStore(t, with(waybill.Flow{Key: byLetters}), func(b *testBundle) {
		b.fire("a1")
		b.claims("a1")
		b.end("a1", store.Ack{Status: waybill.Pending, Deferred: true, Wait: time.Hour, Postpone: 10 * time.Minute})
		b.claims("")
		b.fire("a2 b1")
		b.claims("b1")
		b.waits("a", flow.Deferred)
		b.db.Advance(10 * time.Minute)
		b.claims("a2")

		b.end("a2", store.Ack{Status: waybill.Pending, Deferred: true, Wait: time.Hour, Postpone: 10 * time.Minute})
		b.claims("")
		b.retry(store.Filter{Status: waybill.Pending}, 2)
		b.claims("a1 a2")
	})
}

func TestKeysTakeTurns(t *testing.T) {
	for name, reg := range map[string]*waybill.Registry{"flow": with(waybill.Flow{Key: byLetters}), "targets": withTargets()} {
		t.Run(name, func(t *testing.T) {
			onEachStore(t, reg, func(b *testBundle) {
				b.slots = 1000
				b.fire(series("a", 1, 3000))
				b.fire("b1 b2 c1")
				first := b.claim(10)
				if !slices.Contains(first, "b1") || !slices.Contains(first, "b2") || !slices.Contains(first, "c1") {
					b.Errorf("claimed %v, want the new keys beside the backlog", first)
				}
			})
		})
	}
}

func TestKeyLeavesSlotsToOthers(t *testing.T) {
	onEachStore(t, withTargets(), func(b *testBundle) {
		b.slots = 8
		b.fire(series("a", 1, 20))
		b.claims(series("a", 1, 6))
		b.waits("a", flow.Share)
		b.fire("b1")
		b.claims("b1")

		b.slots = 0 // as relay --once
		b.db.Advance(time.Second)
		b.claims(series("a", 7, 20))
	})
}

// The clock of SQLite can stand still, which makes the speed of the runs exact.
func TestShareFollowsTheSpeedOfAKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.SQLite(t, shop), withTargets())
		clock, now := b.store.(interface{ StopClock(time.Time) }), time.Now()
		clock.StopClock(now)
		b.slots = 4
		b.fire(series("a", 1, 300))
		var claimed []string
		for range 8 {
			b.succeed(strings.Join(claimed, " "))
			claimed = b.claim(100)
		}
		if len(claimed) < 15 {
			t.Fatalf("a key with instant runs has %d rows, want far more than its 3 slots", len(claimed))
		}

		b.take(claimed[0]) // it hangs
		clock.StopClock(now.Add(time.Minute))
		b.claims("")
		if queued := must(b.store.Matching(t.Context(), store.CountRequest{Filter: store.Filter{Status: waybill.Queued}}))(t); queued != 2 {
			t.Errorf("%d rows stay queued, want the 2 that fit the share", queued)
		}
	})
}

func TestReceiversShareAClaim(t *testing.T) {
	reg := with(waybill.Flow{Key: byLetters})
	reg.Add(waybill.Receiver{Key: "plain", Event: "job", Run: reg.Receiver(receiver).Run})
	onEachStore(t, reg, func(b *testBundle) {
		b.claims("")
		b.fire(series("a", 1, 50))
		claimed := map[string]int{}
		for _, row := range must(b.store.Claim(b.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{receiver, "plain"}, Limit: 10}))(b.T) {
			claimed[row.Receiver]++
		}
		if claimed[receiver] != 5 || claimed["plain"] != 5 {
			b.Errorf("claimed %v, want 5 of each", claimed)
		}
	})
}
