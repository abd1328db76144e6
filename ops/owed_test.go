package ops_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// What operators did is found by its time, also among other events and changes.
func TestDoneByOperators(t *testing.T) {
	t.Parallel()
	stores := map[string]func(t *testing.T, reg *waybill.Registry) store.Store{
		"SQLite": func(t *testing.T, reg *waybill.Registry) store.Store {
			st, _ := openSQLite(t, reg)
			return st
		},
		"PostgreSQL": func(t *testing.T, reg *waybill.Registry) store.Store {
			_, st := openPostgres(t, reg)
			return st
		},
	}
	for name, open := range stores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			st := open(t, registry(t, "mail", "crm"))
			for range 3 {
				if _, err := st.FireAll(t.Context(), waybill.Event{Name: "order.placed", Payload: []byte(`{"id":1}`)}); err != nil {
					t.Fatal(err)
				}
			}
			found, err := st.Deliveries(t.Context(), store.Filter{Receiver: "crm"})
			if err != nil {
				t.Fatal(err)
			}
			id := found[1].ID
			act := func(by string, filter store.Filter, wanted int) {
				t.Helper()
				action := ops.Action{By: by, Reason: by + " knows why"}
				cancelled, _, err := ops.Cancel(t.Context(), st, filter, action)
				filter.Status = waybill.Cancelled
				retried, err2 := ops.Retry(t.Context(), st, filter, action)
				equal(t, "cancelled and retried", []any{cancelled, retried, err, err2}, []any{wanted, wanted, nil, nil})
			}
			act("ann", store.Filter{Receiver: "crm"}, 3)
			act("eve", store.Filter{Receiver: "mail"}, 3)
			act("eve", store.Filter{IDs: []int64{found[0].ID}}, 1)
			act("ben", store.Filter{IDs: []int64{id}}, 1)
			details, err := ops.Delivery(t.Context(), st, id, true)
			if err != nil {
				t.Fatal(err)
			}
			var done [][3]string
			for _, d := range details.Done {
				done = append(done, [3]string{d.Action, d.By, d.Reason})
			}
			equal(t, "done", done, [][3]string{
				{"cancel", "ann", "ann knows why"}, {"retry", "ann", "ann knows why"},
				{"cancel", "ben", "ben knows why"}, {"retry", "ben", "ben knows why"},
			})
			equal(t, "payload", string(details.Payload), `{"id":1}`)
		})
	}
}

func TestFindOwed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setupActions(t)
		b.heartbeats("crm")
		b.fire(3)
		b.claim()
		b.pause(store.PauseRequest{Lane: "crm-lane", Receiver: "crm", By: "ann@host", Reason: "hangs"})
		owed, err := ops.FindOwed(t.Context(), b, store.Filter{Receiver: "crm"})
		if err != nil || len(owed) != 2 {
			t.Fatalf("owed = %+v, %v", owed, err)
		}
		equal(t, "pending ones", []any{owed[0].Status, owed[0].Rows, owed[0].Text, owed[0].Fix}, []any{
			waybill.Pending, 2, "Not delivered to crm yet: the receiver is paused by ann@host: hangs", "bridge resume --receiver crm",
		})
		equal(t, "queued ones", []any{owed[1].Status, owed[1].Rows}, []any{waybill.Queued, 1})
	})
}

func TestBackoffs(t *testing.T) {
	t.Parallel()
	b := setupActions(t)
	b.fire(3)
	b.end("crm", store.Ack{Status: waybill.Pending, Deferred: true, Wait: time.Hour, Error: "429"})
	b.fire(1)
	for _, target := range [][2]string{{"", "crm"}, {"crm-lane", ""}} {
		waiting, err := ops.Backoffs(t.Context(), b, target[0], target[1])
		if err != nil || len(waiting) != 1 || waiting[0].Receiver != "crm" || waiting[0].Rows != 3 {
			t.Errorf("backoffs of %v = %+v, %v; want 3 of crm", target, waiting, err)
		}
	}
	waiting, err := ops.Backoffs(t.Context(), b, "mail-lane", "")
	equal(t, "backoffs of mail", []any{len(waiting), err}, []any{0, nil})
}

// One delivery shows whether a destination works again. One that still has attempts is tried
// before one that has failed.
func TestOldest(t *testing.T) {
	t.Parallel()
	b := setupActions(t)
	b.fire(2)
	failedIDs := b.end("crm", failed)
	oldest := func(want int64) {
		t.Helper()
		id, err := ops.Oldest(t.Context(), b, store.Filter{Receiver: "crm"})
		equal(t, "oldest", []any{id, err}, []any{want, nil})
	}
	oldest(failedIDs[0])
	b.fire(2)
	waiting := b.end("crm", store.Ack{Status: waybill.Pending, Wait: time.Hour, Error: "connection refused"})
	oldest(waiting[0])
	_, err := ops.Oldest(t.Context(), b, store.Filter{Receiver: "crm", Status: waybill.Cancelled})
	wantError(t, err, "no matching delivery")
}

// unsearched fails the test if its deliveries are searched.
type unsearched struct{ *testBundle }

func (s unsearched) Deliveries(context.Context, store.Filter) ([]store.Delivery, error) {
	s.Error("the deliveries are searched")
	return nil, nil
}

// A search for a misspelled name would read a million deliveries.
func TestListOfUnknownEvent(t *testing.T) {
	t.Parallel()
	b := setupActions(t)
	b.fire(1)
	_, _, err := ops.List(t.Context(), unsearched{b}, store.Filter{Event: "order.plcaed"})
	wantError(t, err, `has the name "order.plcaed"`, "known names: order.placed")
}

// A paused receiver gives no answer, so the command does not wait for it.
func TestAttemptOfPausedReceiver(t *testing.T) {
	t.Parallel()
	b := setupActions(t)
	b.fire(1)
	id := b.end("crm", failed)[0]
	b.pause(store.PauseRequest{Lane: "crm-lane", By: "ann@host", Reason: "hangs"})
	_, err := ops.Attempt(t.Context(), b, id, "", time.Hour, byAnn)
	wantError(t, err, "is not sent, because the lane crm-lane is paused by ann@host: hangs: run `bridge resume crm-lane`")
	equal(t, "failed deliveries", b.count(store.Filter{Status: waybill.Failed}), 1)
}
