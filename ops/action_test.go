package ops_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// The row at fault is found by splitting its chunk.
func TestOneRowAtFaultStopsNoOthers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupActions(t)
		b.fire(1200)
		ids := b.end("crm", failed)
		st := &hookedStore{Store: b, beforeRetry: func(filter store.Filter) error {
			if slices.Contains(filter.IDs, ids[700]) {
				return errors.New("the row is locked")
			}
			return nil
		}}
		n, _, err := ops.Retry(t.Context(), st, store.Filter{Receiver: "crm"}, byAnn)
		equal(t, "retried", n, 1199)
		wantError(t, err, fmt.Sprintf("delivery %d: ", ids[700]), "the row is locked")
		if strings.Contains(err.Error(), "\n") {
			t.Errorf("want one error, got %v", err)
		}
	})
}

// If every row is refused, the change ends soon.
func TestManyRowsAtFault(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupActions(t)
		b.fire(1200)
		b.end("crm", failed)
		calls := 0
		st := &hookedStore{Store: b, beforeRetry: func(store.Filter) error {
			calls++
			return errors.New("refused")
		}}
		_, _, err := ops.Retry(t.Context(), st, store.Filter{Receiver: "crm"}, byAnn)
		wantError(t, err, "stopped after 10 errors")
		if calls > 20 {
			t.Errorf("%d calls, want 20 at most", calls)
		}
	})
}

// The count includes what was done before an outage or a signal.
func TestCountsWhatWasDone(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name string
		end  func(st *hookedStore, stop func())
		want error
	}{
		{"outage", func(st *hookedStore, _ func()) { st.down = errOutage }, errOutage},
		{"signal", func(_ *hookedStore, stop func()) { stop() }, context.Canceled},
	} {
		bubble.Run(t, test.name, func(t *testing.T) {
			b := setupActions(t)
			b.fire(3000)
			b.end("crm", failed)
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			commits := 0
			st := &hookedStore{Store: b}
			st.committed = func() {
				if commits++; commits == 2 {
					test.end(st, stop)
				}
			}
			n, _, err := ops.Retry(ctx, st, store.Filter{Receiver: "crm"}, byAnn)
			equal(t, "retried, and due", []int{n, b.count(store.Filter{Receiver: "crm", Status: waybill.Pending})}, []int{2000, 2000})
			if !errors.Is(err, test.want) {
				t.Errorf("error %v, want %v", err, test.want)
			}
		})
	}
}

func TestPrune(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupReceivers(t, "crm")
		b.SetClockOffset(-48 * time.Hour)
		b.fire(1200)
		b.end("crm", failed)
		b.SetClockOffset(0)
		b.fire(1)
		pruned, err := ops.Prune(t.Context(), b, 24*time.Hour, 0, ops.Action{DryRun: true})
		equal(t, "dry run", []any{pruned, err, b.count(store.Filter{})}, []any{store.Pruned{Events: 1200, Attempts: 1200, Failed: 1200}, nil, 1201})
		pruned, err = ops.Prune(t.Context(), b, 24*time.Hour, 1100, byAnn)
		equal(t, "with a limit", []any{pruned.Events, err, b.count(store.Filter{})}, []any{int64(1100), nil, 101})
		pruned, err = ops.Prune(t.Context(), b, 24*time.Hour, 0, byAnn)
		equal(t, "the rest", []any{pruned, err, b.count(store.Filter{})}, []any{store.Pruned{Events: 100, Attempts: 100, Failed: 100}, nil, 1})
		equal(t, "first record", b.recorded()[0], map[string]any{
			"action": "prune", "by": "ann@host", "reason": "the CRM is back", "events": 100.0, "failed": 100.0,
			"filter": map[string]any{"older_than": "1d", "unless": "an event has its own retention"},
		})
	})
}

func TestPause(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name    string
		request store.PauseRequest
		lane    string // the paused lane
		err     string
	}{
		{name: "lane of this program", request: store.PauseRequest{Lane: "mail-lane", Reason: "r"}, lane: "mail-lane"},
		{name: "lane of another program", request: store.PauseRequest{Lane: "search", Reason: "r"}, lane: "search"},
		{name: "unknown lane", request: store.PauseRequest{Lane: "old", Reason: "r"}, err: `there is no lane "old": use one of crm-lane, default, mail-lane, search`},
		{name: "receiver", request: store.PauseRequest{Receiver: "mail", Reason: "r"}, lane: "mail-lane"},
		{name: "receiver of another program", request: store.PauseRequest{Receiver: "search.index", Reason: "r"}, lane: "search"},
		{name: "receiver of another lane", request: store.PauseRequest{Lane: "crm-lane", Receiver: "mail", Reason: "r"}, err: "is in lane mail-lane, not in crm-lane"},
		{name: "unknown receiver", request: store.PauseRequest{Receiver: "mial", Reason: "r"}, err: `there is no receiver "mial": use one of crm, mail, search.index`},
		{name: "no reason", request: store.PauseRequest{Lane: "mail-lane", Reason: " "}, err: "the reason is missing"},
	} {
		bubble.Run(t, test.name, func(t *testing.T) {
			b := setupActions(t)
			if err := b.Heartbeat(t.Context(), store.Process{
				ID: "relay-1", Kind: "relay", Lanes: []string{"search"}, Receivers: []string{"mail", "search.index"},
				Queue: &store.QueueState{Receivers: []string{"search.index"}},
			}); err != nil {
				t.Fatal(err)
			}
			test.request.By = "ann"
			pause, err := ops.Pause(t.Context(), b, test.request)
			if test.err != "" {
				wantError(t, err, test.err)
				b.wantRecorded()
				return
			}
			if err != nil || pause.Lane != test.lane || pause.Receiver != test.request.Receiver {
				t.Errorf("Pause = %+v, %v, want lane %s", pause, err, test.lane)
			}
			for _, want := range []bool{true, false} {
				ended, err := ops.Resume(t.Context(), b, test.request.Lane, test.request.Receiver, ops.Action{By: "ben"})
				equal(t, "resumed", []any{ended, err}, []any{want, nil})
			}
			filter := map[string]any{"lane": test.lane}
			if pause.Receiver != "" {
				filter["receiver"] = pause.Receiver
			}
			b.wantRecorded(
				map[string]any{"action": "pause", "by": "ann", "reason": "r", "filter": filter},
				map[string]any{"action": "resume", "by": "ben", "filter": filter},
			)
		})
	}
}

