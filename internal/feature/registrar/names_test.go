package registrar_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store"
)

const mailIsTaken = "the receiver mail belongs to the service shop, so it doesn't run in billing"

func TestOnlyTheTakenNameDoesNotRun(t *testing.T) {
	inTown(t, func(w *town) {
		shop := w.start("shop", w.receiver("mail"))
		billing := w.start("billing", w.receiver("mail"), w.receiver("invoice"))
		w.wantProblems(mailIsTaken)
		billing.log.Want(w, 1, "ERROR", mailIsTaken, "hand-over --help")
		if err := bridge.Check(w.Context(), billing.Store, local.New()); !strings.Contains(fmt.Sprint(err), mailIsTaken) {
			w.Errorf("the health check says %v", err)
		}
		w.must(bridge.Check(w.Context(), shop.Store, local.New()))

		shop.fire(1)
		billing.fire(2)
		w.open("billing").fire(3)
		w.insert(4)
		w.wantRuns("billing/invoice:[2 3 4] shop/mail:[1 4]")
		billing.stop()
		w.wantProblems("3 events are waiting")

		w.start("billing", w.receiver("billing.mail"), w.receiver("invoice"))
		w.handOver(ops.HandOverRequest{Receiver: "mail", From: "billing", As: "billing.mail"}, 3)
		w.open("billing").fire(5)
		w.wantRuns("billing/billing.mail:[2 3 4 5] billing/invoice:[5]")
		w.wantProblems()
	})
}

func TestTheFirstServiceAdoptsOnlyItsOwnRowsAndThoseWithoutAService(t *testing.T) {
	inTown(t, func(w *town) {
		w.open("shop", w.receiver("mail")).fire(1, 2)
		w.db.Exec(`UPDATE #event SET service = NULL WHERE id = 1`) // as 0.14.0 leaves it
		w.open("billing", w.receiver("mail")).fire(3)
		w.start("shop", w.receiver("mail"))
		w.wantRuns("shop/mail:[1 2]")
		w.wantProblems(mailIsTaken + "; 1 event is waiting")
	})
}

func TestAProgramThatOnlyFiresLogsTheCollision(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", w.receiver("mail"))
		api := w.open("billing", w.receiver("mail"))
		api.fire(1, 2)
		api.log.Want(w, 1, "ERROR", mailIsTaken)
		w.wantRuns("")
	})
}

func TestWorkersOnOneQueueLeaveEachOthersMessagesAlone(t *testing.T) {
	inTown(t, func(w *town) {
		shop, billing := w.open("shop", w.receiver("mail")), w.open("billing", w.receiver("mail"), w.receiver("invoice"))
		queue, quiet := local.New(), slog.New(slog.DiscardHandler)
		ctx, stop := context.WithCancel(w.Context())
		done := make(chan error)
		for _, p := range []*program{shop, billing} {
			go func() { done <- bridge.Run(ctx, p.Store, queue, bridge.Options{Logger: quiet}) }()
			time.Sleep(time.Second)
		}
		shop.fire(1, 2, 3, 4, 5, 6)
		time.Sleep(2 * time.Minute)
		w.wantRuns("shop/mail:[1 2 3 4 5 6]")
		stop()
		w.must(<-done)
		w.must(<-done)
	})
}

func TestAHandOverMovesANameWhileBothServicesRun(t *testing.T) {
	inTown(t, func(w *town) {
		shop, billing := w.start("shop", w.receiver("mail")), w.start("billing", w.receiver("mail"))
		billing.fire(1)
		w.handOver(ops.HandOverRequest{Receiver: "mail", To: "billing"}, 1)
		billing.fire(2)
		shop.fire(3)
		w.wantRuns("billing/mail:[1 2]")
		w.wantProblems("belongs to the service billing, so it doesn't run in shop")
	})
}

