package registrar_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// obey runs the commands that the status advises for a kind of problem, as the stock command would.
func (w *town) obey(kind string) {
	w.Helper()
	report, err := ops.Status(w.Context(), w.tool, nil)
	w.must(err)
	problem := report.Problems[slices.IndexFunc(report.Problems, func(p ops.Problem) bool { return p.Kind == kind })]
	for step := range strings.SplitSeq(problem.Fix, " && ") {
		words := strings.Fields(step)
		after := func(flag string) (at time.Time) {
			if i := slices.Index(words, flag); i >= 0 {
				w.must(at.UnmarshalText([]byte(words[i+1])))
			}
			return at
		}
		receiver := words[slices.Index(words, "--receiver")+1]
		if slices.Contains(words, "retry") {
			cancelled := store.Filter{Receiver: receiver, Status: waybill.Cancelled, Since: after("--since"), Until: after("--until")}
			_, _, err = ops.Retry(w.Context(), w.tool, cancelled, ops.Action{})
		} else {
			_, err = ops.Replay(w.Context(), w.tool, receiver, store.EventFilter{Since: after("--since")}, ops.Action{})
		}
		w.must(err)
	}
}

// deployRemoval removes a receiver with Remove, which cancels the events that are fired until it acts.
func (w *town) deployRemoval(name string, cancelled ...int) {
	remover := w.start("shop", removing(name))
	w.open("shop").fire(cancelled...)
	time.Sleep(time.Minute)
	remover.stop()
}

func (w *town) removeByHand(name string) {
	w.Helper()
	time.Sleep(time.Minute)
	_, err := ops.Remove(w.Context(), w.tool, name, ops.Action{})
	w.must(err)
	time.Sleep(time.Minute)
}

func TestASecondRemovalKeepsAGapThatIsStillOpen(t *testing.T) {
	for name, names := range map[string][]string{"with one name": {"ledger"}, "after a rename": {"books", "ledger"}} {
		t.Run(name, func(t *testing.T) {
			inTown(t, func(w *town) {
				api, declared := w.open("shop"), w.posting(waybill.Options{}, names[0], names[1:]...)
				w.start("shop", w.posting(waybill.Options{}, "ledger")).stop()
				w.deployRemoval("ledger", 1)
				api.fire(2)
				w.start("shop", declared).stop()
				time.Sleep(time.Minute)
				api.fire(3)
				_, _, err := ops.Cancel(w.Context(), w.tool, store.Filter{Receiver: names[0]}, ops.Action{})
				w.must(err)
				time.Sleep(2 * time.Hour)
				api.fire(4)
				w.removeByHand(names[0])
				api.fire(5)

				w.start("shop", declared)
				w.obey("came_back")
				w.wantRuns("posted:[1 2 4 5]")
				w.wantProblems()
			})
		})
	}
}

func TestAGapOutlastsASecondRemovalThatMissesNothing(t *testing.T) {
	inSmallTown(t, func(w *town) {
		w.start("shop", w.receiver("fax")).stop()
		w.deployRemoval("fax", 1)
		w.start("shop", w.receiver("fax")).stop()
		w.removeByHand("fax")

		w.start("shop", w.receiver("fax"))
		_, err := ops.Replay(w.Context(), w.tool, "fax", store.EventFilter{}, ops.Action{})
		w.must(err)
		w.wantProblems("came_back") // the event is still cancelled
		w.obey("came_back")
		w.wantRuns("shop/fax:[1]")
		w.wantProblems()
	})
}

func TestAGapOutlastsTheEndOfItsFormerName(t *testing.T) {
	inSmallTown(t, func(w *town) {
		ledger, books := w.posting(waybill.Options{}, "ledger"), w.posting(waybill.Options{}, "books", "ledger")
		w.start("shop", ledger).stop()
		w.deployRemoval("ledger", 1)
		w.start("shop", ledger).stop()
		w.start("shop", books).stop()
		time.Sleep(time.Minute)
		_, err := ops.Unsubscribe(w.Context(), w.tool, "ledger", ops.Action{})
		w.must(err)
		w.removeByHand("books")
		w.open("shop").fire(2)

		w.start("shop", books)
		w.obey("came_back")
		w.wantRuns("posted:[1 2]")
		w.wantProblems()
	})
}

