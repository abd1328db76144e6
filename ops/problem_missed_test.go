package ops_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/missed"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestMissedEventsOfAnotherProgramStayUntilTheReplay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setupMissed(t, stores.SQLite(t, shared))
		var runs atomic.Int64
		crm := crmOfOrders
		crm.Run = func(context.Context, *waybill.Delivery) error { runs.Add(1); return nil }
		api, worker := b.program(mailOfOrders), b.program(mailOfOrders, crm)
		serve := func(during func()) {
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer stop()
			running.Go(func() {
				options := bridge.Options{Logger: slog.New(slog.DiscardHandler)}
				if err := bridge.Run(ctx, worker, local.New(), options); err != nil {
					t.Error(err)
				}
			})
			time.Sleep(10 * time.Second)
			during()
			time.Sleep(7 * time.Second)
		}

		b.fire(api, "order.placed", 1) // before the first start
		time.Sleep(time.Second)
		serve(func() { b.fire(api, "order.placed", 3) })
		b.want("missed crm 3")
		b.fire(api, "order.placed", 2) // during the downtime
		b.fire(api, "page.viewed", 1100)
		serve(func() {})
		problem := b.want("missed crm 5")[0]
		for _, advice := range []string{"Subscribe", "If you removed that receiver on purpose, run `bridge dismiss missed --receiver crm`"} {
			if !strings.Contains(problem.Text, advice) {
				t.Errorf("the text is %q, want %q in it", problem.Text, advice)
			}
		}
		serve(func() { b.follow(worker, problem) })
		b.want()
		equal(t, "runs of crm", runs.Load(), int64(5))
	})
}

func TestMissedPartialReplayLeavesTheRest(t *testing.T) {
	missedOnEachStore(t, func(b *missedBundle) {
		worker := b.started(mailOfOrders, crmOfOrders)
		ids := b.fire(b.tool, "order.placed", 4)
		b.check(worker)
		b.want("missed  4")
		_, err := ops.Replay(b.Context(), worker, "mail", store.EventFilter{}, ops.Action{DryRun: true})
		b.must(err)
		b.want("missed  4")
		_, err = ops.Replay(b.Context(), worker, "mail", store.EventFilter{}, byAnn)
		b.must(err)
		_, err = worker.Replay(b.Context(), "crm", store.EventFilter{IDs: ids[1:2]}) // as an earlier release does it
		b.must(err)
		equal(b, "replayed", b.follow(worker, b.want("missed crm 3")[0]), 3)
		b.want()

		endDue(b.T, worker, "crm", store.Ack{Status: waybill.Succeeded})
		endDue(b.T, worker, "mail", store.Ack{Status: waybill.Succeeded})
		b.pruneAll()
		b.want()
	})
}

func TestMissedRelaysClearWhatAnEarlierReleaseReplays(t *testing.T) {
	missedOnEachStore(t, func(b *missedBundle) {
		worker := b.started(crmOfOrders)
		b.fire(b.tool, "order.placed", 2)
		b.check(worker)
		_, err := worker.Replay(b.Context(), "crm", store.EventFilter{})
		b.must(err)
		endDue(b.T, worker, "crm", store.Ack{Status: waybill.Succeeded})
		b.check(worker)
		b.pruneAll()
		b.want()
	})
}

func TestMissedDismissal(t *testing.T) {
	missedOnEachStore(t, func(b *missedBundle) {
		worker := b.started(mailOfOrders, crmOfOrders)
		b.fire(b.tool, "order.placed", 1002)
		b.check(worker)
		announced := &ops.Set{}
		b.dismiss("missed", "crm", ops.Action{DryRun: true, Set: announced}, 1002)
		b.dismiss("missed_pruned", "", byAnn, 0)
		b.want("missed  1002")
		b.fire(b.tool, "order.paid", 1)
		b.check(worker)
		b.dismiss("missed", "crm", ops.Action{By: "ann@host", Set: announced}, 1002)
		b.check(worker)
		b.want("missed mail 1002", "missed crm 1")
		b.dismiss("missed", "", byAnn, 1003)
		b.want()

		actions, err := b.tool.Events(b.Context(), store.EventFilter{Name: "waybill.action", Limit: 1})
		b.must(err)
		for _, part := range []string{`"action":"dismiss"`, `"by":"ann@host"`, `"events":`, `"kind":"missed"`} {
			if !strings.Contains(string(actions[0].Payload), part) {
				b.Errorf("the record is %s, want %s in it", actions[0].Payload, part)
			}
		}
		_, err = ops.Dismiss(b.Context(), b.tool, "late", "", byAnn)
		wantError(b, err, `"late"`, "use missed")
	})
}

