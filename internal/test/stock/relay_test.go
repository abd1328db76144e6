package stock

import (
	"context"
	"database/sql"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store"
)

func TestTheRecordsHaveEveryOption(t *testing.T) {
	onSQLite(t, func(s *shop) {
		limit := waybill.Limit{Concurrency: 1, Rate: 7, Per: time.Minute, Burst: 3}
		all := waybill.Options{
			Lane: "mail", Delay: 1, Lease: time.Minute, Timeout: time.Hour, MaxAttempts: 4, Backoff: waybill.Backoff{Base: 5, Max: 6},
			GiveUpAfter: 7, ExpiresAfter: 8, Subscribe: true, OnFailure: "failed", MaxEvents: 9,
			Flow: &waybill.Flow{Key: byCustomer, Ordered: true, SkipFailed: true, Limit: limit, PerKey: limit, SharedRate: "crm"},
		}
		for field, value := range reflect.ValueOf(all).Fields() {
			if value.IsZero() {
				s.Errorf("add the option %s to owners.Settings, and to this test", field.Name)
			}
		}
		program := s.program(s.withTargets, s.on("plain", waybill.Options{}), func(reg *waybill.Registry) {
			waybill.OnMany(reg, "many", func(context.Context, []order) error { return nil }, all)
			s.on("latest", waybill.Options{Flow: &waybill.Flow{Key: byCustomer, Ordered: true, Latest: true}})(reg)
			reg.SetDefaultLease(100 * time.Second)
			reg.Rename("former", "plain")
			reg.AddLane("mail", waybill.LaneOptions{Queue: "letters", QueueLease: time.Hour})
		})
		s.workerOn(s.db.Open(program))
		stock, err := s.load()
		s.must(err)
		got := stock.Store.Info().Registry
		if heartbeat.Digest(got) != heartbeat.Digest(program) || !reflect.DeepEqual(got.Lanes(), program.Lanes()) ||
			!slices.Equal(got.Keys("former"), program.Keys("former")) {
			s.Errorf("the relay has %+v in %v, want %+v", ops.Declarations(got), got.Lanes(), ops.Declarations(program))
		}
	})
}

func TestWorkersComputeKeysAndTargetsAndFireSchedules(t *testing.T) {
	each(t, func(s *shop) {
		s.worker(s.on("ledger", inOrder), s.withTargets, s.everyMinute)
		s.stockRelay("mail")
		s.fire(1, 2)
		s.db.Exec(`INSERT INTO #incoming (name, payload) VALUES ('order.placed', '{"Customer": "acme", "N": 3}')`)
		time.Sleep(150 * time.Second)
		s.wantRuns("ledger", "acme1", "acme2", "acme3")
		s.wantRuns("push", "a1", "a2", "a3", "b1", "b2", "b3")
		s.wantRuns("report", "0", "0")
		report := s.wantProblems()
		if len(report.Schedules) != 1 || report.Schedules[0].State != "active" {
			s.Errorf("the status has the schedules %+v, want an active one", report.Schedules)
		}
		for _, p := range report.Processes {
			if p.Differs != "" {
				s.Errorf("the %s differs: %s", p.Kind, p.Differs)
			}
		}
		s.lines.Want(s, 0, "level=ERROR")
		s.lines.Want(s, 0, "level=WARN")

		began := time.Now()
		for s.fire(4); len(s.ran("ledger")) < 4 && time.Since(began) < time.Minute; {
			time.Sleep(10 * time.Millisecond)
		}
		if took := time.Since(began); s.db.Name == "postgres" && took > 50*time.Millisecond {
			s.Errorf("an event took %s, so it has waited for a poll", took)
		}
	})
}

