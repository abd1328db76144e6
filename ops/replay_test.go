package ops_test

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestScheduledDeliveriesKeepTheirTime(t *testing.T) {
	onBothStores(t, func(b *storeBundle) {
		const week = 7 * 24 * time.Hour
		events := store.EventFilter{IDs: b.fire(1)}
		event, err := ops.Event(b.Context(), b, events.IDs[0], false)
		b.must(err)
		due := event.RecordedAt.Add(week)
		b.declare("delay", week, nil)
		b.declare("target.delay", week, &[]waybill.Target{{Name: "x"}})
		b.declare("target.time", time.Hour, &[]waybill.Target{{Name: "x", DueAt: due}})
		for _, key := range []string{"delay", "target.delay", "target.time"} {
			waits := func() {
				b.Helper()
				d := b.pending(key)[0]
				equal(b, "times of "+key, []time.Time{d.DueAt, d.AvailableAt}, []time.Time{due, due})
			}
			runs := func() {
				b.Helper()
				equal(b, "runs of "+key, len(b.end(key, succeeded)), 1)
			}
			all, cancelled := store.Filter{Receiver: key}, store.Filter{Receiver: key, Status: waybill.Cancelled}
			request, early := ops.ReplayRequest{Receivers: []string{key}, Events: events, Reopen: true}, ops.Action{Early: true}
			b.replays(1, 0, request, byAnn)
			waits()
			b.cancels(1, all, ops.Action{By: "a"})
			b.retries(1, cancelled, ops.Action{By: "b"})
			waits()
			b.cancels(1, all, ops.Action{By: "c"})
			b.replays(0, 1, request, ops.Action{By: "d"})
			b.retries(0, all, ops.Action{Waiting: true})
			waits()
			details, err := ops.Delivery(b.Context(), b, b.pending(key)[0].ID, false)
			b.must(err)
			var done []string
			for _, d := range details.Done {
				done = append(done, d.Action+" by "+d.By)
			}
			equal(b, "done", done, []string{"cancel by a", "retry by b", "cancel by c", "retry by d"})

			b.retries(1, all, early)
			runs()
			b.replays(0, 1, request, early)
			runs()
			b.replays(0, 1, request, byAnn)
			b.cancels(1, all, byAnn)
			b.retries(1, cancelled, early)
			runs()
		}
		b.declare("past", time.Microsecond, nil)
		b.replays(1, 0, ops.ReplayRequest{}, byAnn)
		equal(b, "runs of an overdue delivery", len(b.end("past", succeeded)), 1)
	})
}

func TestReplayToTodaysTargets(t *testing.T) {
	onBothStores(t, func(b *storeBundle) {
		targets := []waybill.Target{{Name: "gone"}, {Name: "stays"}}
		b.declare("fan", 0, &targets)
		events := store.EventFilter{IDs: b.fire(1)}
		settled := b.end("fan", failed)
		targets = []waybill.Target{{Name: "stays"}, {Name: "new"}}
		b.replays(0, 0, ops.ReplayRequest{}, byAnn)
		b.replays(1, 0, ops.ReplayRequest{NewTargets: true}, byAnn)
		b.replays(0, 0, ops.ReplayRequest{NewTargets: true}, byAnn)
		queued, err := b.Claim(b.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{"fan"}, Limit: 10, Lease: time.Hour})
		equal(b, "queued", []any{len(queued), err}, []any{1, nil})
		b.replays(0, 1, ops.ReplayRequest{Events: events, Reopen: true}, byAnn)
		owed := b.pending("fan")
		equal(b, "reopened", []any{len(owed), owed[0].ID, owed[0].Attempts}, []any{1, settled[1], 0})
		_, err = ops.ReplayAll(b.Context(), b, ops.ReplayRequest{Reopen: true}, byAnn)
		wantError(b, err, "select events")
	})
}

func TestReplayToSeveralReceivers(t *testing.T) {
	onBothStores(t, func(b *storeBundle) {
		events := b.fire(3)
		for _, key := range []string{"a", "b", "c"} {
			b.declare(key, 0, nil)
		}
		_, err := ops.ReplayAll(b.Context(), b, ops.ReplayRequest{Receivers: []string{"a", "typo"}}, byAnn)
		wantError(b, err, `"typo" is not declared`)
		request := ops.ReplayRequest{Receivers: []string{"a", "b", "a"}, Events: store.EventFilter{Before: events[2]}}
		b.replays(4, 0, request, question())
		b.replays(4, 0, request, byAnn)
		b.replays(3, 0, ops.ReplayRequest{Events: store.EventFilter{Limit: 3}}, byAnn)
		b.replays(2, 0, ops.ReplayRequest{}, byAnn)
	})
}

func TestCancelWaitsForOpenTransaction(t *testing.T) {
	t.Parallel()
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		pool, st := openPostgres(t, registry(t, "crm"))
		cancelWaits(&storeBundle{T: t, Store: st}, func() (waits bool) {
			const query = `SELECT count(*) > 0 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`
			return pool.QueryRow(t.Context(), query).Scan(&waits) == nil && waits
		})
	})
	t.Run("SQLite", func(t *testing.T) {
		t.Parallel()
		st := setupShared(t).program(registry(t, "crm")).Store
		st.DB().SetMaxOpenConns(2) // readers do not wait
		cancelWaits(&storeBundle{T: t, Store: st}, func() bool { return st.DB().Stats().InUse == 2 })
	})
}

func cancelWaits(b *storeBundle, waits func() bool) {
	events := b.fire(1)
	b.cancels(1, toCRM, byAnn)
	for _, filter := range []store.Filter{{Events: events}, {IDs: []int64{1}}, toCRM, {Status: waybill.Pending}} {
		for _, replay := range []bool{true, false} {
			result := make(chan []any, 1)
			b.must(b.Transaction(b.Context(), "", func(_ context.Context, _ any, st store.Store) error {
				if in := (&storeBundle{T: b.T, Store: st}); replay {
					in.replays(0, 1, ops.ReplayRequest{Events: store.EventFilter{IDs: events}, Reopen: true}, byAnn)
				} else {
					in.retries(1, store.Filter{Status: waybill.Cancelled}, byAnn)
				}
				go func() {
					n, _, err := ops.Cancel(b.Context(), b, filter, byAnn)
					result <- []any{n, err}
				}()
				poll.Until(b.T, "the cancel waits", waits)
				return nil
			}))
			equal(b, "cancelled", <-result, []any{1, nil})
		}
	}
}
