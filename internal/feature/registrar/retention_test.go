package registrar_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/internal/feature/registrar"
	"github.com/waybill-go/waybill/ops"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

func keepsOrders(keep time.Duration, when waybill.Deletion) declaration {
	return func(reg *waybill.Registry) { reg.SetRetention("order.placed", keep, when) }
}

// unrelated gives a program a relay, in a lane of its own.
func unrelated(key string) declaration {
	return func(reg *waybill.Registry) {
		run := func(context.Context, *waybill.Delivery) error { return nil }
		reg.Add(waybill.Receiver{Key: key, Event: "other", Run: run, Options: waybill.Options{Lane: key}})
	}
}

// wantKeep waits for the records to settle, and fires an event from a program that declares no retention.
func (w *town) wantKeep(service string, want time.Duration) {
	w.Helper()
	time.Sleep(time.Minute)
	ids, err := w.open(service).FireAll(w.Context(), placed{})
	w.must(err)
	w.wantCount(fmt.Sprintf("event WHERE id = %d AND COALESCE(keep_seconds, 0) = %d", ids[0], want/time.Second), 1)
}

func TestAnEventsLongRetentionOutlastsTheWorkerThatDeclaresIt(t *testing.T) {
	inSmallTown(t, func(w *town) {
		w.start("shop", unrelated("api"))
		worker := w.start("shop", w.receiver("mail"), keepsOrders(7*year, ""))
		if err := registrar.EndRetention(w.Context(), w.tool, "shop", "order.placed"); !strings.Contains(fmt.Sprint(err), "still declares") {
			w.Errorf("ending it beside its worker: %v", err)
		}
		worker.stop()
		w.wantKeep("shop", 7*year)

		shorter := w.start("shop", w.receiver("mail"), keepsOrders(year, ""))
		w.wantKeep("shop", 7*year) // the API doesn't ask for it
		time.Sleep(15 * time.Minute)
		w.wantProblems("retention shop default --event order.placed")
		w.must(registrar.EndRetention(w.Context(), w.tool, "shop", "order.placed"))
		w.wantKeep("shop", year)
		shorter.stop()
		time.Sleep(time.Second)
		w.must(registrar.EndRetention(w.Context(), w.tool, "shop", "order.placed"))
		w.wantKeep("shop", 0)
	})
}

func TestAnEventsShorterRetentionWaitsForTheProcessesWithALongerOne(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", w.receiver("mail"), keepsOrders(year, ""))
		longer := w.start("shop", w.receiver("mail"), keepsOrders(7*year, ""))
		w.start("shop", w.receiver("mail"), keepsOrders(year, ""))
		w.wantKeep("shop", 7*year)
		longer.stop()
		w.wantKeep("shop", year)
	})
}

func TestAnEventsFirstRetentionWaitsForTheProcessesWithoutOne(t *testing.T) {
	for name, c := range map[string]struct {
		keep time.Duration
		when waybill.Deletion
	}{"Keep": {keep: time.Hour}, "Delete": {time.Hour, waybill.WhenSettled}} {
		t.Run(name, func(t *testing.T) {
			inSmallTown(t, func(w *town) {
				production := w.start("shop", w.receiver("mail"))
				time.Sleep(time.Second)
				w.start("shop", w.receiver("mail"), keepsOrders(c.keep, c.when))
				w.wantKeep("shop", 0)
				w.wantProblems() // this can still be a deploy
				time.Sleep(15 * time.Minute)
				w.wantProblems("doesn't declare the Keep or Delete of order.placed")

				production.stop()
				w.wantKeep("shop", c.keep)
				w.wantProblems()
			})
		})
	}
}

func TestAShortRetentionComesBackWithItsWorker(t *testing.T) {
	inTown(t, func(w *town) {
		deletes := keepsOrders(time.Hour, waybill.WhenSettled)
		worker := w.start("shop", w.receiver("mail"), deletes)
		w.start("shop", unrelated("api"))
		worker.stop()
		w.wantKeep("shop", 0)
		w.start("shop", w.receiver("mail"), deletes)
		w.wantKeep("shop", time.Hour)
	})
}

func TestAnEventsRetentionIsLongIfItsServicesTimeIsShorter(t *testing.T) {
	inTown(t, func(w *town) {
		worker := w.start("shop", w.receiver("mail"), keepsOrders(14*day, ""))
		w.start("shop", unrelated("api"))
		time.Sleep(time.Minute)
		w.must(prune.Change(w.Context(), w.tool, "shop", 7*day))
		worker.stop()
		w.wantKeep("shop", 14*day)
	})
}

func TestRenamingAServiceKeepsTheRetentionsOfItsNewName(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", unrelated("api")).stop()
		w.start("store", w.receiver("mail"), keepsOrders(7*year, "")).stop()
		w.handOver(ops.HandOverRequest{From: "shop", To: "store"}, 0)
		w.wantKeep("store", 7*year)
		w.start("store", w.receiver("mail"), keepsOrders(year, ""))
		w.wantKeep("store", year)
	})
}

func TestARowFromSQLGetsTheRetentionOfItsSubscriber(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("codes", w.receiver("sms", waybill.Options{Subscribe: true}), keepsOrders(0, waybill.WhenSettled)).stop()
		w.insert(1)
		w.start("billing", unrelated("other"))
		w.wantCount("event WHERE keep_seconds = 1", 1)
	})
}