func TestWorkersFireSchedulesWithKeys(t *testing.T) {
	onSQLite(t, func(s *shop) {
		st := s.db.Open(s.program(s.on("ledger", inOrder), func(reg *waybill.Registry) {
			waybill.EveryKey(reg, "digest", func(key string, _ time.Time) (order, error) { return order{key, 0}, nil })
		}))
		s.workerOn(st)
		s.stockRelay("mail")
		s.must(st.Transaction(s.Context(), "*sql.Tx", func(ctx context.Context, tx any, _ store.Store) error {
			return schedule.Set(ctx, st, waybill.FromSQL(tx.(*sql.Tx)), "digest", "acme", "* * * * *")
		}))
		time.Sleep(90 * time.Second)
		s.wantRuns("ledger", "acme0")
		if all := s.wantProblems().Schedules; len(all) != 1 || all[0].State != "active" {
			s.Errorf("the status has the schedules %+v, want an active one", all)
		}
	})
}

func TestAStockRelayFiresCompletionAndFailureEvents(t *testing.T) {
	each(t, func(s *shop) {
		type failed struct{ waybill.Failure }
		crashing := inMail
		crashing.OnFailure = "receipt.failed"
		parts := []part{s.on("ledger", inOrder), s.on("receipt", crashing), func(reg *waybill.Registry) {
			waybill.Declare[failed](reg, "receipt.failed")
			byReceiver := waybill.KeyOf(func(f failed) string { return f.Receiver })
			waybill.On(reg, "refund", func(ctx context.Context, _ failed) error { return s.receive(ctx, order{}) },
				waybill.Options{Lane: "mail", Flow: &waybill.Flow{Ordered: true, Key: byReceiver}})
		}}
		s.worker(parts...)
		withCode := s.db.Open(s.program(parts...))
		members, err := withCode.FireAll(s.Context(), order{"acme", 1})
		s.must(err)
		s.must(withCode.Transaction(s.Context(), "*sql.Tx", func(ctx context.Context, tx any, _ store.Store) error {
			_, err := batch.Start(ctx, withCode, waybill.FromSQL(tx.(*sql.Tx)), order{"acme", 2}, members)
			return err
		}))
		s.db.Exec(`UPDATE #delivery SET starts = 5 WHERE receiver = 'receipt'`) // as if each run had killed its worker
		s.stockRelay("mail")
		time.Sleep(time.Minute)
		s.wantRuns("ledger", "acme1", "acme2")
		s.wantRuns("receipt", "2")
		s.wantRuns("refund", "receipt0")
	})
}

func TestAStockRelayFollowsADeploy(t *testing.T) {
	each(t, func(s *shop) {
		limited := func(rate float64) waybill.Options {
			return waybill.Options{Lane: "mail", Flow: &waybill.Flow{Limit: waybill.Limit{Rate: rate, Per: time.Minute}}}
		}
		stopOld := s.worker(s.on("receipt", limited(1)))
		s.stockRelay()
		s.fire(1)
		time.Sleep(10 * time.Second)
		s.worker(s.on("receipt", limited(600)), s.on("ledger", inOrder), s.on("crm", waybill.Options{Lane: "crm"}))
		stopOld()
		time.Sleep(3 * time.Second)
		s.fire(2, 3, 4)
		time.Sleep(15 * time.Second)
		s.wantRuns("receipt", "1", "2", "3", "4")
		s.wantRuns("ledger", "acme2", "acme3", "acme4")
		s.wantRuns("crm", "2", "3", "4")
	})
}

func TestAStockRelayServesSubscribersAndFollowsARename(t *testing.T) {
	onSQLite(t, func(s *shop) {
		subscribing := inOrder
		subscribing.Subscribe = true
		stopOld := s.worker(s.on("receipt", inMail), s.on("ledger", subscribing))
		s.stockRelay("mail")
		time.Sleep(10 * time.Second)
		stopOld()
		_, err := s.db.Open(s.program(s.on("receipt", inMail))).FireAll(s.Context(), order{"acme", 1})
		s.must(err)
		s.worker(s.on("letter", inMail), s.on("ledger", subscribing), func(reg *waybill.Registry) { reg.Rename("receipt", "letter") })
		time.Sleep(5 * time.Second)
		s.fire(2)
		bank := waybill.NewRegistry("bank")
		waybill.Declare[order](bank, "order.placed")
		_, err = s.db.Open(bank).FireAll(s.Context(), order{"acme", 3})
		s.must(err)
		time.Sleep(10 * time.Second)
		s.wantRuns("ledger", "acme1", "acme2", "acme3")
		s.wantRuns("receipt", "1") // a delivery keeps the name that it has
		s.wantRuns("letter", "2")
		s.wantProblems()
	})
}

