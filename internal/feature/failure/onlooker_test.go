package failure_test

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func auditLog(options waybill.Options, events ...string) waybill.Receiver {
	succeed := func(context.Context, *waybill.Delivery) error { return nil }
	return waybill.Receiver{Key: "audit.log", Events: events, Options: options, Run: succeed}
}

// auditors are the places where a receiver can be, as seen from the program whose delivery fails.
var auditors = map[string]func(b *testBundle, events ...string){
	"in the program": func(b *testBundle, events ...string) { b.reg.Add(auditLog(waybill.Options{}, events...)) },
	"in another program": func(b *testBundle, events ...string) {
		reg := waybill.NewRegistry("shop")
		reg.Add(auditLog(waybill.Options{Lane: "audit"}, events...))
		b.serve(b.db.Open(reg))
	},
	"in another service": func(b *testBundle, events ...string) {
		reg := waybill.NewRegistry("audit")
		reg.Add(auditLog(waybill.Options{Lane: "audit", Subscribe: true}, events...))
		b.serve(b.db.Open(reg))
	},
}

func besideEachAuditor(t *testing.T, events []string, test func(*testBundle)) {
	for name, declare := range auditors {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stores.Each(t, func(t *testing.T, db *stores.Database) {
				b := setup(t, db)
				declare(b, events...)
				time.Sleep(5 * time.Second)
				b.declareShip()
				test(b)
			}, stores.Options{Shared: true})
		})
	}
}

// failAParcel returns once the audit log has got the failure event, and the program has stopped.
func (b *testBundle) failAParcel() {
	b.Helper()
	b.open()
	defer b.serve(b.store)()
	b.fire(Parcel{"7"})
	time.Sleep(30 * time.Second)
	logged, err := b.store.Deliveries(b.Context(), store.Filter{Receiver: "audit.log", Event: "parcel.failed", Status: waybill.Succeeded})
	if b.must(err); len(logged) != 1 {
		b.Fatalf("the audit log has got %d failure events, want 1", len(logged))
	}
}

// wantKept also checks the status, before and after the prune.
func (b *testBundle) wantKept(isKept bool) {
	b.Helper()
	problem, left := "", 0
	if isKept {
		problem, left = "1 delivery", 1
	}
	for _, table := range []string{"", "parcel.failed", "parcel.packed"} { // the failure event can be pruned first
		b.wantProblemOf("failed", problem)
		b.age(table)
		prune.New(b.store, quiet, prune.Settings{}).Once(b.Context())
	}
	b.wantProblemOf("failed", problem)
	b.wantShipments(waybill.Failed, left)
}

// age moves the events of a name, and their history, 40 days into the past.
func (b *testBundle) age(event string) {
	ago := stores.Pick(b.db, map[string]string{"postgres": `interval '40 days'`, "mysql": `3456000000000`, "sqlite": `3456000000000`})
	b.db.Exec(`UPDATE #event SET recorded_at = recorded_at - ` + ago + ` WHERE name = '` + event + `'`)
	b.db.Exec(`UPDATE #history SET ended_at = ended_at - ` + ago + ` WHERE event_id IN (SELECT id FROM #event WHERE name = '` + event + `')`)
}

func (b *testBundle) wantRetryToSelect(want int) {
	b.Helper()
	n, _, err := ops.Retry(b.Context(), b.store, store.Filter{Receiver: "parcel.ship"}, ops.Action{DryRun: true})
	if n != want || err != nil {
		b.Errorf("a retry without --handled selects %d deliveries, want %d: %v", n, want, err)
	}
}

func TestAnAuditLogDealsWithNoFailure(t *testing.T) {
	besideEachAuditor(t, []string{"*"}, func(b *testBundle) {
		b.failAParcel()
		b.wantRetryToSelect(1)
		b.wantProblem(`parcel.failed only went to audit.log, through "*"`)
		b.wantKept(true)
	})
}

func TestAReceiverForAllEventsCanNameTheFailureEvent(t *testing.T) {
	for _, name := range []string{"parcel.failed", "*.failed"} {
		besideEachAuditor(t, []string{"*", name}, func(b *testBundle) {
			b.failAParcel()
			b.wantRetryToSelect(0)
			b.wantProblem("")
			b.wantKept(false)
		})
	}
}

func TestARefundBesideAnAuditLogDealsWithTheFailure(t *testing.T) {
	besideEachAuditor(t, []string{"*"}, func(b *testBundle) {
		b.declareRefund(nil)
		b.failAParcel()
		b.wantRetryToSelect(0)
		b.wantKept(false)
	})
}

// The failure is recorded as received in both cases, so only the deliveries of its event show that nothing was refunded.
func TestAnAuditLogDoesNotStandInForAMissingRefund(t *testing.T) {
	t.Run("the refund has no targets", func(t *testing.T) {
		besideEachAuditor(t, []string{"*", "waybill.action"}, func(b *testBundle) {
			refund := auditLog(waybill.Options{}, "parcel.failed")
			refund.Key = "parcel.refund"
			refund.Targets = func(context.Context, *waybill.Event) ([]waybill.Target, error) { return nil, nil }
			b.reg.Add(refund)
			b.failAParcel()
			b.wantKept(true)
		})
	})
	t.Run("release 0.15.0 has recorded the failure", func(t *testing.T) {
		besideEachAuditor(t, []string{"*"}, func(b *testBundle) {
			b.failAParcel()
			b.db.Exec(`UPDATE #history SET failure_unreceived = false, error = 'broken' WHERE outcome = 'failed'`)
			b.wantKept(true)
		})
	})
}

func TestAReplayToAnAuditLogDealsWithNoFailure(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db)
		b.declareShip()
		b.start()
		b.fire(Parcel{"7"})
		time.Sleep(time.Second)

		later := setup(t, db)
		later.reg.Add(auditLog(waybill.Options{Lane: "audit"}, "*"))
		later.start()
		time.Sleep(time.Second)
		n, err := ops.Replay(t.Context(), later.store, "audit.log", store.EventFilter{Name: "parcel.failed"}, byAnn)
		if n != 1 || err != nil {
			t.Fatalf("replayed %d events, want 1: %v", n, err)
		}
		time.Sleep(15 * time.Second)
		b.wantRetryToSelect(1)
		b.wantProblem("parcel.failed has no receiver")
	}, stores.Options{Shared: true})
}
