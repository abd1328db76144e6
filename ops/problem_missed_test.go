package ops_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/missed"
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestMissedPartialReplayLeavesTheRest(t *testing.T) {
	missedOnEachStore(t, func(b *missedBundle) {
		worker := b.program(mailOfOrders, crmOfOrders)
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

func TestMissedDismissal(t *testing.T) {
	missedOnEachStore(t, func(b *missedBundle) {
		worker := b.program(mailOfOrders, crmOfOrders)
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
		worker := b.program(crmOfOrders)
		b.fire(b.tool, "order.placed", 2)
		b.check(worker)
		b.fire(b.tool, "order.placed", 3)
		b.check(worker)
		b.db.Exec(`UPDATE #missed SET confirmed = false WHERE event_id > 2`) // a prune has found these during a downtime
		b.pruneAll()
		b.want("missed_pruned crm 2") // the receiver may be removed
		b.fire(b.tool, "order.placed", 1)
		b.check(worker)
		start, stop := context.WithTimeout(b.Context(), time.Second)
		defer stop()
		missed.Plug.StoreService(plug.Relay{Store: worker}).Run(start)
		problems := b.want("missed crm 1", "missed_pruned crm 5")
		equal(b, "the command", problems[1].Fix, "bridge --namespace waybill dismiss missed_pruned --receiver crm")
		b.dismiss("missed_pruned", "crm", byAnn, 5)
		b.want("missed crm 1")
	})
}

func TestMissedLargeBacklogIsReadInPart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupMissed(t, stores.Postgres(t, shared))
		worker := b.program(crmOfOrders)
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
