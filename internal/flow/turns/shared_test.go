package turns_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/relayed"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// members has the flows of receivers. Each has a lane and an event with its own name.
type members map[string]waybill.Flow

// eachMinute is the usual rate of these tests, whose clocks advance by whole minutes.
var eachMinute = waybill.Limit{Rate: 1, Per: time.Minute}

func threeWith(f waybill.Flow) members {
	f.SharedRate = "crm"
	return members{"a": f, "b": f, "c": f}
}

func byPayload(_ *waybill.Registry, e *waybill.Event) (string, error) {
	return strings.Trim(string(e.Payload), `"`), nil
}

func (m members) registry(options ...func(*waybill.Options)) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	for name, f := range m {
		r := waybill.Receiver{Key: name, Event: name, Run: func(context.Context, *waybill.Delivery) error { return nil }}
		if r.Lane = name; f.Key != nil || f.Limit != (waybill.Limit{}) {
			r.Flow = &f
		}
		for _, set := range options {
			set(&r.Options)
		}
		reg.Add(r)
	}
	return reg
}

func (b *testBundle) fireFor(receiver, key string, n int) {
	b.Helper()
	event := waybill.Event{Name: receiver, Payload: fmt.Appendf(nil, "%q", key)}
	must(b.store.FireAll(b.Context(), slices.Repeat([]any{event}, n)...))(b.T)
}

func claimAll(ctx context.Context, st store.Store, receiver string) (claimed []waybill.Message, err error) {
	for more := true; more && err == nil; {
		var rows []store.Claimed
		more = false
		rows, err = st.Claim(ctx, store.ClaimRequest{
			Relay: "relay", Receivers: []string{receiver}, Limit: 500, Lease: 1000 * time.Hour,
			Again: func(after time.Duration) { more = more || after == 0 },
		})
		for _, row := range rows {
			claimed = append(claimed, row.Message)
		}
	}
	return claimed, err
}

func (b *testBundle) claimFor(receiver string, want int) []waybill.Message {
	b.Helper()
	claimed := must(claimAll(b.Context(), b.store, receiver))(b.T)
	if want >= 0 && len(claimed) != want {
		b.Fatalf("%s has claimed %d rows, want %d", receiver, len(claimed), want)
	}
	return claimed
}

// finish runs claimed rows, and returns their keys.
func (b *testBundle) finish(claimed []waybill.Message, ack store.Ack) (keys []string) {
	b.Helper()
	if len(claimed) == 0 {
		return nil
	}
	var acks []store.Ack
	for _, d := range must(b.store.Take(b.Context(), waybill.TakeRequest{Worker: "worker", Messages: claimed}))(b.T) {
		ack.Message = d.Claim()
		acks, keys = append(acks, ack), append(keys, d.Target)
	}
	must(b.store.Ack(b.Context(), acks))(b.T)
	return keys
}

var success = store.Ack{Status: waybill.Succeeded}

// runs counts starts by receiver, or by receiver and key, as in "a/acme".
type runs map[string]int

// play lets the receivers claim and run in each of some minutes. The first is always the quickest.
func (b *testBundle) play(minutes int, receivers string) runs {
	b.Helper()
	started := runs{}
	for range minutes {
		for receiver := range strings.FieldsSeq(receivers) {
			for _, key := range b.finish(b.claimFor(receiver, -1), success) {
				started[strings.TrimSuffix(receiver+"/"+key, "/")]++
			}
		}
		b.db.Advance(time.Minute)
	}
	return started
}

func (b *testBundle) plays(minutes int, receivers string, want runs) {
	b.Helper()
	if got := b.play(minutes, receivers); !maps.Equal(got, want) {
		b.Fatalf("%s have started %v in %d minutes, want %v", receivers, got, minutes, want)
	}
}

func (b *testBundle) limitAll(receivers string, s flow.Setting) {
	b.Helper()
	bubble.Tick()
	for s.Receiver = range strings.FieldsSeq(receivers) {
		must(0, flowrows.TableOf(b.store).SetLimit(b.Context(), s))(b.T)
	}
}

