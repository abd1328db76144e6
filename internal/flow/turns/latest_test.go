package turns_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

func latest(delay time.Duration) *waybill.Registry {
	return declare(waybill.Options{Delay: delay, Flow: &waybill.Flow{Key: byLetters, Ordered: true, Latest: true}})
}

func (b *testBundle) delivery(name string) store.Delivery {
	b.Helper()
	for _, d := range must(b.store.Deliveries(b.Context(), store.Filter{Limit: -1}))(b.T) {
		if b.nameOf(d.ID) == name {
			return d
		}
	}
	b.Fatalf("%s has no delivery", name)
	return store.Delivery{}
}

func (b *testBundle) replaced(name, by string) {
	b.Helper()
	if d := b.delivery(name); d.Status != waybill.Cancelled || stored.ReplacedBy(d.Answer) != b.delivery(by).ID {
		b.Fatalf("%s is %s with the answer %q, want it replaced by %s", name, d.Status, d.Answer, by)
	}
}

func (b *testBundle) runAgain(name string) {
	b.Helper()
	d := b.delivery(name)
	b.retry(store.Filter{IDs: []int64{d.ID}, Status: d.Status}, 1)
}

func (b *testBundle) withoutReceiver() *testBundle {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[job](reg, "job")
	return b.process(reg)
}

func TestEventsDuringARunCauseOneMoreRun(t *testing.T) {
	onEachStore(t, latest(0), func(b *testBundle) {
		b.fire("a1 a2 b1 a3")
		b.claims("a3 b1")
		b.replaced("a1", "a3")
		b.replaced("a2", "a3")
		b.take("a3")
		b.fire("a4")
		b.claims("")
		b.fire("a5")
		b.claims("")
		b.succeed("a3 b1")
		b.claims("a5")
		b.succeed("a5")
		b.claims("")
		b.replaced("a4", "a5")
	})
}

func TestManyEventsWithinTheDelayCauseOneRun(t *testing.T) {
	const events = 10_000
	onEachStore(t, latest(time.Hour), func(b *testBundle) {
		b.claims("")
		b.fire(series("a", 1, events))
		b.fire("b1 b2")
		b.db.Advance(time.Hour)

		// One claim does a bounded part of the work, and the other key does not wait for the rest.
		request := store.ClaimRequest{Relay: "relay", Receivers: []string{receiver}, Limit: 100, Lease: time.Hour}
		rows := must(b.store.Claim(b.Context(), request))(b.T)
		if replaced := b.db.Count("history"); len(rows) != 1 || b.nameOf(rows[0].DeliveryID) != "b2" || replaced > 1000 {
			b.Fatalf("the first claim has %d rows and replaced %d, want b2 and at most 1,000", len(rows), replaced)
		}
		b.claims(fmt.Sprint("a", events))
		if owed := b.db.Count("delivery"); owed != 2 {
			b.Errorf("%d deliveries are owed, want the two queued ones", owed)
		}
	})
}

func TestKeyThatNeverRestsRunsOnceForEachDelay(t *testing.T) {
	onEachStore(t, latest(time.Hour), func(b *testBundle) {
		for n := 1; n <= 12; n++ {
			name := fmt.Sprint("a", n)
			b.fire(name)
			b.db.Advance(20 * time.Minute)
			if n%3 != 0 {
				b.claims("")
				continue
			}
			b.claims(name)
			b.succeed(name)
		}
	})
}

func TestBusyKeyRunsBesideOtherBusyKeys(t *testing.T) {
	onEachStore(t, latest(0), func(b *testBundle) {
		b.claims("")
		request := store.ClaimRequest{Relay: "relay", Receivers: []string{receiver}, Limit: 100, Lease: time.Hour}
		claimed := 0
		for n := 0; n < 30; n += 10 { // each key gets new rows before each claim
			for _, key := range []string{"a", "b", "c", "d", "e", "f"} {
				b.fire(series(key, n+1, n+10))
			}
			claimed += len(must(b.store.Claim(b.Context(), request))(b.T))
		}
		if claimed != 6 {
			b.Errorf("%d keys have a run, want all 6", claimed)
		}
	})
}

func TestNewerEventReplacesOneThatWaitsForItsRetry(t *testing.T) {
	onEachStore(t, latest(0), func(b *testBundle) {
		b.fire("a1 b1 c1")
		b.claims("a1 b1 c1")
		b.end("a1 b1", store.Ack{Status: waybill.Pending, Wait: time.Hour, Error: "refused"})
		must(b.store.Release(b.Context(), store.ReleaseRequest{Claims: []waybill.Message{b.queued["c1"]}}))(b.T)
		b.fire("a2 c2")
		b.claims("a2 c2")
		b.replaced("a1", "a2")
		b.replaced("c1", "c2")
		b.db.Advance(time.Hour)
		b.claims("b1")
	})
}