func TestAnOldWorkerThatRestartsDoesNotEndTheOrder(t *testing.T) {
	onSQLite(t, func(s *shop) {
		isOrdered := func() bool {
			stock, err := s.load("mail")
			s.must(err)
			return stock.Store.Info().Registry.Receiver("ledger").Flow != nil
		}
		stopNew := s.worker(s.on("ledger", inOrder))
		s.worker(s.on("ledger", inMail))
		if time.Sleep(time.Minute); !isOrdered() {
			s.Error("the order has ended while a worker declares it")
		}
		stopNew()
		if time.Sleep(time.Minute); isOrdered() {
			s.Error("the order has outlasted a rollback")
		}
	})
}

func TestAStockRelayRefusesWhatItCannotServe(t *testing.T) {
	onSQLite(t, func(s *shop) {
		refuses := func(want string, lanes ...string) {
			s.Helper()
			if _, err := s.load(lanes...); err == nil || !strings.Contains(err.Error(), want) {
				s.Errorf("lanes %q: got %v, want %q", lanes, err, want)
			}
		}
		refuses("the service shop hasn't recorded any receivers")
		s.relayWithCode(s.on("receipt", inMail), func(reg *waybill.Registry) { reg.AddLane("mail", waybill.LaneOptions{InRelay: true}) })
		refuses(`hasn't recorded the lane "mial": start one of its workers first, or use one of mail`, "mial")
		refuses(`hasn't recorded the lane "default"`, "default")
		refuses("the lane mail needs a relay with the code of shop", "mail")
	})
}

func TestAStockRelayLeavesAloneWhatOnlyTheLastReleaseHasRecorded(t *testing.T) {
	each(t, func(s *shop) {
		parts := []part{s.on("receipt", inMail), s.on("ledger", inOrder)}
		s.worker(parts...)()
		s.db.Exec(`DELETE FROM #declaration WHERE kind = 'settings' AND name = 'ledger@shop'`)
		_, err := s.db.Open(s.program(parts...)).FireAll(s.Context(), order{"acme", 1})
		s.must(err)
		s.stockRelay("mail")
		s.worker(parts[0])
		s.fire(2)
		time.Sleep(40 * time.Second)
		if text := fmt.Sprint(s.status().Problems); !strings.Contains(text, "can't serve ledger until you upgrade its workers") {
			s.Errorf("the status has the problems %s", text)
		}
		if s.db.Count("delivery WHERE status = 'pending' AND receiver = 'ledger'") != 1 {
			s.Error("the delivery of ledger has been claimed")
		}
		s.wantRuns("receipt", "1", "2")
		s.lines.Want(s, 1, "only release 0.15.0 has recorded this receiver", "receiver=ledger")
		s.worker(parts...)
		time.Sleep(time.Minute)
		s.wantRuns("ledger", "acme1", "acme2")
	})
}

func TestAStockRelayDeclaresAndLacksNothing(t *testing.T) {
	onSQLite(t, func(s *shop) {
		read := func() *owners.Records {
			records, err := owners.Read(s.Context(), s.api.Tables())
			s.must(err)
			return records
		}
		s.worker(s.on("receipt", inMail), s.on("ledger", inOrder))()
		const facts = "declaration WHERE service <> ''"
		before, revision := s.db.Count(facts), read().Revision
		s.stockRelay("mail")
		if time.Sleep(70 * time.Second); s.db.Count(facts) != before || read().Revision != revision {
			s.Error("the relay has recorded something")
		}

		s.fire(1)
		time.Sleep(time.Second)
		s.db.Keep = time.Minute
		s.worker(s.on("receipt", inMail), func(reg *waybill.Registry) { reg.Remove("ledger") })
		s.db.Keep = 0
		time.Sleep(50 * time.Second)
		s.wantProblems("removed") // the relay hasn't kept it from being removed
		time.Sleep(150 * time.Second)
		if keep := prune.TimeOf(read(), "shop"); keep != time.Minute {
			s.Errorf("the service keeps its events for %s, want the workers' minute", keep)
		}
		s.fire(2)
		time.Sleep(150 * time.Second)
		if events, err := s.api.Events(s.Context(), store.EventFilter{Name: "order.placed", After: 1}); len(events) > 0 || err != nil {
			s.Errorf("%d old events are left (%v)", len(events), err)
		}
		s.wantRuns("receipt", "1", "2")
	})
}