func TestMissedEventsThatArePrunedStayAProblem(t *testing.T) {
	missedOnEachStore(t, func(b *missedBundle) {
		worker := b.started(crmOfOrders)
		b.fire(b.tool, "order.placed", 2)
		b.check(worker)
		// These are fired and pruned during a downtime.
		b.fire(b.tool, "order.placed", 3)
		b.fire(worker, "order.placed", 4)
		endDue(b.T, worker, "crm", store.Ack{Status: waybill.Succeeded})
		b.pruneAll()
		b.want("missed_pruned crm 2") // the receiver may be removed
		b.fire(b.tool, "order.placed", 1)
		b.check(worker)
		problems := b.want("missed crm 1", "missed_pruned crm 5")
		equal(b, "the command", problems[1].Fix, "bridge dismiss missed_pruned --receiver crm")
		b.dismiss("missed_pruned", "crm", byAnn, 5)
		b.want("missed crm 1")
	})
}

func TestMissedRemovedReceiverFillsNoTable(t *testing.T) {
	missedOnEachStore(t, func(b *missedBundle) {
		worker := b.started(crmOfOrders)
		for range 2 {
			b.fire(b.tool, "order.placed", missed.MaxUnconfirmed)
			b.pruneAll()
		}
		b.want()
		b.check(worker)
		if text := b.want("missed_pruned crm 1000")[0].Text; !strings.Contains(text, "at least 1,000 events") {
			b.Errorf("the text is %q, want a lower bound", text)
		}
	})
}

func TestMissedNoFalseAlarms(t *testing.T) {
	missedOnEachStore(t, func(b *missedBundle) {
		hooks := receiverOf("hooks", "*")
		hooks.Targets = func(context.Context, *waybill.Event) ([]waybill.Target, error) { return nil, nil }
		b.fire(b.tool, "order.placed", 1) // before the first start
		worker := b.started(mailOfOrders, hooks, receiverOf("audit", "user.*"), receiverOf("search", "cart.*", "shop.*"))

		imported := waybill.Event{Name: "order.placed", Payload: []byte(`{}`)}
		_, err := b.tool.FireAll(waybill.Suppress(b.Context(), "import"), imported)
		b.must(err)
		b.fire(worker, "order.placed", 2)
		_, _, err = ops.Cancel(b.Context(), worker, store.Filter{Receiver: "mail", Status: waybill.Pending}, byAnn)
		b.must(err)
		// A prune deletes a part of the history of one event.
		bubble.Tick()
		pruned, err := worker.Prune(b.Context(), store.PruneRequest{Keep: time.Microsecond, After: 2, Rows: 1})
		b.must(err)
		equal(b, "pruned events and attempts", []int64{pruned.Events, pruned.Attempts}, []int64{0, 1})
		b.fire(b.tool, "order.paid", 1)   // before mail declares it
		b.fire(b.tool, "user.created", 1) // audit is removed
		b.fire(b.tool, "cart.filled", 1)  // search no longer declares it
		b.fire(b.tool, "shop.opened", 1)  // the control: search declares it before and after, by different names

		next := b.started(receiverOf("mail", "order.*"), hooks, receiverOf("search", "shop.opened"))
		b.fire(b.tool, "cart.filled", 1)
		b.fire(next, "order.paid", 1)
		b.check(next)
		b.want("missed search 1")
	})
}

func TestMissedPlaceholderOfASubscriberIsNoMiss(t *testing.T) {
	missedOnEachStore(t, func(b *missedBundle) {
		subscriber := crmOfOrders
		subscriber.Subscribe = true
		b.started(subscriber) // a relay of another lane starts first
		b.fire(b.tool, "order.placed", 1)
		worker := b.program(subscriber, mailOfOrders)
		subscription.New(worker, waybill.DefaultLane, slog.Default(), clock.NewSignal()).Subscribe(b.Context())
		b.check(worker)
		b.fire(b.tool, "order.placed", 2)
		b.check(worker)
		b.want("missed mail 2")
	})
}

func TestMissedFollowsARename(t *testing.T) {
	missedOnEachStore(t, func(b *missedBundle) {
		old := b.started(crmOfOrders)
		oldPass := b.relay(old)
		reg := waybill.NewRegistry("shop")
		reg.Add(receiverOf("sales", "order.*"))
		reg.Rename("crm", "sales")
		renamed := b.db.Open(reg)
		b.fire(b.tool, "order.placed", 1)
		b.fire(renamed, "order.placed", 2) // the old relay cannot know the new name
		oldPass()
		b.check(renamed)
		b.fire(old, "order.placed", 4)
		b.fire(renamed, "order.placed", 8)
		oldPass()
		b.check(renamed)
		equal(b, "replayed", b.follow(renamed, b.want("missed sales 1")[0]), 1)
		b.want()

		b.check(old) // the release is taken back
		b.fire(b.tool, "order.placed", 1)
		b.check(old)
		b.want("missed crm 1")
	})
}