func TestSharedRateIsDividedAmongThoseWithWork(t *testing.T) {
	for key, f := range map[string]waybill.Flow{"": {Limit: eachMinute}, "/acme": {Key: byPayload, Limit: eachMinute}} {
		t.Run(fmt.Sprint("keyed=", key != ""), func(t *testing.T) {
			onEachStore(t, threeWith(f).registry(), func(b *testBundle) {
				b.fireFor("a", "acme", 20)
				b.fireFor("b", "acme", 2)
				b.fireFor("c", "acme", 2)
				b.plays(6, "a b c", runs{"a" + key: 2, "b" + key: 2, "c" + key: 2})
				b.play(3, "a b c") // with keys, b and c may each have reserved one more run
				b.plays(3, "a b c", runs{"a" + key: 3})
			})
		})
	}
}

// A relay comes late if cron starts it, or if its lane is paused or full of long jobs.
func TestMemberThatComesLateGetsARunAndHoldsUpNobody(t *testing.T) {
	ten := waybill.Limit{Rate: 10, Per: time.Minute, Burst: 10}
	onEachStore(t, threeWith(waybill.Flow{Limit: ten}).registry(), func(b *testBundle) {
		b.fireFor("a", "", 80)
		b.fireFor("b", "", 20)
		b.play(3, "a b")
		for range 3 {
			b.plays(1, "a b", runs{"a": 9, "b": 1})
		}
	})
}

func TestRowsOverASharedRateStayPending(t *testing.T) {
	onEachStore(t, threeWith(waybill.Flow{Limit: eachMinute}).registry(), func(b *testBundle) {
		b.fireFor("a", "", 500)
		b.fireFor("b", "", 500)
		b.plays(2, "a b", runs{"a": 1, "b": 1})
		if n := b.db.Count("delivery WHERE status = 'pending' AND attempts = 0 AND claimed_at IS NULL"); n != 998 {
			b.Errorf("%d rows were never claimed, want 998", n)
		}
		if wait := must(flowrows.TableOf(b.store).Wait(b.Context(), "a", ""))(b.T); wait.Reason != flow.Rate || !wait.Whole {
			b.Errorf("a waits for %+v, want the rate", wait)
		}
	})
}

func TestUrgentRowWaitsForOneReservationOfEachMember(t *testing.T) {
	onEachStore(t, threeWith(waybill.Flow{Limit: eachMinute}).registry(), func(b *testBundle) {
		b.fireFor("a", "", 20)
		b.fireFor("b", "", 20)
		b.play(3, "a b")
		b.fireFor("c", "", 1)
		b.plays(3, "a b c", runs{"a": 1, "b": 1, "c": 1})
	})
}

func TestMembersShareTheRateOfAKey(t *testing.T) {
	onEachStore(t, threeWith(waybill.Flow{Key: byPayload, PerKey: eachMinute}).registry(), func(b *testBundle) {
		for _, receiver := range []string{"a", "b", "c"} {
			b.fireFor(receiver, "acme", 10)
		}
		b.plays(6, "a b c", runs{"a/acme": 2, "b/acme": 2, "c/acme": 2})
		b.fireFor("c", "zeta", 1)
		b.plays(1, "a b c", runs{"a/acme": 1, "c/zeta": 1})
	})
}

func TestStoppedMembersLeaveTheRateToOthers(t *testing.T) {
	onEachStore(t, threeWith(waybill.Flow{Limit: eachMinute}).registry(), func(b *testBundle) {
		for _, receiver := range []string{"a", "b", "c"} {
			b.fireFor(receiver, "", 20)
		}
		b.claimFor("b", 1) // its lane has no workers
		b.claimFor("c", 0) // it reserves a run, and is then paused
		b.plays(2, "a b", runs{})
		b.plays(4, "a b", runs{"a": 4})
	})
}