func TestARenamedServiceKeepsItsNamesAndKeys(t *testing.T) {
	for _, when := range []string{"before the deploy", "after the deploy"} {
		t.Run(when, func(t *testing.T) {
			inTown(t, func(w *town) {
				rename := ops.HandOverRequest{From: "shop", To: "store"}
				old := w.start("shop", w.receiver("crm", byCustomer))
				_, err := old.FireAll(w.Context(), waybill.Envelope{Event: placed{"acme", 1}, DedupeKey: "order-1"})
				w.must(err)
				w.wantRuns("shop/crm:[1]")
				if when == "before the deploy" {
					w.handOver(rename, 0)
				}
				renamed := w.start("store", w.receiver("crm", byCustomer))
				old.stop()
				renamed.fire(2)
				w.open("store").fire(3)
				if when == "after the deploy" {
					w.wantProblems("hand-over --from shop --to store")
					w.handOver(rename, 2)
				}
				w.open("shop").fire(4)
				if _, err := renamed.FireAll(w.Context(), waybill.Envelope{Event: placed{"acme", 5}, DedupeKey: "order-1"}); err == nil {
					w.Error("the key of the former name doesn't count")
				}
				w.wantRuns("store/crm:[2 3 4]")
				w.wantProblems()

				rename.Undo = true
				w.handOver(rename, 0)
				time.Sleep(15 * time.Second)
				w.wantProblems("doesn't run in store")
			})
		})
	}
}

func TestAScheduleFiresInOneService(t *testing.T) {
	inTown(t, func(w *town) {
		cleanup := func(n int) declaration {
			return func(reg *waybill.Registry) {
				waybill.Every(reg, "cleanup", "@every 10s", func(time.Time) placed { return placed{N: n} })
				waybill.EveryKey(reg, "statement", func(string, time.Time) (placed, error) { return placed{}, nil })
			}
		}
		w.start("shop", cleanup(1), w.receiver("mail"))
		billing := w.start("billing", cleanup(2), w.receiver("invoice"))
		time.Sleep(25 * time.Second)
		w.wantRuns("shop/mail:[1 1 1]")
		w.wantProblems("the schedule cleanup belongs to the service shop", "the schedule statement belongs")
		ctx := w.Context()
		err := billing.Transaction(ctx, "*sql.Tx", func(ctx context.Context, _ any, _ store.Store) error {
			return schedule.Set(ctx, billing.Store, waybill.TxFrom(ctx), "statement", "acme", "@daily")
		})
		if !strings.Contains(fmt.Sprint(err), "belongs to the service shop") {
			w.Errorf("setting a key of the other service: %v", err)
		}

		w.handOver(ops.HandOverRequest{Schedule: "cleanup", To: "billing"}, 0)
		w.takeRuns()
		time.Sleep(15 * time.Second)
		w.wantRuns("billing/invoice:[2 2]")
	})
}

func TestARelayThatRunsOnceKeepsTheLongRetentionOfAnotherRun(t *testing.T) {
	inTown(t, func(w *town) {
		const year = 365 * 24 * time.Hour
		for _, run := range []struct{ declares, want time.Duration }{{year, year}, {0, year}, {time.Hour, time.Hour}, {0, 0}} {
			keeps := func(reg *waybill.Registry) { reg.SetRetention("order.placed", run.declares, "") }
			r, err := relay.New(relay.Config{Store: w.open("shop", w.receiver("mail"), keeps).Store, Backend: local.New()})
			w.must(err)
			time.Sleep(2 * time.Minute)
			_, err = r.Once(w.Context(), 0)
			w.must(err)
			records, err := owners.Read(w.Context(), w.tool.Tables())
			w.must(err)
			if got := records.RetentionOf("order.placed", "shop").Keep; got != run.want {
				w.Fatalf("after a run with %s, the record has %s", run.declares, got)
			}
		}
	})
}