func TestTheStatusCountsWhatWaitsForAWorker(t *testing.T) {
	onSQLite(t, func(s *shop) {
		ready := func(report *ops.Report) (sum int64) {
			for _, r := range report.Receivers {
				if r.Declared && r.Lane == "mail" { // the metric leaves out the others
					sum += r.Ready
				}
			}
			return sum
		}
		parts := []part{s.on("ledger", inOrder), s.everyMinute}
		stop := s.worker(parts...)
		s.stockRelay("mail")
		time.Sleep(10 * time.Second)
		stop()
		if n := ready(s.wantProblems()); n != 0 {
			s.Errorf("%d are ready without any work", n)
		}
		time.Sleep(time.Minute)
		if n := ready(s.status()); n != 1 {
			s.Errorf("%d are ready, want 1 for the schedule", n)
		}
		s.fire(1, 2, 3)
		time.Sleep(40 * time.Second)
		if n := ready(s.wantProblems("no_worker")); n != 3 {
			s.Errorf("%d are ready, want the 3 events", n)
		}
		s.worker(parts...)
		time.Sleep(5 * time.Second)
		s.wantRuns("ledger", "acme1", "acme2", "acme3")
		s.wantProblems()
	})
}

func TestTheStatusNamesAReceiverThatNoWorkerDeclares(t *testing.T) {
	onSQLite(t, func(s *shop) {
		s.worker(s.on("receipt", inMail), s.on("ledger", inOrder))()
		s.worker(s.on("receipt", inMail))
		s.stockRelay("mail")
		s.fire(1)
		time.Sleep(130 * time.Second)
		s.wantProblems("undeclared")
	})
}

func TestAWorkerLeavesItsSubscriptionsAndSchedulesForALaterStockRelay(t *testing.T) {
	each(t, func(s *shop) {
		subscribing := inOrder
		subscribing.Subscribe = true
		parts := []part{s.on("ledger", subscribing), s.everyMinute}
		stop := s.worker(parts...)
		time.Sleep(time.Second)
		stop()
		s.stockRelay("mail")
		s.fire(1)
		time.Sleep(2 * time.Minute)
		if schedules := s.status().Schedules; len(schedules) != 1 {
			s.Errorf("the status has the schedules %+v", schedules)
		}
		s.worker(parts...)
		time.Sleep(10 * time.Second)
		s.wantRuns("ledger", "acme1")
		s.wantRuns("report", "0")
	})
}

func TestARollbackToTheLastReleaseKeepsItsOrderAndIsReported(t *testing.T) {
	onSQLite(t, func(s *shop) {
		s.worker(s.on("receipt", inMail), s.on("ledger", inMail))()
		s.db.Exec(`UPDATE #declaration SET value = replace(value, '"lane"', '"ordered":true,"lane"') WHERE name = 'ledger'`)
		stock, err := s.load("mail")
		s.must(err)
		if stock.Store.Info().Registry.Receiver("ledger") != nil {
			s.Error("the relay would claim the ordered receiver's deliveries without its order")
		}

		s.stockRelay("mail")
		time.Sleep(time.Second)
		s.must(s.api.Heartbeat(s.Context(), store.Process{
			ID: "old:1:aa", Kind: "worker", Lanes: []string{"mail"}, Receivers: []string{"receipt"}, Queue: &store.QueueState{Service: "shop"},
		}))
		if text := fmt.Sprint(s.status().Problems); !strings.Contains(text, "doesn't work with its workers of release 0.15.0") {
			s.Errorf("the status has the problems %s", text)
		}
	})
}