func TestSharedRateSurvivesAFrozenClaim(t *testing.T) {
	flows := threeWith(waybill.Flow{Limit: waybill.Limit{Rate: 1, Per: time.Minute, Burst: 2}})
	flows["other"] = waybill.Flow{Limit: eachMinute, SharedRate: "erp"}
	onEachStore(t, flows.registry(), func(b *testBundle) {
		b.play(1, "a b other") // declares their rules
		b.fireFor("a", "", 1)
		b.fireFor("b", "", 2)
		b.fireFor("other", "", 1)
		killed := errors.New("killed")
		err := b.db.Open(flows.registry()).Transaction(relayed.Own(b.Context()), "", func(ctx context.Context, _ any, in store.Store) error {
			if claimed, err := claimAll(ctx, in, "a"); len(claimed) != 1 {
				return fmt.Errorf("a has claimed %d rows: %w", len(claimed), err)
			}
			if b.db.Name != "sqlite" { // there, any writer stops all others
				b.claimFor("b", 0)
				b.claimFor("other", 1)
			}
			return killed
		})
		if !errors.Is(err, killed) {
			b.Fatal(err)
		}
		b.claimFor("b", 2)
	})
}

func TestMembersClaimTheSameKeysAtOnce(t *testing.T) {
	flows := threeWith(waybill.Flow{Key: byPayload, PerKey: eachMinute})
	onEachStore(t, flows.registry(), func(b *testBundle) {
		logger, log := logtest.New()
		b.db.Logger = logger
		keys := []string{"k", "l", "m", "n"}
		var relays []*testBundle
		for _, receiver := range []string{"a", "b", "c"} {
			slices.Reverse(keys)
			for _, key := range keys {
				b.fireFor(receiver, key, 3)
			}
			relays = append(relays, b.process(flows.registry()), b.process(flows.registry()))
		}
		const minutes = 2 // without sharing, each of the three would get a row at once
		for range minutes {
			var claims sync.WaitGroup
			for i, relay := range relays {
				claims.Go(func() {
					if _, err := claimAll(b.Context(), relay.store, "abc"[i/2:i/2+1]); err != nil {
						b.Error(err)
					}
				})
			}
			must(b.store.Prune(b.Context(), store.PruneRequest{Keep: time.Hour}))(b.T)
			claims.Wait()
			for _, receiver := range []string{"a", "b", "c"} { // those that have found the lock taken try again
				b.claimFor(receiver, -1)
			}
			b.db.Advance(time.Minute)
		}
		if n := b.db.Count("delivery WHERE status = 'claimed'"); n != minutes*len(keys) {
			b.Errorf("%d rows are claimed, want one for each key and minute", n)
		}
		log.Want(b.T, 0, "level=WARN")
	})
}

func TestOnlyRunsSpendASharedRate(t *testing.T) {
	expiring := func(o *waybill.Options) { o.ExpiresAfter = time.Hour }
	onEachStore(t, threeWith(waybill.Flow{Limit: eachMinute}).registry(expiring), func(b *testBundle) {
		b.fireFor("a", "", 1)
		b.finish(b.claimFor("a", 1), store.Ack{Status: waybill.Pending, Error: "503"})
		b.db.Advance(time.Minute)
		b.finish(b.claimFor("a", 1), success)
		b.fireFor("b", "", 1)
		b.plays(1, "b", runs{}) // the retry has used this minute
		b.plays(1, "b", runs{"b": 1})

		b.fireFor("a", "", 1)
		must(b.store.Release(b.Context(), store.ReleaseRequest{Claims: b.claimFor("a", 1)}))(b.T)
		b.db.Advance(flowrows.Horizon)
		b.finish(b.claimFor("a", 1), success)

		b.fireFor("a", "", 3)
		b.db.Advance(2 * time.Hour)
		b.fireFor("b", "", 1)
		b.claimFor("a", 3) // for the relay to cancel
		b.claimFor("b", 1)
	})
}

func TestHighestRateOfTheMembersBoundsTheTotal(t *testing.T) {
	flows := threeWith(waybill.Flow{Limit: eachMinute})
	flows["c"] = waybill.Flow{SharedRate: "crm", Limit: waybill.Limit{Rate: 1, Per: 2 * time.Minute}}
	onEachStore(t, flows.registry(), func(b *testBundle) {
		for receiver := range flows {
			b.fireFor(receiver, "", 20)
		}
		if got := b.play(10, "c a b"); got["a"]+got["b"]+got["c"] > 10 || len(got) < 3 {
			b.Errorf("got %v, want runs of each, and at most 10", got)
		}
	})
}