// A service that cron starts has no other process that could withdraw what an earlier run has recorded.
func TestARelayThatRunsOnceOnlyReplacesWhatNobodyDeclares(t *testing.T) {
	inTown(t, func(w *town) {
		forgets := func(reg *waybill.Registry) { reg.SetRetention("order.placed", 0, waybill.WhenSettled) }
		once := func(declarations ...declaration) {
			r, err := relay.New(relay.Config{Store: w.open("shop", declarations...).Store, Backend: local.New()})
			w.must(err)
			time.Sleep(2 * time.Minute)
			_, err = r.Once(w.Context(), 0)
			w.must(err)
		}
		const recorded = "declaration WHERE value LIKE '%mail.failed%' OR (value LIKE '%settled%' AND value NOT LIKE '%was%')"
		service := w.start("shop", w.receiver("mail", waybill.Options{OnFailure: "mail.failed"}), forgets)
		for _, options := range []waybill.Options{{}, {OnFailure: "other"}} {
			once(w.receiver("mail", options))
			w.wantCount(recorded, 3) // the receiver, its settings and the retention
		}
		service.stop()
		w.insert(1)
		once(w.receiver("mail"))
		w.wantCount(recorded, 0)
		w.wantCount("event WHERE name = 'order.placed' AND keep_seconds IS NULL", 1)
	})
}

func TestRenamingAServicePicksUpTheEventsOfAnAPIThatWentFirst(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", w.receiver("mail"))
		w.open("store").fire(1, 2)
		w.handOver(ops.HandOverRequest{From: "shop", To: "store"}, 0)
		w.wantRuns("shop/mail:[1 2]")
		w.wantProblems()
	})
}

func TestARowFromSQLRunsOnceAfterAHandOver(t *testing.T) {
	inTown(t, func(w *town) {
		shop := w.start("shop", w.receiver("mail"))
		w.start("store", w.receiver("mail"), w.receiver("other"))
		w.insert(1)
		w.wantRuns("shop/mail:[1] store/other:[1]")
		shop.stop()
		w.insert(2)
		w.wantRuns("store/other:[2]")
		w.handOver(ops.HandOverRequest{From: "shop", To: "store"}, 0)
		w.wantRuns("store/mail:[2]")
		w.wantProblems()
	})
}

func TestANewNameKeepsTheOrder(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", w.receiver("crm"))
		old, newName := w.start("billing", w.receiver("crm", byCustomer)), ops.HandOverRequest{Receiver: "crm", From: "billing", As: "crm2"}
		old.fire(1, 2)
		w.handOver(ops.HandOverRequest{Receiver: "crm", From: "billing", As: "typo"}, 2)
		w.handOver(newName, 2)
		old.fire(3)
		old.stop()
		deployed := w.open("billing", w.receiver("crm2", byCustomer))
		deployed.fire(4)
		deployed.run(w.db.Logger)
		w.handOver(newName, 0)
		deployed.fire(5)
		if got := fmt.Sprint(w.takeRuns()); got != "map[billing/crm2:[1 2 3 4 5]]" {
			w.Fatalf("the runs are %s", got)
		}
		w.wantProblems()
	})
}

func TestAHandOverToAnUnknownServiceIsRefused(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", w.receiver("mail"))
		_, err := ops.HandOver(w.Context(), w.tool, ops.HandOverRequest{Receiver: "mail", To: "biling"}, ops.Action{})
		if !strings.Contains(fmt.Sprint(err), `no service named "biling"`) {
			w.Fatal(err)
		}
	})
}

func TestWaitingWorkIsNotGivenToAReceiverThatHasHadIt(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", w.receiver("mail"))
		w.start("billing", w.receiver("mail"), w.receiver("invoice")).fire(1)
		w.wantRuns("billing/invoice:[1]")
		_, err := ops.HandOver(w.Context(), w.tool, ops.HandOverRequest{Receiver: "mail", From: "billing", As: "invoice"}, ops.Action{})
		if !strings.Contains(fmt.Sprint(err), "has already got") {
			w.Fatal(err)
		}
		w.wantCount("delivery", 1)
	})
}

func TestMergingTwoServicesRunsNoEarlierEvents(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", w.receiver("mail"))
		w.start("billing", w.receiver("invoice")).fire(1)
		w.handOver(ops.HandOverRequest{From: "shop", To: "billing"}, 0)
		w.wantRuns("billing/invoice:[1]")
	})
}
