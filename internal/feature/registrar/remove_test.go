package registrar_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/removal"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func removing(name string) declaration { return func(reg *waybill.Registry) { reg.Remove(name) } }

// retryAndReplay does what the problem came_back advises.
func (p *program) retryAndReplay(receiver string) {
	w := p.town
	w.Helper()
	_, _, err := ops.Retry(w.Context(), p, store.Filter{Receiver: receiver, Status: waybill.Cancelled}, ops.Action{})
	w.must(err)
	_, err = ops.Replay(w.Context(), p, receiver, store.EventFilter{}, ops.Action{})
	w.must(err)
}

func TestRemoveEndsAReceiverWithTheDeploy(t *testing.T) {
	for name, options := range map[string]waybill.Options{"plain": {}, "ordered": byCustomer, "subscriber": {Subscribe: true}} {
		t.Run(name, func(t *testing.T) {
			inTown(t, func(w *town) {
				api, oldAPI := w.open("shop"), w.open("shop", w.receiver("fax", options))
				before := w.start("shop", w.receiver("mail"), w.receiver("fax", options))
				w.start("shop", w.receiver("mail"), removing("fax"))
				time.Sleep(2 * time.Minute)
				api.fire(1)
				w.wantRuns("shop/fax:[1] shop/mail:[1]")
				before.stop()
				api.fire(2)
				oldAPI.fire(3)
				time.Sleep(time.Minute)
				api.fire(4)
				oldAPI.fire(5)
				w.wantRuns("shop/mail:[2 3 4 5]")
				w.wantCount("delivery", 0)
				w.wantProblems()
			})
		})
	}
}

func TestRemoveReportsTheWorkThatWasDueBefore(t *testing.T) {
	inTown(t, func(w *town) {
		api, before := w.open("shop"), w.start("shop", w.receiver("mail"), w.receiver("fax"))
		before.stop()
		api.fire(1)
		before.fire(2)
		time.Sleep(time.Second)
		after := w.start("shop", w.receiver("mail"), removing("fax"))
		time.Sleep(time.Minute)
		w.wantRuns("shop/mail:[1 2]")
		after.stop()
		time.Sleep(40 * 24 * time.Hour)
		w.prune()
		w.wantProblems("before it had run 2 events")
		back := w.start("shop", w.receiver("mail"), w.receiver("fax"))
		back.retryAndReplay("fax")
		w.wantRuns("shop/fax:[1 2]")
		w.wantProblems()
	})
}

func TestASecondProcessDoesNotOverwriteARemoval(t *testing.T) {
	inTown(t, func(w *town) {
		before := w.start("shop", w.receiver("fax", waybill.Options{Delay: 72 * time.Hour}))
		before.stop()
		before.fire(1)
		records, err := owners.Read(w.Context(), w.tool.Tables())
		w.must(err)
		for range 2 {
			w.must(removal.Begin(w.Context(), w.tool, records, "fax", time.Time{}))
			_, err = removal.Sweep(w.Context(), w.tool, "fax")
			w.must(err)
		}
		before.run(w.db.Logger)
		w.wantProblems("came_back")
	})
}

func TestRemoveCountsAnEventOnceUnderAllNamesOfItsReceiver(t *testing.T) {
	inTown(t, func(w *town) {
		renamed := w.posting(waybill.Options{}, "receipt", "mail")
		w.start("shop", w.posting(waybill.Options{}, "mail")).stop()
		w.start("shop", renamed).stop()
		w.open("shop").fire(1, 2)
		time.Sleep(time.Second)
		w.start("shop", removing("receipt"))
		time.Sleep(time.Minute)
		w.wantProblems("receipt was removed at")
		w.start("shop", renamed).retryAndReplay("receipt")
		w.wantRuns("posted:[1 2]")
		w.wantProblems()
	})
}