func TestNewerEventWaitsForTheDeferralAndTheRateOfItsKey(t *testing.T) {
	f := waybill.Flow{Key: byLetters, Ordered: true, Latest: true, PerKey: waybill.Limit{Rate: 1, Per: time.Hour}}
	onEachStore(t, with(f), func(b *testBundle) {
		b.fire("a1 b1")
		b.claims("a1 b1")
		b.succeed("a1")
		b.end("b1", store.Ack{Status: waybill.Pending, Deferred: true, Wait: 2 * time.Hour, Postpone: 2 * time.Hour})
		b.fire("a2 a3 b2 b3")
		b.claims("")
		b.waits("a", flow.Rate)
		b.waits("b", flow.Deferred)
		b.db.Advance(time.Hour)
		b.claims("a3")
		b.db.Advance(time.Hour)
		b.claims("b3")
	})
}

func TestFailedDeliveryDoesNotBlockALatestKey(t *testing.T) {
	onEachStore(t, latest(0), func(b *testBundle) {
		b.fire("a1 b1")
		b.claims("a1 b1")
		b.fail("a1 b1")
		b.fire("a2")
		b.claims("a2")
		b.retry(store.Filter{}, 2)
		b.claims("b1")
		b.succeed("a2")
		b.claims("")
		b.replaced("a1", "a2")
	})
}

func TestOldEventNeverRunsAfterANewerOne(t *testing.T) {
	onEachStore(t, latest(0), func(b *testBundle) {
		b.withoutReceiver().fire("a1 b1")
		b.fire("a2")
		b.claims("a2")
		b.succeed("a2")
		b.fire("a3 a4")
		b.claims("a4")
		b.succeed("a4")
		for range 3 { // the state of the key is deleted
			b.claims("")
			b.db.Advance(24 * time.Hour)
		}

		must(b.store.Replay(b.Context(), receiver, store.EventFilter{}))(b.T)
		b.runAgain("a2")
		b.runAgain("a3")
		b.claims("b1")
		for _, name := range []string{"a1", "a2", "a3"} {
			b.replaced(name, "a4")
		}
		b.runAgain("a4")
		b.claims("a4")
	})
}

func TestReplayedEventReplacesNoNewerOne(t *testing.T) {
	onEachStore(t, latest(0), func(b *testBundle) {
		b.withoutReceiver().fire(series("a", 1, 1100))
		b.fire("a1101")
		must(b.store.Replay(b.Context(), receiver, store.EventFilter{Limit: -1}))(b.T)
		b.claims("a1101")
		b.succeed("a1101")
		b.claims("")
	})
}

func TestCancelOfTheNewestBringsNoOlderOneBack(t *testing.T) {
	onEachStore(t, latest(time.Hour), func(b *testBundle) {
		b.fire("a1 a2")
		b.claims("")
		_, _, err := b.store.Cancel(b.Context(), store.Filter{IDs: []int64{b.delivery("a2").ID}})
		must(0, err)(b.T)
		b.db.Advance(time.Hour)
		b.claims("")
		b.runAgain("a1")
		b.claims("a1")
	})
}

func TestRowsOfNewestEventsGoWithTheOldEvents(t *testing.T) {
	onEachStore(t, latest(0), func(b *testBundle) {
		b.fire("a1")
		b.claims("a1")
		b.succeed("a1")
		b.claims("")
		b.db.Advance(2 * time.Hour)
		b.fire("b1")
		b.claims("b1")
		b.succeed("b1")
		b.claims("")
		for want := 1; want >= 0; want-- {
			must(b.store.Prune(b.Context(), store.PruneRequest{Keep: time.Hour}))(b.T)
			b.db.Advance(2 * time.Hour)
			b.claims("")
			if got := b.db.Count("flow_key") - 1; got != want { // one is the receiver's own
				b.Fatalf("%d newest events are left, want %d", got, want)
			}
		}
	})
}

func TestNothingIsReplacedBesideARelayThatWantsEveryEvent(t *testing.T) {
	onEachStore(t, with(waybill.Flow{Key: byLetters, Ordered: true, SkipFailed: true}), func(b *testBundle) {
		b.claims("")
		b = b.process(latest(0))
		b.fire("a1 a2 a3")
		b.claims("a1")
		b.succeed("a1")
		b.db.Advance(time.Minute) // the other relay has ended
		b.claims("a3")
	})
}