func TestPauseOfAFormerKeyWithoutDeclarations(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, ctx := undeclaring(t), t.Context()
		if _, err := st.Pause(ctx, store.PauseRequest{Lane: "default", Receiver: "crm"}); err != nil {
			t.Fatal(err)
		}
		report, err := ops.Status(ctx, st, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := report.Pauses; len(got) != 1 || got[0].Receiver != "crm.sync" || got[0].Lane != "slow" {
			t.Errorf("the status has the pauses %+v, want that of crm.sync in the lane slow", got)
		}
		for _, want := range []bool{true, false} {
			if ended, err := ops.Resume(ctx, st, "", "crm.sync", ops.Action{}); err != nil || ended != want {
				t.Errorf("Resume = %t, %v, want %t", ended, err, want)
			}
		}
	})
}

// Actions in the caller's transaction count if it commits, together with their records.
func TestActionsInCallersTransaction(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		actInTransactions(t, db, func(st store.Store) (store.Store, func() error, func() error) {
			in, tx := db.Begin(st)
			return in, tx.Commit, tx.Rollback
		})
	}, stores.Options{Namespace: "shop"})
	bubble.Run(t, "pgx", func(t *testing.T) {
		db := stores.Postgres(t, stores.Options{Namespace: "shop"})
		actInTransactions(t, db, func(st store.Store) (store.Store, func() error, func() error) {
			tx, err := db.Pool.Begin(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return st.(*postgres.Store).WithTx(tx), func() error { return tx.Commit(t.Context()) }, func() error { return tx.Rollback(t.Context()) }
		})
	})
}

func actInTransactions(t *testing.T, db *stores.Database, begin func(store.Store) (in store.Store, commit, rollback func() error)) {
	reg := registry(t, "mail", "crm")
	st := db.Open(reg)
	events, err := st.FireAll(t.Context(), waybill.Event{Name: "a", Payload: []byte(`1`)}, waybill.Event{Name: "b", Payload: []byte(`2`)})
	if err != nil {
		t.Fatal(err)
	}
	reg.Add(*registry(t, "new").Receiver("new"))
	act := func(in store.Store) {
		t.Helper()
		cancelled, busy, err := ops.Cancel(t.Context(), in, store.Filter{Events: events[:1]}, byAnn)
		equal(t, "cancelled and busy", []any{cancelled, busy, err}, []any{2, 0, nil})
		retried, _, err := ops.Retry(t.Context(), in, store.Filter{Receiver: "crm", Status: waybill.Cancelled}, byAnn)
		equal(t, "retried", []any{retried, err}, []any{1, nil})
		created, err := ops.Replay(t.Context(), in, "new", store.EventFilter{}, byAnn)
		equal(t, "created", []any{created, err}, []any{2, nil})
		_, err = ops.Pause(t.Context(), in, store.PauseRequest{Lane: "crm-lane", Reason: "r"})
		equal(t, "error of the pause", err, nil)
		pruned, err := ops.Prune(t.Context(), in, time.Hour, 0, byAnn)
		isRefused := err != nil && strings.Contains(err.Error(), "prune outside of your transaction")
		if pruned != (store.Pruned{}) || isRefused != (db.Name == "mysql") || (err != nil && !isRefused) {
			t.Errorf("the prune returns %+v and %v", pruned, err)
		}
	}
	state := func() (state [3]int) {
		t.Helper()
		owed, err := st.Deliveries(t.Context(), store.Filter{Status: waybill.Pending})
		if err != nil {
			t.Fatal(err)
		}
		records, err := st.Events(t.Context(), store.EventFilter{Name: "waybill.action"})
		if err != nil {
			t.Fatal(err)
		}
		pauses, err := st.Pauses(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return [3]int{len(owed), len(records), len(pauses)}
	}
	in, _, rollback := begin(st)
	act(in)
	equal(t, "error of the rollback", rollback(), nil)
	equal(t, "pending deliveries, records and pauses after a rollback", state(), [3]int{4, 0, 0})
	in, commit, _ := begin(st)
	act(in)
	equal(t, "error of the commit", commit(), nil)
	equal(t, "pending deliveries, records and pauses after the commit", state(), [3]int{5, 4, 1})
}

// One correlation id can select 100,000 events. Each chunk would otherwise record them all.
func TestRecordsOfAnActionOnManyEventsStaySmall(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupReceivers(t, "mail")
		events := b.fire(1001)
		cancelled, _, err := ops.Cancel(t.Context(), b, store.Filter{Events: events}, ops.Action{})
		if err != nil {
			t.Fatal(err)
		}
		named := 0
		for _, action := range b.recorded() {
			for _, value := range action["filter"].(map[string]any) {
				ids, _ := value.([]any)
				named += len(ids)
			}
		}
		equal(t, "cancelled deliveries, and ids in the records", []int{cancelled, named}, []int{1001, 1001})
	})
}
