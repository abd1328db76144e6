package registrar_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/store"
)

// wantRows fires an event, and checks the receivers of its rows before a relay can see them.
func (p *program) wantRows(event any, want string) []store.Delivery {
	w := p.town
	w.Helper()
	in, tx := w.db.Begin(p.Store)
	ids, err := in.FireAll(w.Context(), event)
	w.must(err)
	rows, err := in.Deliveries(w.Context(), store.Filter{Events: ids})
	w.must(err)
	w.must(tx.Commit())
	var names []string
	for _, row := range rows {
		names = append(names, row.Receiver)
	}
	if slices.Sort(names); strings.Join(names, " ") != want {
		w.Fatalf("Fire has written rows for %q, want %q", names, want)
	}
	return rows
}

// kill leaves the records as they were while the program was running.
func (p *program) kill() {
	db := p.town.tool.Tables()
	records, err := owners.Read(p.town.Context(), db)
	p.town.must(err)
	p.stop()
	for _, fact := range records.Facts(owners.RunningKind) {
		p.town.must(owners.Write(p.town.Context(), db, fact.Set(db)))
	}
}

// forOther declares a receiver for another event than placed.
func forOther(key string) declaration {
	return func(reg *waybill.Registry) {
		reg.Add(waybill.Receiver{Key: key, Event: "other", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		reg.AllowUnmatched("order.placed")
	}
}

func (w *town) withTargets(key string) declaration {
	return func(reg *waybill.Registry) {
		targets := func(context.Context, placed) ([]waybill.Target, error) { return []waybill.Target{{Name: "fax"}}, nil }
		waybill.OnEach(reg, key, targets, func(_ context.Context, e placed, target string) error {
			w.ran(key+" to "+target, e.N)
			return nil
		})
	}
}

func TestFireWritesTheDeliveriesThatNeedNoFunction(t *testing.T) {
	inTown(t, func(w *town) {
		api := w.open("shop")
		w.start("shop", w.receiver("mail"), w.receiver("crm", byCustomer), w.withTargets("hooks"))
		w.start("audit", w.receiver("log", waybill.Options{Subscribe: true, Lane: "audit"}))
		w.start("billing", w.receiver("invoice", inLane("billing")))
		api.wantRows(placed{"acme", 1}, "log mail waybill.plan.crm waybill.plan.hooks")
		w.wantRuns("audit/log:[1] hooks to fax:[1] shop/crm:[1] shop/mail:[1]")
		w.wantCount("unmatched", 0)
		w.wantProblems()
		newer := waybill.Event{Name: "order.placed", Version: 2, Payload: []byte(`{}`)}
		api.wantRows(newer, "waybill.plan.crm waybill.plan.hooks waybill.plan.log waybill.plan.mail")
	})
}

func TestADeliveryFromTheRecordsIsLikeThatOfTheReceiversProgram(t *testing.T) {
	inTown(t, func(w *town) {
		api := w.open("shop")
		worker := w.start("shop", w.receiver("mail", waybill.Options{Delay: time.Hour, MaxAttempts: 3, ExpiresAfter: time.Hour}))
		for _, envelope := range []waybill.Envelope{
			{}, {DueAt: time.Now().Add(time.Minute)}, {DueAt: time.Now().Add(2 * time.Hour)}, {WaitingSince: time.Now().Add(-10 * time.Minute)},
		} {
			envelope.Event = placed{"acme", 1}
			got, want := api.wantRows(envelope, "mail")[0], worker.wantRows(envelope, "mail")[0]
			if got.MaxAttempts != want.MaxAttempts || got.DueAt.Sub(want.DueAt).Abs() > 30*time.Second {
				w.Errorf("the API has written %+v, and the worker %+v", got, want)
			}
		}
	})
}

func TestEventsBetweenTwoReleasesAreLeftToTheNextOne(t *testing.T) {
	inTown(t, func(w *town) {
		api := w.open("shop")
		before := w.start("shop", w.receiver("mail"), w.receiver("hooks"))
		api.wantRows(placed{"acme", 1}, "hooks mail")
		w.wantRuns("shop/hooks:[1] shop/mail:[1]")
		before.stop()
		time.Sleep(time.Second)
		api.wantRows(placed{"acme", 2}, "waybill.plan.hooks waybill.plan.mail")
		after := w.start("shop", forOther("mail"), w.withTargets("hooks"))
		api.wantRows(placed{"acme", 3}, "waybill.plan.hooks waybill.plan.mail")
		w.wantRuns("hooks to fax:[2 3]")
		time.Sleep(time.Minute)
		after.stop()
		time.Sleep(25 * time.Hour)
		after.run(w.db.Logger)
		time.Sleep(5 * time.Second)
		w.wantCount("delivery", 0)
		w.wantProblems()
	})
}

func TestFireFollowsTheReleasesOfARollingDeploy(t *testing.T) {
	inSmallTown(t, func(w *town) {
		api := w.open("shop")
		attempts := func(n int) declaration { return w.receiver("mail", waybill.Options{MaxAttempts: n}) }
		wantAttempts := func(want int) {
			w.Helper()
			if got := api.wantRows(placed{"acme", 1}, "mail")[0].MaxAttempts; got != want {
				w.Fatalf("the delivery has %d attempts, want %d", got, want)
			}
		}
		first, second := w.start("shop", attempts(3)), w.start("shop", attempts(3))
		first.stop()
		time.Sleep(30 * time.Second)
		wantAttempts(3)
		canary := w.start("shop", attempts(5))
		api.wantRows(placed{"acme", 1}, "waybill.plan.mail")
		canary.kill()
		api.wantRows(placed{"acme", 1}, "waybill.plan.mail")
		time.Sleep(2 * time.Minute)
		wantAttempts(3)

		keyed := w.start("shop", w.withTargets("mail"))
		second.stop()
		second.run(w.db.Logger) // a restart of the old release
		api.wantRows(placed{"acme", 1}, "waybill.plan.mail")
		keyed.stop()
		time.Sleep(2 * time.Minute)
		wantAttempts(3)

		w.start("shop", attempts(5))
		second.stop()
		time.Sleep(30 * time.Second)
		wantAttempts(5)
	})
}

func TestFireHeedsWhatTheLastReleaseRecordsAfterAKill(t *testing.T) {
	for name, change := range map[string]func(*owners.Declaration){
		"a key":        func(d *owners.Declaration) { d.Keyed = true },
		"fewer events": func(d *owners.Declaration) { d.Events = map[string]time.Time{"order.placed": time.Now()} },
	} {
		t.Run(name, func(t *testing.T) {
			inSmallTown(t, func(w *town) {
				api, db := w.open("shop"), w.tool.Tables()
				w.start("shop", w.receiver("mail")).kill()
				api.wantRows(placed{"acme", 1}, "mail")
				records, err := owners.Read(w.Context(), db)
				w.must(err)
				mail := records.Receiver("mail")
				change(&mail.Declaration)
				w.must(owners.Write(w.Context(), db, mail.Update(db, owners.Encode(mail.Declaration))))
				api.wantRows(placed{"acme", 2}, "waybill.plan.mail")
			})
		})
	}
}

func TestARenameAfterAKillRunsNoEventTwice(t *testing.T) {
	inSmallTown(t, func(w *town) {
		api := w.open("shop")
		w.start("shop", w.posting(waybill.Options{}, "ledger")).kill()
		time.Sleep(time.Minute)
		forgetful := w.start("shop", w.posting(waybill.Options{}, "books"))
		api.wantRows(placed{"acme", 1}, "books waybill.plan.ledger")
		w.wantRuns("posted:[1]")
		forgetful.stop()
		w.start("shop", w.posting(waybill.Options{}, "books", "ledger"))
		api.wantRows(placed{"acme", 2}, "waybill.plan.books waybill.plan.ledger")
		w.wantRuns("posted:[2]")
	})
}

func TestFireWritesOneDeliveryADayAfterARename(t *testing.T) {
	inSmallTown(t, func(w *town) {
		api, outdated := w.open("shop"), w.open("shop", w.posting(waybill.Options{}, "ledger"))
		w.start("shop", w.posting(waybill.Options{}, "ledger")).stop()
		renamed := w.start("shop", w.posting(waybill.Options{}, "books", "ledger"))
		time.Sleep(time.Minute)
		renamed.stop()
		time.Sleep(25 * time.Hour)
		renamed.run(w.db.Logger)
		api.wantRows(placed{"acme", 1}, "books")
		outdated.wantRows(placed{"acme", 2}, "ledger waybill.plan.books")
		w.wantRuns("posted:[1 2]")
	})
}