func TestNewestRowWaitsForALockedOlderOne(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := onPostgresInMode(t, latest(0), pgx.QueryExecModeExec)
		b.fire("a1 a2 a3 b1 b2")
		tx := b.begin(pgx.ReadCommitted)
		must(tx.Exec(t.Context(), "SELECT FROM shop.delivery ORDER BY id LIMIT 1 FOR UPDATE"))(t)
		b.claims("b2")
		b.db.Advance(time.Second)
		b.claims("")
		must(0, tx.Rollback(t.Context()))(t)
		b.db.Advance(time.Second)
		b.claims("a3")
		b.replaced("a1", "a3")
	})
}

// statementLog has the text of each statement that its connections send.
type statementLog struct{ texts []string }

func (l *statementLog) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	l.texts = append(l.texts, q.SQL)
	return ctx
}

func (l *statementLog) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	l.texts = append(l.texts, "a batch")
	return ctx
}

func (l *statementLog) TraceBatchQuery(_ context.Context, _ *pgx.Conn, q pgx.TraceBatchQueryData) {
	l.texts = append(l.texts, q.SQL)
}

func (*statementLog) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}
func (*statementLog) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

func TestFireSendsTheStatementsOfOrderAlone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := onPostgres(t, ordered())
		b.fire(series("a", 1, 10))
		statementsOf := func(reg *waybill.Registry) []string {
			log := &statementLog{}
			config := b.db.Pool.Config().ConnConfig
			config.Tracer = log
			conn := must(pgx.ConnectConfig(t.Context(), config))(t)
			defer conn.Close(t.Context())
			b.process(reg).fireIn(must(conn.Begin(t.Context()))(t), "a11")
			return log.texts
		}
		want := statementsOf(ordered())
		if got := statementsOf(latest(0)); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if slices.Equal(statementsOf(declare(waybill.Options{})), want) {
			t.Error("the control without a flow sends the same statements")
		}
	})
}

func TestPlaceholderThatIsPlannedLateIsReplaced(t *testing.T) {
	t.Parallel()
	for name, delay := range map[string]func(b *testBundle, plan func()) (makeDue func()){
		"after a failure": func(b *testBundle, plan func()) func() {
			plan()
			return func() { b.db.Advance(time.Minute) }
		},
		"after a cancel and a retry": func(b *testBundle, _ func()) func() {
			placeholders := store.Filter{IDs: []int64{b.delivery("a1").ID, b.delivery("b1").ID}}
			n, _, err := b.store.Cancel(b.Context(), placeholders)
			must(n, err)(b.T)
			placeholders.Status = waybill.Cancelled
			return func() { b.retry(placeholders, 2) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			onEachStore(t, waybill.NewRegistry("shop"), func(b *testBundle) {
				broken := true
				key := waybill.KeyOf(func(j job) string {
					if broken && j.Name != "a2" {
						return ""
					}
					return j.Name[:1]
				})
				b = b.process(declare(waybill.Options{Subscribe: true, Flow: &waybill.Flow{Key: key, Ordered: true, Latest: true}}))
				planner := subscription.New(b.store, waybill.DefaultLane, slog.New(slog.DiscardHandler), nil)
				plan := func() { planner.Once(b.Context()) }
				plan()
				producer := b.withoutReceiver()
				producer.fire("a1 b1")
				makeDue := delay(b, plan)
				producer.fire("a2")
				plan()
				b.claims("a2")
				b.succeed("a2")
				broken = false
				makeDue()
				plan()
				b.claims("b1") // its key has no newer event
				if owed := b.db.Count("delivery"); owed != 1 {
					b.Errorf("%d deliveries are owed, want only b1", owed)
				}
			})
		})
	}
}

func TestOnlyADelayIsInherited(t *testing.T) {
	tomorrow := bubble.Start.Add(24 * time.Hour)
	reg := waybill.NewRegistry("shop")
	waybill.Declare[job](reg, "job")
	waybill.OnEach(reg, receiver, func(_ context.Context, j job) ([]waybill.Target, error) {
		dueAt := map[string]time.Time{"a2": tomorrow}
		return []waybill.Target{{Name: j.Name[:1], DueAt: dueAt[j.Name]}}, nil
	}, func(context.Context, job, string) error { return nil },
		waybill.Options{Delay: 2 * time.Hour, Flow: &waybill.Flow{Ordered: true, Latest: true}})
	onEachStore(t, reg, func(b *testBundle) {
		b.fire("a1 c1")
		b.db.Advance(time.Hour)
		b.fire("a2 c2")
		b.db.Advance(time.Hour)
		b.claims("c2")
		b.succeed("c2")
		b.replaced("a1", "a2")
		b.db.Advance(22 * time.Hour)
		b.claims("a2")
	})
}