func TestRemoveCancelsTheRunOfAKilledWorker(t *testing.T) {
	inTown(t, func(w *town) {
		before := w.start("shop", w.receiver("fax"))
		before.stop()
		before.fire(1)
		claimed, err := before.Claim(w.Context(), store.ClaimRequest{Relay: "killed", Receivers: []string{"fax"}, Lease: time.Hour, Limit: 1})
		w.must(err)
		_, err = before.Take(w.Context(), waybill.TakeRequest{Worker: "killed", Messages: []waybill.Message{claimed[0].Message}})
		w.must(err)
		time.Sleep(time.Second)
		w.start("shop", removing("fax"))
		time.Sleep(time.Minute)
		w.wantCount("delivery", 0)
		w.wantProblems("before it had run 1 event")
		if n, err := ops.Dismiss(w.Context(), w.tool, "removed", "fax", ops.Action{}); n != 1 {
			w.Fatalf("dismissed %d: %v", n, err)
		}
		w.wantProblems()
	})
}

func TestAReceiverThatComesBackIsOfferedItsGapAndIsNotRemovedAgain(t *testing.T) {
	inTown(t, func(w *town) {
		api := w.open("shop")
		w.start("shop", w.receiver("fax")).stop()
		w.start("shop", removing("fax"))
		api.fire(1)
		time.Sleep(time.Minute)
		api.fire(2)
		back := w.start("shop", w.receiver("fax"))
		api.fire(3)
		w.wantRuns("shop/fax:[3]")
		w.wantProblems("came_back: fax is back", "unmatched")
		_, err := ops.Replay(w.Context(), back, "fax", store.EventFilter{}, ops.Action{})
		w.must(err)
		w.wantProblems("came_back") // one is still cancelled
		back.retryAndReplay("fax")
		w.wantRuns("shop/fax:[1 2]")
		w.wantProblems()

		back.stop()
		api.fire(4)
		time.Sleep(5 * time.Minute)
		w.wantProblems("If you have deleted fax on purpose, run `bridge --namespace waybill remove fax`")
		back.run(w.db.Logger)
		w.wantRuns("shop/fax:[4]")
	})
}

func TestTheGapOfAnOrderedReceiverRunsInItsOrder(t *testing.T) {
	inTown(t, func(w *town) {
		api := w.open("shop")
		w.start("shop", w.receiver("mail"), w.receiver("ledger", byCustomer)).stop()
		w.start("shop", w.receiver("mail"), removing("ledger"))
		api.fire(1, 2)
		time.Sleep(time.Minute)
		api.fire(3, 4)
		back := w.start("shop", w.receiver("mail"), w.receiver("ledger", byCustomer))
		w.wantProblems("It is ordered")
		w.open("shop", w.receiver("ledger", byCustomer)).retryAndReplay("ledger")
		if got := w.takeRuns()["shop/ledger"]; !slices.Equal(got, numbers(1, 4)) {
			w.Fatalf("the order is %v", got)
		}
		back.stop()
	})
}

func TestARenameLeavesTheGapToTheOperator(t *testing.T) {
	for name, comesBackFirst := range map[string]bool{"after the return": true, "with the return": false} {
		for kind, options := range map[string]waybill.Options{"plain": {}, "ordered": byCustomer} {
			t.Run(name+" "+kind, func(t *testing.T) {
				inTown(t, func(w *town) {
					api, renamed := w.open("shop"), w.posting(options, "books", "ledger")
					w.start("shop", w.posting(options, "ledger")).stop()
					w.start("shop", removing("ledger"))
					time.Sleep(time.Minute)
					api.fire(1)
					if comesBackFirst {
						w.start("shop", w.posting(options, "ledger")).stop()
					}
					back := w.start("shop", renamed)
					api.fire(2)
					w.wantRuns("posted:[2]")
					w.wantProblems("came_back: ledger is back", "Otherwise, replay the events")
					back.retryAndReplay("ledger")
					w.wantRuns("posted:[1]")
					w.wantProblems()
				})
			})
		}
	}
}

