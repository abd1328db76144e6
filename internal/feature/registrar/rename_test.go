package registrar_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
)

// posting is a receiver whose runs are counted together under all its names. Each takes long enough for a backlog.
func (w *town) posting(options waybill.Options, key string, former ...string) declaration {
	return func(reg *waybill.Registry) {
		waybill.On(reg, key, func(_ context.Context, e placed) error {
			time.Sleep(time.Duration(e.N%3) * 100 * time.Millisecond)
			w.ran("posted", e.N)
			return nil
		}, options)
		for _, name := range former {
			reg.Rename(name, key)
		}
	}
}

// wantRefusal runs a program that has to stop by itself.
func (w *town) wantRefusal(p *program, parts ...string) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
	defer cancel()
	err := bridge.Run(ctx, p.Store, local.New(), bridge.Options{Logger: w.db.Logger})
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			w.Fatalf("the error is %v, want %q in it", err, part)
		}
	}
}

func TestARenamedReceiverRunsEachEventOnceThroughADeployAndARollback(t *testing.T) {
	subscriber := byCustomer
	subscriber.Subscribe = true
	for name, options := range map[string]waybill.Options{"ordered": byCustomer, "ordered subscriber": subscriber} {
		t.Run(name, func(t *testing.T) {
			inTown(t, func(w *town) {
				original, renamed := w.posting(options, "ledger"), w.posting(options, "books", "ledger")
				apis, fired := []*program{w.open("shop"), w.open("shop", original), w.open("shop", renamed)}, 0
				fire := func() {
					for range 6 {
						fired++
						apis[fired%3].fire(fired)
					}
				}
				deploy := func(before *program, next declaration) *program {
					fire()
					after := w.start("shop", next)
					fire()
					before.stop()
					fire()
					time.Sleep(time.Minute)
					fire()
					return after
				}
				running := deploy(deploy(deploy(w.start("shop", original), renamed), original), renamed)
				time.Sleep(10 * time.Second)
				w.wantCount("history WHERE receiver = 'books'", 0)
				w.wantRefusal(w.open("shop", w.posting(options, "books")), `put Rename("ledger", "books") back`)

				running.stop()
				fire()
				time.Sleep(25 * time.Hour)
				running = w.start("shop", renamed)
				time.Sleep(time.Minute)
				deploy(running, w.posting(options, "books"))
				time.Sleep(10 * time.Second)
				if got := w.takeRuns()["posted"]; !slices.Equal(got, numbers(1, fired)) {
					w.Fatalf("the runs are %v", got)
				}
				w.wantCount(fmt.Sprintf("history WHERE receiver = 'ledger' AND event_id > %d", fired-24), 0)
				w.wantCount("delivery", 0)
				w.wantProblems()
			})
		})
	}
}

func TestAKeyKeepsItsNameWhileItHasWorkUnderIt(t *testing.T) {
	inTown(t, func(w *town) {
		api := w.open("shop")
		w.start("shop", w.posting(byCustomer, "ledger")).stop()
		renamed := w.start("shop", w.posting(byCustomer, "books", "ledger"))
		time.Sleep(time.Minute)
		renamed.stop()
		time.Sleep(25 * time.Hour)
		_, err := renamed.FireAll(w.Context(), waybill.Envelope{Event: placed{"acme", 1}, DueAt: time.Now().Add(time.Minute)})
		w.must(err)
		renamed.run(w.db.Logger)
		renamed.stop()
		w.start("shop", w.posting(byCustomer, "ledger")) // a rollback that comes too late to run that delivery
		api.fire(2)
		time.Sleep(2 * time.Minute)
		w.wantRuns("")
		w.start("shop", w.posting(byCustomer, "ledger", "books"))
		if got := w.takeRuns()["posted"]; !slices.Equal(got, []int{1, 2}) {
			w.Fatalf("the runs are %v", got)
		}
	})
}

func TestARenameAndItsRollbackLeaveNothingBehind(t *testing.T) {
	inTown(t, func(w *town) {
		plain := waybill.Options{}
		api, before := w.open("shop"), w.start("shop", w.posting(plain, "mail"))
		during := w.start("shop", w.posting(plain, "receipt", "mail"))
		api.fire(1)
		before.fire(2)
		during.fire(3)
		w.wantRuns("posted:[1 2 3]")
		before.stop()
		time.Sleep(time.Minute)
		during.stop()
		for n, name := range []string{"mail", "receipt"} {
			api.fire(n)
			running := w.start("shop", w.posting(plain, name))
			time.Sleep(3 * time.Minute)
			w.wantRuns(fmt.Sprintf("posted:[%d]", n))
			w.wantCount("delivery", 0)
			w.wantProblems()
			running.stop()
		}
	})
}

func TestARenameThatOnlyReachedTheAPILeavesNothingBehind(t *testing.T) {
	inTown(t, func(w *town) {
		original, renamed := w.posting(waybill.Options{}, "ledger"), w.posting(waybill.Options{}, "books", "ledger")
		worker := w.start("shop", original)
		api := w.open("shop", renamed)
		api.fire(1, 2)
		time.Sleep(10 * time.Second)
		w.wantRuns("posted:[1 2]")

		worker.stop()
		api.fire(3)                                          // this time the deploy goes on
		w.wantCount("delivery WHERE receiver = 'ledger'", 1) // a placeholder wouldn't hold unique keys
		w.start("shop", renamed)
		time.Sleep(time.Minute)
		api.fire(4)
		w.wantRuns("posted:[3 4]")
		w.wantProblems()
	})
}

