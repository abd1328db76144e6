package registrar_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/internal/feature/registrar"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// audit receives every event.
func (w *town) audit(reg *waybill.Registry) {
	reg.Add(waybill.Receiver{Key: "audit", Event: "*", Options: inLane("audit"), Run: func(_ context.Context, d *waybill.Delivery) error {
		var e placed
		err := json.Unmarshal(d.Event.Payload, &e)
		w.ran("audit", e.N)
		return err
	}})
}

// old receives an event that has nothing to do with the tests.
func old(reg *waybill.Registry) {
	reg.Add(waybill.Receiver{Key: "old", Event: "other", Run: func(context.Context, *waybill.Delivery) error { return nil }})
}

func inLane(lane string) waybill.Options { return waybill.Options{Lane: lane} }

func numbers(from, to int) (all []int) {
	for n := from; n <= to; n++ {
		all = append(all, n)
	}
	return all
}

// prune deletes what the recorded times allow.
func (w *town) prune() {
	w.Helper()
	time.Sleep(2 * time.Second)
	_, err := ops.Prune(w.Context(), w.tool, 0, 0, ops.Action{})
	w.must(err)
}

// startBatch fires an event in a batch whose completion event is named done.
func (p *program) startBatch(member any) {
	w := p.town
	in, tx := w.db.Begin(p.Store)
	ids, err := in.FireAll(w.Context(), member)
	w.must(err)
	_, err = batch.Start(w.Context(), p.Store, waybill.FromSQL(tx), waybill.Event{Name: "done", Payload: []byte("{}")}, ids)
	w.must(cmp.Or(err, tx.Commit()))
}

func TestANewEventWaitsForItsFirstReceivers(t *testing.T) {
	inTown(t, func(w *town) {
		api := w.open("shop")
		w.start("shop", old).stop()
		time.Sleep(3 * time.Hour)
		api.fire(1, 2)
		w.open("billing").fire(3)
		w.wantProblems("it gets the events by itself")
		w.start("shop", old, w.receiver("mail"), w.receiver("sms", inLane("sms"))).stop()
		api.fire(4)
		time.Sleep(50 * time.Minute)
		w.start("shop", w.receiver("crm", inLane("crm"))).stop()
		time.Sleep(15 * time.Minute)
		w.start("shop", w.receiver("mail"), w.receiver("sms", inLane("sms")), w.receiver("crm", inLane("crm")), w.receiver("late"))
		w.wantRuns("shop/crm:[1 2] shop/mail:[1 2 4] shop/sms:[1 2 4]")
		w.wantProblems("1 event named order.placed")
		w.wantCount("unmatched", 1)
	})
}

func TestRowsFromSQLAndSubscribersFollowTheSameRule(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", old).fire(1)
		w.insert(2)
		w.wantRuns("")
		w.start("mail", w.receiver("mail", waybill.Options{Subscribe: true, Lane: "mail"}))
		w.wantRuns("mail/mail:[1 2]")
		w.open("shop").fire(3)
		w.wantRuns("mail/mail:[3]")
		w.wantCount("unmatched", 2)
	})
}

func TestMarkedEventsKeepTheirOrderBeforeLaterOnes(t *testing.T) {
	inTown(t, func(w *town) {
		api := w.open("shop")
		fireAll := func(from, to int) {
			var events []any
			for _, n := range numbers(from, to) {
				events = append(events, placed{fmt.Sprint(n % 30), n})
			}
			_, err := api.FireAll(w.Context(), events...)
			w.must(err)
		}
		fireAll(1, 250)
		worker := w.open("shop", w.receiver("ledger", byCustomer))
		registrar.New(worker, w.db.Logger, worker.Info().Registry.Receivers("")).Once(w.Context())
		time.Sleep(time.Second)
		fireAll(251, 500) // these get their placeholders first
		worker.run(w.db.Logger)
		time.Sleep(30 * time.Second)
		runs, last := w.takeRuns()["shop/ledger"], map[int]int{}
		for _, n := range runs {
			if n < last[n%30] {
				w.Fatalf("event %d ran after %d", n, last[n%30])
			}
			last[n%30] = n
		}
		if slices.Sort(runs); !slices.Equal(runs, numbers(1, 500)) {
			w.Fatalf("%d of 500 events ran", len(runs))
		}
	})
}