func TestRaiseOfASharedRateAppliesToReservations(t *testing.T) {
	for scope, f := range map[flow.Scope]func(waybill.Limit) waybill.Flow{
		flow.Receiver: func(l waybill.Limit) waybill.Flow { return waybill.Flow{Limit: l} },
		flow.EachKey:  func(l waybill.Limit) waybill.Flow { return waybill.Flow{Key: byPayload, PerKey: l} },
	} {
		key := map[flow.Scope]string{flow.EachKey: "/acme"}[scope]
		t.Run(string(scope), func(t *testing.T) {
			onEachStore(t, threeWith(f(waybill.Limit{Rate: 1, Per: 24 * time.Hour})).registry(), func(b *testBundle) {
				b.fireFor("a", "acme", 10)
				b.fireFor("b", "acme", 10)
				b.play(1, "a b") // b reserves tomorrow's run
				b.limitAll("a b", flow.Setting{Scope: scope, Rate: new(1.0 / 60)})
				if got := b.play(5, "a b"); got["a"+key] < 2 || got["b"+key] < 2 || got["a"+key]+got["b"+key] != 5 {
					b.Errorf("got %v in 5 minutes, want 5 in about equal parts", got)
				}
			})
		})
	}
}

// The clock of SQLite can stand still, which such a high rate needs.
func TestLargeReservationDoesNotStopALoweredRate(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"its member returns", "its member is gone"} {
		bubble.Run(t, name, func(t *testing.T) {
			fast := waybill.Flow{Limit: waybill.Limit{Rate: 1000, Burst: 40}}
			b := setup(t, stores.SQLite(t, shop), threeWith(fast).registry())
			clock, now := b.store.(interface{ StopClock(time.Time) }), time.Now()
			clock.StopClock(now)
			b.fireFor("a", "", 40)
			b.fireFor("b", "", 40)
			b.fireFor("c", "", 1)
			b.finish(b.claimFor("a", 40), success)
			b.claimFor("b", 0) // reserves 20 runs
			b.limitAll("a b c", flow.Setting{Scope: flow.Receiver, Rate: new(1.0 / 60)})
			if name == "its member returns" {
				b.claimFor("b", 0)
			} else {
				clock.StopClock(now.Add(time.Second))
			}
			b.claimFor("c", 0)
			clock.StopClock(now.Add(2 * time.Minute))
			b.claimFor("c", 1)
		})
	}
}

func TestConcurrencyIsNotShared(t *testing.T) {
	one := waybill.Limit{Concurrency: 1, Rate: 1, Per: time.Minute, Burst: 2}
	onEachStore(t, threeWith(waybill.Flow{Limit: one}).registry(), func(b *testBundle) {
		b.fireFor("a", "", 5)
		b.fireFor("b", "", 5)
		b.claimFor("a", 1)
		b.claimFor("b", 1)
		if wait := must(flowrows.TableOf(b.store).Wait(b.Context(), "b", ""))(b.T); wait.Reason != flow.Concurrency {
			b.Errorf("b waits for %+v, want its concurrency", wait)
		}
	})
}

func TestDeferralPostponesOnlyItsMember(t *testing.T) {
	onEachStore(t, threeWith(waybill.Flow{Key: byPayload, PerKey: eachMinute}).registry(), func(b *testBundle) {
		b.fireFor("a", "acme", 5)
		b.fireFor("b", "acme", 5)
		b.finish(b.claimFor("a", 1), store.Ack{Status: waybill.Pending, Deferred: true, Wait: time.Hour, Postpone: time.Hour})
		b.plays(4, "a b", runs{"b/acme": 3})
	})
}

func TestSharedRateIgnoresAClockThatWasAhead(t *testing.T) {
	onEachStore(t, threeWith(waybill.Flow{Limit: eachMinute}).registry(), func(b *testBundle) {
		b.fireFor("a", "", 1)
		b.fireFor("b", "", 5)
		b.db.Advance(24 * time.Hour)
		b.play(1, "a")
		b.db.Advance(-24 * time.Hour)
		b.play(1, "b")
		b.db.Advance(time.Second) // the wall clock moves between two statements
		b.plays(2, "b", runs{"b": 2})
	})
}