func TestAFormerNameCanBecomeAnotherReceiver(t *testing.T) {
	inTown(t, func(w *town) {
		w.start("shop", w.receiver("mail")).stop()
		w.start("shop", w.receiver("receipt"), func(reg *waybill.Registry) { reg.Rename("mail", "receipt") }).stop()
		w.start("shop", w.receiver("receipt"), w.receiver("mail")).stop()
		w.start("shop", w.receiver("receipt"))
		w.open("shop").fire(1)
		w.wantRuns("shop/receipt:[1]")
		w.start("shop", w.receiver("mail"))
		w.wantRuns("shop/mail:[1]")
	})
}

func TestANewNameIsRefusedBesideTheReceiverThatItLacks(t *testing.T) {
	for name, options := range map[string]waybill.Options{"plain": {}, "subscriber": {Subscribe: true}} {
		t.Run(name, func(t *testing.T) {
			inTown(t, func(w *town) {
				w.start("shop", w.posting(options, "mail"))
				refused := w.open("shop", w.posting(options, "receipt"), w.receiver("other", inLane("other")))
				w.wantRefusal(refused, "new receiver receipt", `Rename("mail", "receipt")`, `Remove("mail")`)
				w.wantCount("declaration WHERE kind = 'receiver'", 1)
				w.wantCount("subscription WHERE receiver = 'receipt'", 0)
				once, err := relay.New(relay.Config{Store: refused, Backend: local.New(), Logger: w.db.Logger})
				w.must(err)
				if _, err := once.Once(w.Context(), 0); err == nil || !strings.Contains(err.Error(), "Rename") {
					w.Fatalf("a relay that runs once: %v", err)
				}
				w.open("shop", w.posting(options, "receipt")).fire(1) // its API is already out
				w.wantRuns("posted:[1]")
				w.start("shop", w.posting(options, "receipt", "mail"))
				w.wantRuns("")
				w.wantCount("delivery", 0)
			})
		})
	}
}

func TestARenameToANameThatWasRemovedLosesNothing(t *testing.T) {
	inTown(t, func(w *town) {
		plain := waybill.Options{}
		w.start("shop", w.posting(plain, "mail"))
		w.open("shop", w.posting(plain, "receipt")).fire(1)
		_, err := ops.Remove(w.Context(), w.tool, "receipt", ops.Action{})
		w.must(err)
		renamed := w.open("shop", w.posting(plain, "receipt", "mail"))
		renamed.fire(2)
		renamed.run(w.db.Logger)
		w.wantRuns("posted:[1 2]")
	})
}

func TestTheStatusAdvisesRenameIfThatWasForgotten(t *testing.T) {
	inTown(t, func(w *town) {
		api, plain := w.open("shop"), waybill.Options{}
		w.start("shop", w.posting(plain, "mail")).stop()
		api.fire(1)
		replaced := w.start("shop", w.posting(plain, "receipt"))
		api.fire(2)
		time.Sleep(time.Minute)
		w.wantProblems(`If receipt has taken over its job, add Rename("mail", "receipt")`)
		replaced.stop()
		renamed := w.start("shop", w.posting(plain, "receipt", "mail"))
		w.wantRuns("posted:[1 2]")
		w.wantProblems()

		renamed.stop()
		renamed.fire(3)
		rolledBack := w.start("shop", w.posting(plain, "mail"))
		time.Sleep(3 * time.Minute)
		w.wantProblems(`If a rollback has left it behind, add Rename("receipt", "mail")`)
		rolledBack.stop()
		if _, err := ops.Remove(w.Context(), w.tool, "receipt", ops.Action{}); err == nil || !strings.Contains(err.Error(), "another name of mail") {
			w.Fatalf("the removal of the other name: %v", err)
		}
	})
}

func TestHealthyDeploysAreNotRefused(t *testing.T) {
	inTown(t, func(w *town) {
		api, first := w.open("shop"), w.start("shop", w.receiver("mail"))
		w.start("shop", w.receiver("mail"), w.receiver("added")).stop()
		w.start("shop", func(reg *waybill.Registry) {
			reg.Add(waybill.Receiver{Key: "log", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		})
		w.start("shop", w.receiver("apart", inLane("apart")))
		w.start("billing", w.receiver("invoice", inLane("billing")))
		second := w.start("shop", w.receiver("sms"), removing("mail"), removing("added"))
		api.fire(1)
		w.wantRuns("shop/apart:[1] shop/mail:[1] shop/sms:[1]")
		first.stop()
		time.Sleep(time.Minute)
		first.run(w.db.Logger) // a rollback
		first.stop()
		second.stop()
		w.start("shop", w.receiver("replacement")).log.Want(w, 1, "WARN", "this program lacks", "receiver=replacement")
	})
}