func TestAProgramThatDeclaresTheNewReceiverDoesNotOvertakeMarkedEvents(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", old).fire(1)
		declaring := w.open("shop", w.receiver("ledger", byCustomer))
		declaring.fire(2)
		registrar.New(declaring, w.db.Logger, declaring.Info().Registry.Receivers("")).Once(w.Context())
		_, err := declaring.FireAll(w.Context(), placed{"other", 0}, placed{"acme", 3})
		w.must(err)
		w.wantCount("delivery WHERE receiver = 'ledger'", 0)
		w.start("shop", old, w.receiver("ledger", byCustomer))
		if got := slices.DeleteFunc(w.takeRuns()["shop/ledger"], func(n int) bool { return n == 0 }); !slices.Equal(got, []int{1, 2, 3}) {
			w.Fatalf("the order is %v", got)
		}
	})
}

func TestAMarkThatCommitsLateIsNeitherLostNorOvertaken(t *testing.T) {
	t.Parallel()
	stores.EachServer(t, func(t *testing.T, db *stores.Database) {
		w := &town{T: t, db: db, tool: db.Open(waybill.NewRegistry("")), runs: map[string][]int{}}
		api := w.open("shop")
		in, tx := db.Begin(api.Store)
		_, err := in.FireAll(t.Context(), placed{"acme", 1})
		w.must(err)
		w.start("shop", w.receiver("ledger", byCustomer), w.receiver("mail"))
		time.Sleep(20 * time.Second)
		w.must(tx.Commit())
		api.fire(2)
		time.Sleep(time.Minute)
		if runs := w.takeRuns(); !slices.Equal(runs["shop/ledger"], []int{1, 2}) || len(runs["shop/mail"]) != 2 {
			w.Fatalf("the runs are %v", runs)
		}
	}, stores.Options{Shared: true, Conns: 8})
}

func TestEventsOfAnOlderNameNeverRunByThemselves(t *testing.T) {
	for name, age := range map[string]func(*town){
		"after a day": func(*town) { time.Sleep(25 * time.Hour) },
		"after a dismissal": func(w *town) {
			_, err := ops.DismissUnmatched(w.Context(), w.tool, "order.placed", false, ops.Action{})
			w.must(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inTown(t, func(w *town) {
				api := w.open("shop")
				api.fire(1)
				time.Sleep(time.Second)
				age(w)
				api.fire(2)
				worker := w.start("shop", w.receiver("mail"))
				w.wantRuns("")
				w.wantProblems("deploy its receiver, then replay the events")
				_, err := ops.Replay(w.Context(), worker, "mail", store.EventFilter{}, ops.Action{})
				w.must(err)
				w.wantRuns("shop/mail:[1 2]")
				w.wantProblems()
				w.wantCount("unmatched", 0)
			})
		})
	}
}

func TestOnlyEventsThatNobodyReceivesAreMarked(t *testing.T) {
	inTown(t, func(w *town) {
		run := func(context.Context, *waybill.Delivery) error { return waybill.Permanent(errors.New("no")) }
		noTargets := func(context.Context, *waybill.Event) ([]waybill.Target, error) { return nil, nil }
		worker := w.start("shop", func(reg *waybill.Registry) {
			reg.Add(waybill.Receiver{Key: "hook", Event: "user.*", Targets: noTargets, Run: run})
			reg.Add(waybill.Receiver{Key: "ship", Event: "order.paid", Run: run, Options: waybill.Options{OnFailure: "ship.failed"}})
			reg.AllowUnmatched("audit.*")
		})
		api := w.open("shop", func(reg *waybill.Registry) { reg.AllowUnmatched("page.viewed") })
		_, err := ops.DismissUnmatched(w.Context(), w.tool, "metric.*", true, ops.Action{})
		w.must(err)
		time.Sleep(time.Second)
		fire := func(ctx context.Context, p *program, names ...string) {
			for _, name := range names {
				_, err := p.FireAll(ctx, waybill.Event{Name: name, Payload: []byte("{}")})
				w.must(err)
			}
		}
		fire(w.Context(), worker, "user.created", "order.paid", "audit.login")
		fire(w.Context(), api, "user.created", "audit.login", "page.viewed", "metric.cpu")
		fire(waybill.Suppress(w.Context(), "an import"), api, "order.placed")
		w.db.Exec(`INSERT INTO #incoming (name, payload) VALUES ('audit.sql', '{}')`)
		time.Sleep(5 * time.Second)
		w.wantCount("event WHERE name = 'ship.failed'", 1)
		w.wantCount("unmatched", 0)
		fire(w.Context(), w.open("billing"), "audit.login")
		w.wantCount("unmatched", 1)
	})
}