// In the second deploy, relays that were started with the split quota read the whole one.
func TestRelayFollowsASharedRateThatAnotherHasDeclared(t *testing.T) {
	split := waybill.Flow{Limit: waybill.Limit{Rate: 1, Per: 2 * time.Minute}}
	before, after := members{"a": split, "b": split}, threeWith(waybill.Flow{Limit: eachMinute})
	onEachStore(t, before.registry(), func(b *testBundle) {
		b.play(1, "a b")
		newer := b.process(after.registry())
		newer.claimFor("a", 0)
		newer.claimFor("b", 0)
		b.fireFor("a", "", 1)
		b.fireFor("b", "", 1)
		restarted := b.process(before.registry())
		restarted.claimFor("a", 1)
		restarted.claimFor("b", 0)
	})
}

func TestPruneDeletesFullBalances(t *testing.T) {
	onEachStore(t, threeWith(waybill.Flow{Key: byPayload, PerKey: eachMinute}).registry(), func(b *testBundle) {
		b.fireFor("a", "acme", 1)
		b.fireFor("a", "beta", 1)
		b.play(2, "a")
		b.fireFor("a", "zeta", 1)
		b.claimFor("a", 1)
		must(b.store.Prune(b.Context(), store.PruneRequest{Keep: time.Hour}))(b.T)
		if n := b.db.Count("shared_rate"); n != 1 {
			b.Errorf("%d balances are left, want that of zeta", n)
		}
		b.fireFor("b", "acme", 1)
		b.fireFor("b", "zeta", 1)
		b.plays(1, "b", runs{"b/acme": 1})
	})
}

// A deleted balance would come back with its whole burst.
func TestPruneKeepsABalanceThatIsStillRefilling(t *testing.T) {
	slow := waybill.Limit{Rate: 1, Per: time.Minute, Burst: 5}
	onEachStore(t, threeWith(waybill.Flow{Limit: slow}).registry(), func(b *testBundle) {
		b.fireFor("a", "", 5)
		b.plays(2, "a", runs{"a": 5})
		must(b.store.Prune(b.Context(), store.PruneRequest{Keep: time.Hour}))(b.T)
		b.fireFor("b", "", 5)
		b.plays(1, "b", runs{"b": 2})
	})
}

var unshared = members{
	"plain": {}, "limited": {Limit: eachMinute}, "keyed": {Key: byPayload, Ordered: true, PerKey: eachMinute},
}

func (b *testBundle) playUnshared() {
	b.Helper()
	for _, receiver := range []string{"plain", "limited", "keyed"} {
		b.fireFor(receiver, "acme", 3)
	}
	b.plays(2, "plain limited keyed", runs{"plain": 3, "limited": 2, "keyed/acme": 2})
}

func besideMembers() members {
	all := threeWith(waybill.Flow{Limit: eachMinute})
	maps.Copy(all, unshared)
	return all
}

func TestOtherReceiversNeverUseTheSharedTable(t *testing.T) {
	onEachStore(t, besideMembers().registry(), func(b *testBundle) {
		b.db.Exec("DROP TABLE #shared_rate")
		b.playUnshared()
	})
}

// statements records the texts that a pool sends.
type statements struct{ texts []string }

func (s *statements) TraceQueryStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	s.texts = append(s.texts, data.SQL)
	return ctx
}

func (s *statements) TraceBatchStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	var texts []string
	for _, query := range data.Batch.QueuedQueries {
		texts = append(texts, query.SQL)
	}
	s.texts = append(s.texts, strings.Join(texts, ";"))
	return ctx
}

func (*statements) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)     {}
func (*statements) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*statements) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}

func TestMembersAddNoStatementToOtherReceivers(t *testing.T) {
	t.Parallel()
	sentBy := func(m members) (sent statements) {
		bubble.Test(t, func(t *testing.T) {
			db := stores.Postgres(t, shop)
			config := db.Pool.Config()
			config.ConnConfig.Tracer = &sent
			db.Connect(config)
			b := setup(t, db, m.registry())
			sent.texts = nil
			b.playUnshared()
		})
		return sent
	}
	alone, beside := sentBy(unshared).texts, sentBy(besideMembers()).texts
	if !slices.Equal(alone, beside) || strings.Contains(strings.Join(alone, ";"), "shared_rate") {
		t.Errorf("without members, the round trips are\n%q\nand beside members\n%q", alone, beside)
	}
}
