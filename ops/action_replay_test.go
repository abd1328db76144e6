package ops_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestReplay(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupShared(t)
		events := b.fire(2500)
		b = b.program(registry(t, "mail", "new"))
		replay := func(filter store.EventFilter, action ops.Action, want int) {
			t.Helper()
			n, err := ops.Replay(t.Context(), b, "new", filter, action)
			equal(t, fmt.Sprintf("created with %+v", filter), []any{n, err}, []any{want, nil})
		}
		replay(store.EventFilter{}, ops.Action{DryRun: true}, 2500)
		equal(t, "deliveries after a dry run", b.count(store.Filter{Receiver: "new"}), 0)
		replay(store.EventFilter{IDs: []int64{events[7], events[7], events[2]}}, byAnn, 2)
		replay(store.EventFilter{Limit: 3}, byAnn, 3)
		replay(store.EventFilter{Name: "other"}, byAnn, 0)
		replay(store.EventFilter{Since: time.Now().Add(time.Hour)}, byAnn, 0)
		replay(store.EventFilter{Since: time.Now().Add(-time.Hour)}, byAnn, 2495)
		replay(store.EventFilter{}, byAnn, 0)
		equal(t, "deliveries", b.count(store.Filter{Receiver: "new"}), 2500)
		equal(t, "first record", b.recorded()[0], map[string]any{
			"action": "replay", "by": "ann@host", "reason": "the CRM is back", "deliveries": 2.0,
			"filter": map[string]any{"receiver": "new", "ids": []any{float64(events[2]), float64(events[7])}},
		})
	})
}

// An event whose targets cannot be found is reported, and the others are replayed.
func TestReplaySkipsEvents(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupShared(t)
		var events []int64
		for range 2 {
			events = append(events, b.fire(600)...)
			ids, err := b.FireAll(t.Context(), waybill.Event{Name: "order.placed", Payload: []byte(`{"id": 0}`)})
			if err != nil {
				t.Fatal(err)
			}
			events = append(events, ids...)
		}
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{
			Key: "fan", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil },
			Targets: func(_ context.Context, event *waybill.Event) ([]waybill.Target, error) {
				if string(event.Payload) == `{"id": 0}` {
					return nil, errors.New("no such customer")
				}
				return []waybill.Target{{Name: "x"}, {Name: "y"}}, nil
			},
		})
		b = b.program(reg)
		n, err := ops.Replay(t.Context(), b, "fan", store.EventFilter{}, byAnn)
		var skipped *store.SkippedError
		if n != 2*1200 || !errors.As(err, &skipped) {
			t.Fatalf("created %d, %v", n, err)
		}
		equal(t, "skipped events", skipped.Events, []int64{events[600], events[1201]})
		wantError(t, err, fmt.Sprintf("2 events are skipped, the first is %d: ", events[600]), "no such customer")
	})
}

func TestScheduledDeliveriesKeepTheirTime(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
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
	onEachStore(t, func(b *storeBundle) {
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
	onEachStore(t, func(b *storeBundle) {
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
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		cancelWaits(setupStore(t, db), stores.Pick(db, map[string]func() bool{
			"postgres": func() (waits bool) {
				const query = `SELECT count(*) > 0 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`
				return db.Pool.QueryRow(t.Context(), query).Scan(&waits) == nil && waits
			},
			"sqlite": func() bool { return db.SQL().Stats().InUse == 2 }, // readers do not wait
			"mysql":  func() bool { return services.MySQLWaits(t, db.URL()) },
		}))
	}, stores.Options{Shared: true, Conns: 4})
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