func TestAnAuditLogDoesNotKeepANewNameFromWaiting(t *testing.T) {
	inTown(t, func(w *town) {
		api := w.open("shop")
		api.fire(1)
		w.start("shop", w.audit).fire(2)
		api.fire(3)
		w.wantRuns("audit:[1 2 3]")
		w.wantProblems()
		w.start("shop", w.receiver("mail"))
		w.wantRuns("shop/mail:[1 2 3]")
	})
}

func TestANameThatOnlyAnAuditLogReceivesCostsNothingAfterADay(t *testing.T) {
	inTown(t, func(w *town) {
		api, worker := w.open("shop"), w.start("shop", w.audit)
		api.fire(1)
		w.wantRuns("audit:[1]")
		worker.stop()
		time.Sleep(25 * time.Hour)
		worker.run(w.db.Logger)
		api.fire(2)
		time.Sleep(10 * time.Second)
		worker.stop()
		api.fire(3)
		w.wantCount("unmatched", 0)
		w.start("shop", w.audit, w.receiver("mail"))
		w.wantRuns("audit:[2 3]")
	})
}

func TestThePruneTreatsUnmatchedEventsLikeFailures(t *testing.T) {
	inTown(t, func(w *town) {
		api := w.start("shop", old)
		time.Sleep(2 * time.Minute) // for its first prune
		api.stop()
		for i, envelope := range []waybill.Envelope{{}, {Keep: time.Hour}, {Delete: waybill.WhenSucceeded}} {
			envelope.Event = placed{"acme", i}
			_, err := api.FireAll(w.Context(), envelope)
			w.must(err)
		}
		const whole = "event WHERE name = 'order.placed' AND payload IS NOT NULL"
		time.Sleep(23 * time.Hour)
		w.prune()
		w.wantCount(whole, 3)
		time.Sleep(2 * time.Hour)
		w.prune()
		w.wantCount(whole, 2)
		time.Sleep(40 * 24 * time.Hour)
		w.prune()
		w.wantCount(whole, 1)
		w.wantProblems("1 event named order.placed")
		_, err := ops.Dismiss(w.Context(), w.tool, "unmatched", "", ops.Action{})
		w.must(err)
		w.prune()
		w.wantCount(whole, 0)
	})
}

func TestANewNameOutlastsItsServicesShortRetention(t *testing.T) {
	inTown(t, func(w *town) {
		before := w.start("shop", old)
		time.Sleep(2 * time.Minute)
		before.stop()
		w.must(prune.Change(w.Context(), w.tool, "shop", time.Hour))
		before.fire(1)
		time.Sleep(2 * time.Hour)
		w.prune()
		w.start("shop", old, w.receiver("mail"))
		w.wantRuns("shop/mail:[1]")
	})
}

func TestACancelReachesAnEventThatWaitsForItsFirstReceiver(t *testing.T) {
	inTown(t, func(w *town) {
		ids, err := w.open("shop").FireAll(w.Context(), placed{"acme", 1}, placed{"acme", 2}, placed{"acme", 3})
		w.must(err)
		if cancelled, _, err := ops.Cancel(w.Context(), w.tool, store.Filter{Events: ids, Receiver: "mial"}, ops.Action{}); cancelled != 0 || err == nil {
			w.Fatalf("cancelled %d for a mistyped receiver: %v", cancelled, err)
		}
		program := w.open("shop", w.receiver("mail"))
		for _, filter := range []store.Filter{{Events: ids[:1]}, {Events: ids[1:2], Receiver: "mail"}} {
			for _, action := range []ops.Action{{DryRun: true}, {}} {
				if cancelled, _, err := ops.Cancel(w.Context(), program.Store, filter, action); cancelled != 1 || err != nil {
					w.Fatalf("cancelled %d: %v", cancelled, err)
				}
			}
		}
		w.start("shop", w.receiver("mail"), w.receiver("sms"))
		w.wantRuns("shop/mail:[3] shop/sms:[2 3]")
	})
}