func TestTheGapOfARenamedOrderedReceiverRunsInItsOrder(t *testing.T) {
	for name, before := range map[string][]string{"one former name": {"ledger"}, "two former names": {"ledger", "journal"}} {
		t.Run(name, func(t *testing.T) {
			inTown(t, func(w *town) {
				api := w.open("shop")
				w.start("shop", w.posting(byCustomer, before[len(before)-1])).stop()
				w.start("shop", w.posting(byCustomer, before[0], before[1:]...)).stop()
				w.start("shop", removing("ledger"))
				api.fire(1, 2)
				time.Sleep(time.Minute)
				api.fire(3, 4)
				back := w.start("shop", w.posting(byCustomer, "books", before...))
				w.wantProblems("It is ordered", "unmatched")
				back.stop()
				_, _, err := ops.Retry(w.Context(), back, store.Filter{Receiver: "books", Status: waybill.Cancelled}, ops.Action{})
				w.must(err)
				_, err = ops.Replay(w.Context(), w.tool, "books", store.EventFilter{}, ops.Action{})
				if err == nil || !strings.Contains(err.Error(), "books hasn't planned the retried events") {
					w.Fatalf("the replay has returned %v, although it would overtake the retried events", err)
				}
				back.run(w.db.Logger)
				back.retryAndReplay("books")
				if got := w.takeRuns()["posted"]; !slices.Equal(got, numbers(1, 4)) {
					w.Fatalf("the order is %v", got)
				}
			})
		})
	}
}

func TestAReceiverThatHasMissedNothingComesBackQuietly(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", w.receiver("fax")).stop()
		w.start("shop", removing("fax"))
		time.Sleep(time.Minute)
		w.wantCount("declaration WHERE kind = 'removed'", 1)
		w.start("shop", w.receiver("fax"))
		w.wantProblems()
	})
}

func TestRemoveLeavesANameThatIsNotOnlyItsOwn(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", w.receiver("fax"), w.receiver("mail")).stop()
		w.start("shop", w.receiver("fax"), w.receiver("receipt"), func(reg *waybill.Registry) { reg.Rename("mail", "receipt") }).stop()
		w.start("crm", w.receiver("fax")).stop()
		w.start("billing", removing("fax"), removing("receipt"))
		w.start("shop", w.receiver("receipt"), removing("fax"), removing("mail"), removing("unknown"))
		time.Sleep(2 * time.Minute)
		w.wantCount("declaration WHERE kind = 'removed'", 0)
	})
}

func TestAMissingReceiverIsReportedWithWhatItHoldsUp(t *testing.T) {
	inTown(t, func(w *town) {
		before := w.start("shop", w.receiver("mail"), w.receiver("fax"))
		if _, err := ops.Remove(w.Context(), w.tool, "fax", ops.Action{}); err == nil || !strings.Contains(err.Error(), "a running process declares") {
			w.Fatalf("remove beside its worker: %v", err)
		}
		before.stop()
		before.fire(1)
		after := w.start("shop", w.receiver("mail"), func(reg *waybill.Registry) { reg.AllowUnmatched("done") })
		after.startBatch(waybill.Envelope{Event: placed{"acme", 2}, Delete: waybill.WhenSucceeded})
		time.Sleep(40 * time.Second)
		w.wantProblems("its batches can't finish, and its events can't be deleted, even with Keep or Delete")
		w.wantProblems("add Remove(\"fax\") to its program (removed: in a receivers file), or run `bridge --namespace waybill remove fax`")
		for _, action := range []ops.Action{{DryRun: true}, {}} {
			if cancelled, err := ops.Remove(w.Context(), w.tool, "fax", action); cancelled != 2 {
				w.Fatalf("cancelled %d: %v", cancelled, err)
			}
		}
		after.fire(3)
		w.wantRuns("shop/mail:[1 2 3]")
		w.wantCount("event WHERE name = 'done'", 1)
		w.wantProblems()
	})
}