func TestTheGapAfterARollbackLeavesOutWhatTheNewNameHasRun(t *testing.T) {
	inSmallTown(t, func(w *town) {
		api, ledger := w.open("shop"), w.posting(waybill.Options{}, "ledger")
		w.start("shop", ledger).stop()
		renamed := w.start("shop", w.posting(waybill.Options{}, "books", "ledger"))
		time.Sleep(time.Minute)
		api.fire(1)
		w.wantRuns("posted:[1]")
		renamed.stop()
		w.deployRemoval("books", 2)
		api.fire(3)

		w.start("shop", ledger)
		w.obey("came_back")
		w.wantRuns("posted:[2 3]")
	})
}

func TestWorkThatWasDueCanBeRetriedAfterASecondRemoval(t *testing.T) {
	inSmallTown(t, func(w *town) {
		w.start("shop", w.receiver("fax")).stop()
		w.open("shop").fire(1)
		time.Sleep(time.Minute)
		w.deployRemoval("fax")
		back := w.start("shop", w.receiver("fax"))
		_, err := ops.Replay(w.Context(), w.tool, "fax", store.EventFilter{}, ops.Action{})
		w.must(err)
		back.stop()
		w.removeByHand("fax")

		w.start("shop", w.receiver("fax"))
		w.obey("removed")
		w.wantRuns("shop/fax:[1]")
	})
}

// endFormerName renames ledger to books, and then ends the former name.
func (w *town) endFormerName() (books declaration) {
	books = w.posting(waybill.Options{}, "books")
	w.start("shop", w.posting(waybill.Options{}, "ledger")).stop()
	w.start("shop", w.posting(waybill.Options{}, "books", "ledger")).stop()
	w.start("shop", books).stop()
	time.Sleep(time.Minute)
	_, err := ops.Unsubscribe(w.Context(), w.tool, "ledger", ops.Action{})
	w.must(err)
	return books
}

func TestTheAdviceForAGapWorksWithAFormerNameThatHasNoRows(t *testing.T) {
	inSmallTown(t, func(w *town) {
		books := w.endFormerName()
		w.open("shop").fire(1)
		w.removeByHand("books")
		w.db.Exec("DELETE FROM #process") // as after a day
		w.start("shop", books)
		w.obey("came_back")
		w.wantRuns("posted:[1]")
	})
}

func TestTheAdviceForAGapLeavesAFormerNameToItsNewService(t *testing.T) {
	inSmallTown(t, func(w *town) {
		books := w.endFormerName()
		w.open("shop").fire(1)
		w.removeByHand("books")
		w.start("bank", w.receiver("ledger")).stop()
		w.handOver(ops.HandOverRequest{Receiver: "ledger", To: "bank"}, 0)
		bank := w.start("bank", w.receiver("ledger"))
		bank.stop()
		bank.fire(2)
		_, _, err := ops.Cancel(w.Context(), w.tool, store.Filter{Receiver: "ledger"}, ops.Action{})
		w.must(err)
		_, err = ops.Dismiss(w.Context(), w.tool, "came_back", "ledger", ops.Action{})
		w.must(err)

		bank.run(w.db.Logger)
		w.start("shop", books)
		w.obey("came_back")
		w.wantRuns("posted:[1]")
	})
}

func TestReopenDoesNotUseANameThatHasEnded(t *testing.T) {
	inSmallTown(t, func(w *town) {
		before := w.start("shop", w.posting(waybill.Options{}, "ledger"))
		before.fire(1)
		w.wantRuns("posted:[1]")
		before.stop()
		w.start("shop", w.endFormerName())
		again := ops.ReplayRequest{Receivers: []string{"books"}, Events: store.EventFilter{IDs: []int64{1}}, Reopen: true}
		_, err := ops.ReplayAll(w.Context(), w.tool, again, ops.Action{})
		w.must(err)
		w.wantRuns("posted:[1]")
	})
}