func TestMissedOrderStaysUntilTheDismissal(t *testing.T) {
	missedOnEachStore(t, func(b *missedBundle) {
		ordered := crmOfOrders
		key := func(*waybill.Registry, *waybill.Event) (string, error) { return "7", nil }
		ordered.Flow = &waybill.Flow{Ordered: true, Key: key}
		api := b.program(crmOfOrders)
		b.check(api)
		b.fire(api, "order.placed", 1) // before the order is declared
		worker := b.started(ordered)
		b.fire(worker, "order.placed", 2)
		b.fire(api, "order.placed", 3)
		b.fire(b.tool, "order.placed", 4)
		b.check(worker)
		problems := b.want("missed crm 4", "unordered crm 3")
		b.follow(worker, problems[0])
		b.check(worker)
		equal(b, "the command", b.want("unordered crm 3")[0].Fix, "bridge dismiss unordered --receiver crm")
		b.dismiss("unordered", "crm", byAnn, 3)
		b.want()
	})
}

func TestMissedEventOfALongTransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupMissed(t, stores.Postgres(t, shared))
		worker := b.started(crmOfOrders)
		pass := b.relay(worker)
		tx, err := b.db.Pool.Begin(t.Context())
		b.must(err)
		defer tx.Rollback(context.WithoutCancel(t.Context()))
		var id int64 // the transaction has written nothing yet
		b.must(tx.QueryRow(t.Context(), `SELECT nextval('waybill.event_id_seq')`).Scan(&id))
		b.fire(b.tool, "order.placed", 2)
		pass()
		pass()
		b.want("missed crm 2")

		const insert = `INSERT INTO waybill.event (id, name, version, payload) VALUES ($1, 'order.placed', 1, '{}')`
		_, err = tx.Exec(t.Context(), insert, id)
		b.must(err)
		b.must(tx.Commit(t.Context()))
		b.check(worker) // another relay
		equal(t, "replayed", b.follow(worker, b.want("missed crm 3")[0]), 3)
	})
}

func TestMissedAfterTheIDsAreSetBack(t *testing.T) {
	t.Parallel()
	stores.EachServer(t, func(t *testing.T, db *stores.Database) {
		b := setupMissed(t, db)
		worker := b.started(crmOfOrders)
		pass := b.relay(worker)
		b.fire(b.tool, "page.viewed", 10)
		pass()
		db.Exec(`TRUNCATE #event` + stores.Pick(db, map[string]string{"postgres": ` RESTART IDENTITY`, "mysql": ``}))
		pass()
		b.fire(b.tool, "order.placed", 2)
		pass()
		b.want("missed crm 2")
	}, shared)
}

func TestMissedLargeBacklogIsReadInPart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupMissed(t, stores.Postgres(t, shared))
		worker := b.started(crmOfOrders)
		b.db.Exec(`
		INSERT INTO waybill.event (name, version, payload, recorded_at)
		SELECT 'order.placed', 1, CASE WHEN n > 5500 THEN '{}'::json END, '2020-01-01'::timestamptz + n * interval '1 s'
		  FROM generate_series(1, 11000) AS n`)
		b.check(worker)
		problem := b.want("missed crm 5000", "missed_pruned crm 5000")[0]
		if !strings.Contains(problem.Text, "at least 5,000 events") {
			t.Errorf("the text is %q, want a lower bound", problem.Text)
		}
		equal(t, "replayed", b.follow(worker, problem), 5500)
		b.want("missed_pruned crm 5500")
	})
}

func TestMissedRoleWithoutTheGrantsKeepsWorking(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupMissed(t, stores.Postgres(t, shared))
		b.started(crmOfOrders)
		role, url := services.PostgresRole(t, b.db.URL())
		b.db.Exec(strings.ReplaceAll(`
		GRANT USAGE ON SCHEMA waybill TO ROLE; GRANT ALL ON ALL TABLES IN SCHEMA waybill TO ROLE;
		GRANT USAGE ON ALL SEQUENCES IN SCHEMA waybill TO ROLE; REVOKE ALL ON waybill.watch, waybill.missed FROM ROLE`,
			"ROLE", role))
		b.db.Connect(services.PoolConfig(t, url))
		b.tool = b.program()
		worker := b.program(crmOfOrders)
		b.fire(b.tool, "order.placed", 1)
		logger, log := logtest.New()
		missed.New(worker, logger).Once(t.Context())
		log.Want(t, 1, "events not checked", "permission denied")
		b.want()

		created, err := ops.Replay(t.Context(), worker, "crm", store.EventFilter{}, byAnn)
		b.must(err)
		ran := endDue(t, worker, "crm", store.Ack{Status: waybill.Succeeded})
		bubble.Tick()
		pruned, err := ops.Prune(t.Context(), worker, time.Microsecond, 1, byAnn)
		b.must(err)
		equal(t, "replayed, run and pruned", []int{created, len(ran), int(pruned.Events)}, []int{1, 1, 1})
	})
}
