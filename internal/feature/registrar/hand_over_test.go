package registrar_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/registrar"
	"github.com/waybill-go/waybill/ops"
)

// Each API fires every 20 ms, so on MySQL some of them use the records from before the hand-over.
func TestAHandOverUnderLoadRunsEachEventOnce(t *testing.T) {
	subscribes := waybill.Options{Subscribe: true}
	for name, test := range map[string]struct {
		before, after waybill.Options
		from          []string
	}{
		"to a receiver":            {from: []string{"billing"}},
		"to a subscriber":          {after: subscribes, from: []string{"shop", "billing"}},
		"between subscribers":      {before: subscribes, after: subscribes, from: []string{"shop", "billing", "crm"}},
		"a subscriber that's down": {after: subscribes, from: []string{"shop", "billing"}},
	} {
		t.Run(name, func(t *testing.T) {
			inTown(t, func(w *town) {
				shop := w.start("shop", w.receiver("mail", test.before))
				billing := w.start("billing", w.receiver("mail", test.after))
				if shop.stop(); name == "a subscriber that's down" {
					billing.stop()
				}
				var apis []*program
				for _, service := range test.from {
					apis = append(apis, w.open(service))
				}
				done := make(chan error)
				time.AfterFunc(250*time.Millisecond, func() {
					_, err := ops.HandOver(w.Context(), w.tool, ops.HandOverRequest{Receiver: "mail", To: "billing"}, ops.Action{})
					done <- err
				})
				var want []int
				for range 25 {
					for _, api := range apis {
						want = append(want, len(want))
						api.fire(len(want) - 1)
					}
					time.Sleep(20 * time.Millisecond)
				}
				if w.must(<-done); name == "a subscriber that's down" {
					w.start("billing", w.receiver("mail", test.after))
				}
				w.wantRuns(fmt.Sprint("billing/mail:", want))
				w.wantProblems()
			})
		})
	}
}

func TestAfterAMoveTheAdviceRunsEachEventOfTheFormerOwnerOnce(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", w.receiver("mail")).stop()
		billing := w.start("billing", w.receiver("mail"))
		w.handOver(ops.HandOverRequest{Receiver: "mail", To: "billing"}, 0)
		api := w.open("shop", w.receiver("mail"))
		api.fire(1) // Subscribe has been forgotten
		billing.stop()
		w.start("billing", w.receiver("mail", waybill.Options{Subscribe: true}))
		time.Sleep(time.Second)
		api.fire(2)
		w.wantRuns("billing/mail:[2]")
		time.Sleep(5 * time.Minute)
		w.wantProblems("hasn't got already")

		w.handOver(ops.HandOverRequest{Receiver: "mail", From: "shop", As: "mail"}, 1)
		w.open("shop").fire(3)
		w.wantRuns("billing/mail:[1 3]")
		w.wantProblems()
	})
}

func TestEventsAreNotPassedOnToAnOwnerThatDoesNotReceiveThem(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("billing", unrelated("mail"))
		w.open("shop", w.receiver("mail")).fire(1)
		_, err := ops.HandOver(w.Context(), w.tool, ops.HandOverRequest{Receiver: "mail", From: "shop", As: "mail"}, ops.Action{})
		if !strings.Contains(fmt.Sprint(err), "mail doesn't receive order.placed") {
			w.Errorf("got the error %v", err)
		}
		w.wantCount("delivery WHERE receiver = 'waybill.plan.mail@shop'", 1)
	})
}

func TestARenamedServiceGetsItsNewEventsAtOnce(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", w.receiver("mail")).stop()
		subscriber := w.receiver("mail", waybill.Options{Subscribe: true})
		w.start("store", subscriber).stop()
		w.handOver(ops.HandOverRequest{From: "shop", To: "store"}, 0)
		w.open("crm").fire(1)
		w.start("store", subscriber)
		w.wantRuns("store/mail:[1]")
	})
}

func TestAFirstStartFindsOtherServicesRowsHoweverOld(t *testing.T) {
	inTown(t, func(w *town) {
		shop := w.open("shop", w.receiver("mail"))
		_, err := shop.FireAll(w.Context(), slices.Repeat([]any{placed{}}, 1100)...) // more than one page
		w.must(err)
		w.open("billing", w.receiver("mail")).fire(1)
		w.open("crm").fire(2)
		w.db.Exec(`UPDATE #event SET id = id + 200000 WHERE service = 'crm'`)
		registrar.New(shop.Store, slog.New(slog.DiscardHandler), shop.Info().Registry.Receivers("")).Once(w.Context())
		w.wantCount("delivery WHERE receiver = 'mail'", 1100)
		w.wantCount("delivery WHERE receiver = 'waybill.plan.mail@billing'", 1)
	})
}