func TestCancellingABatchReachesTheMembersThatWaitForTheirFirstReceiver(t *testing.T) {
	inTown(t, func(w *town) {
		api := w.open("shop")
		for n := 1; n <= 3; n++ {
			api.startBatch(placed{"acme", n})
		}
		did, err := console.Apply(w.Context(), w.tool, command.Action{Verb: command.ToCancel, Filter: store.Filter{Batch: 1}}, ops.Action{})
		if did.Count != 1 || did.Undo != "" || err != nil {
			w.Fatalf("cancelled %d, with the undo %q: %v", did.Count, did.Undo, err)
		}
		_, err = ops.CancelBatch(w.Context(), w.tool, 2, ops.Action{})
		w.must(err)
		api.startBatch(placed{"acme", 4})
		w.start("shop", unrelated("api")) // this ends the batches
		time.Sleep(time.Minute)
		if effect, err := ops.CancelBatch(w.Context(), w.tool, 4, ops.Action{}); err != nil || !strings.Contains(effect.Text, "work of 1 member") {
			w.Fatalf("got %+v and %v", effect, err)
		}
		w.start("shop", w.receiver("mail"))
		w.wantRuns("shop/mail:[3]")
	})
}

func TestDeletingItsEventsDoesNotMakeANameNewAgain(t *testing.T) {
	inTown(t, func(w *town) {
		api := w.open("shop", func(reg *waybill.Registry) { reg.SetRetention("order.placed", 0, waybill.WhenSettled) })
		api.fire(1)
		time.Sleep(25 * time.Hour)
		for n := range 2 {
			w.prune()
			w.wantCount("event WHERE name = 'order.placed'", 0)
			api.fire(n)
		}
	})
}

func TestAMarkHoldsUpNoBatch(t *testing.T) {
	inTown(t, func(w *town) {
		worker := w.start("shop", func(reg *waybill.Registry) { reg.AllowUnmatched("done") })
		worker.startBatch(placed{"acme", 1})
		time.Sleep(10 * time.Second)
		w.wantCount("event WHERE name = 'done'", 1)
		w.wantCount("unmatched", 1)
	})
}

func TestUnmatchedEventsNameTheServiceThatWouldReceiveThem(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop-worker", w.receiver("mail"))
		w.open("shop").fire(1, 2)
		w.wantProblems("`bridge --namespace waybill hand-over --from shop-worker --to shop`")
		w.handOver(ops.HandOverRequest{From: "shop-worker", To: "shop"}, 0)
		w.wantRuns("shop-worker/mail:[1 2]")
		w.wantProblems()
	})
}

func TestAnEventIsUnmatchedOnceItsOnlyReceiverHasDroppedIt(t *testing.T) {
	inTown(t, func(w *town) {
		api := w.open("shop")
		w.start("shop", w.receiver("mail")).stop()
		rolledBack := w.start("shop", func(reg *waybill.Registry) {
			reg.Add(waybill.Receiver{Key: "mail", Event: "other", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		})
		time.Sleep(time.Minute)
		api.fire(1)
		w.wantProblems("1 event named order.placed")
		rolledBack.stop()
		w.start("shop", w.receiver("mail"))
		time.Sleep(time.Minute)
		w.wantProblems()
	})
}

func TestWhatTheLastReleaseFindsAfterTheMigrationIsReported(t *testing.T) {
	inTown(t, func(w *town) {
		w.open("shop").fire(1)
		w.db.Exec(`DELETE FROM #unmatched`)
		w.db.Exec(`INSERT INTO #missed SELECT '', 'unmatched', id, name, recorded_at, true FROM #event`)
		w.start("shop")
		w.wantProblems("1 event named order.placed")
		w.wantCount("missed", 0)
	})
}
