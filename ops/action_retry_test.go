package ops_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestRetry(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupActions(t)
		b.fire(5)
		ids := b.end("crm", failed)
		b.end("mail", failed)
		filter := store.Filter{Receiver: "crm", Limit: 3}
		dry := byAnn
		dry.DryRun = true
		n, _, err := ops.Retry(t.Context(), b, filter, dry)
		equal(t, "dry run", []any{n, err, b.count(store.Filter{Status: waybill.Failed}), len(b.recorded())}, []any{3, nil, 10, 0})
		n, _, err = ops.Retry(t.Context(), b, filter, byAnn)
		equal(t, "retry", []any{n, err}, []any{3, nil})
		equal(t, "the oldest are due", b.end("crm", failed), ids[:3])
		b.wantRecorded(map[string]any{
			"action": "retry", "by": "ann@host", "reason": "the CRM is back", "deliveries": 3.0,
			"filter": map[string]any{"receiver": "crm", "status": "failed", "limit": 3.0},
		})
		n, _, err = ops.Retry(t.Context(), b, store.Filter{IDs: ids[3:4]}, byAnn)
		equal(t, "retry by id", []any{n, err, b.recorded()[1]["filter"]}, []any{1, nil, map[string]any{"ids": []any{float64(ids[3])}, "status": "failed"}})
		n, _, err = ops.Retry(t.Context(), b, store.Filter{Receiver: "crm", Status: waybill.Cancelled}, byAnn)
		equal(t, "nothing to retry", []any{n, err, len(b.recorded())}, []any{0, nil, 2})
	})
}

// A pending delivery that is due, or was never due, has no backoff to end.
func TestRetryEndsBackoffs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupActions(t)
		b.fire(2)
		b.end("crm", store.Ack{Status: waybill.Pending, Wait: time.Hour, Error: "connection refused"})
		filter := store.Filter{Status: waybill.Pending}
		n, _, err := ops.Retry(t.Context(), b, filter, ops.Action{DryRun: true})
		equal(t, "dry run", []any{n, err}, []any{2, nil})
		n, _, err = ops.Retry(t.Context(), b, filter, byAnn)
		equal(t, "retry", []any{n, err, len(b.end("crm", failed))}, []any{2, nil, 2})
	})
}

func TestRefusedFilters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupActions(t)
		b.fire(1)
		for _, test := range []struct {
			filter store.Filter
			want   string
		}{
			{store.Filter{}, "the filter is empty"},
			{store.Filter{Limit: 5}, "the filter is empty"},
			{store.Filter{Receiver: "crm", Limit: -1}, "the limit -1 is negative"},
			{store.Filter{Status: waybill.Running}, "running deliveries cannot be"},
			{store.Filter{Receiver: "mial"}, `there is no receiver "mial": use one of crm, mail`},
		} {
			_, _, err := ops.Retry(t.Context(), b, test.filter, byAnn)
			wantError(t, err, "retry: ", test.want)
			_, _, err = ops.Cancel(t.Context(), b, test.filter, byAnn)
			wantError(t, err, "cancel: ", test.want)
		}
		_, err := ops.Replay(t.Context(), b, "crm", store.EventFilter{Limit: -1}, byAnn)
		wantError(t, err, "the limit -1 is negative")
		_, err = ops.Prune(t.Context(), b, time.Hour, -1, byAnn)
		wantError(t, err, "the limit -1 is negative")
		_, err = ops.Prune(t.Context(), b, -time.Hour, 0, byAnn)
		wantError(t, err, "prune")
		equal(t, "pending deliveries", b.count(store.Filter{Status: waybill.Pending}), 2)
	})
}

// Deliveries that fail again at once must not be sent again and again.
func TestRetryTakesEachDeliveryOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupActions(t)
		b.fire(1500)
		b.end("crm", failed)
		st := &hookedStore{Store: b, committed: func() { b.end("crm", failed) }}
		n, _, err := ops.Retry(t.Context(), st, store.Filter{Receiver: "crm"}, byAnn)
		equal(t, "retried", []any{n, err}, []any{1500, nil})
	})
}

func TestRetryRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setupActions(t)
		b.fire(5)
		b.end("crm", failed)
		began := time.Now()
		action := byAnn
		action.Rate = 2
		n, _, err := ops.Retry(t.Context(), b, store.Filter{Receiver: "crm"}, action)
		equal(t, "retried", []any{n, err, time.Since(began)}, []any{5, nil, 2 * time.Second})
	})
}

func TestCancel(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupActions(t)
		events := b.fire(4)
		claimed, err := b.Claim(t.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{"crm"}, Limit: 2, Lease: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{claimed[0].Message}}); err != nil {
			t.Fatal(err)
		}
		filter := store.Filter{Receiver: "crm"}
		cancelled, busy, err := ops.Cancel(t.Context(), b, filter, ops.Action{DryRun: true})
		equal(t, "dry run", []any{cancelled, busy, err, b.count(store.Filter{Status: waybill.Cancelled})}, []any{3, 1, nil, 0})
		cancelled, busy, err = ops.Cancel(t.Context(), b, filter, byAnn)
		equal(t, "cancelled and busy", []any{cancelled, busy, err}, []any{3, 1, nil})
		cancelled, busy, err = ops.Cancel(t.Context(), b, store.Filter{Events: events, Limit: 3}, byAnn)
		equal(t, "cancelled with a limit", []any{cancelled, busy, err}, []any{3, 1, nil})
		equal(t, "left", b.count(store.Filter{Status: waybill.Pending}), 1)
		equal(t, "recorded actions", len(b.recorded()), 2)
	})
}

func TestAttempt(t *testing.T) {
	t.Parallel()
	succeeded := store.Ack{Status: waybill.Succeeded, Answer: "200 OK"}
	for _, test := range []struct {
		name   string
		before store.Ack // how the delivery has ended before
		status waybill.Status
		ack    store.Ack // how it ends now
		err    string
	}{
		{name: "failed delivery", before: failed, ack: succeeded},
		{name: "delivery that fails again", before: failed, ack: store.Ack{Status: waybill.Pending, Error: "connection refused", Wait: time.Hour}},
		{name: "delivery in its backoff", before: store.Ack{Status: waybill.Pending, Wait: time.Hour}, ack: succeeded},
		{name: "delivery that has succeeded", before: succeeded, err: "has succeeded: to send it again, run `bridge --namespace waybill retry --wait --status succeeded delivery 1`"},
		{name: "second success", before: succeeded, status: waybill.Succeeded, ack: succeeded},
		{name: "no relay", before: failed, err: "no attempt of delivery 1 has ended within 10s. Not delivered to crm yet: no relay "},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := setupReceivers(t, "crm")
				b.fire(1)
				id := b.end("crm", test.before)[0]
				if test.err == "" {
					time.AfterFunc(3*time.Second, func() { b.end("crm", test.ack) })
				}
				got, err := ops.Attempt(t.Context(), b, id, test.status, 10*time.Second, byAnn)
				if test.err != "" {
					wantError(t, err, test.err)
					return
				}
				equal(t, "attempt", []any{got.DeliveryID, got.Answer, got.Error, err}, []any{id, test.ack.Answer, test.ack.Error, nil})
			})
		})
	}
}

// Held rows have times in these years too.
func TestEarlyRetryOfADeliveryInTheYear6000(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		b.declare("parked", 0, &[]waybill.Target{{Name: "a", DueAt: time.Date(6000, 1, 1, 0, 0, 0, 0, time.UTC)}})
		b.fire(1)
		equal(b, "runs before the retry", len(b.end("parked", store.Ack{Status: waybill.Succeeded})), 0)
		b.retries(1, store.Filter{Receiver: "parked", Status: waybill.Pending}, ops.Action{Early: true})
		equal(b, "runs", len(b.end("parked", store.Ack{Status: waybill.Succeeded})), 1)
	})
}

// One delivery shows whether a destination works again. One that still has attempts is tried
// before one that has failed.
func TestOldest(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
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
	})
}

// A paused receiver gives no answer, so the command does not wait for it.
func TestAttemptOfPausedReceiver(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupActions(t)
		b.fire(1)
		id := b.end("crm", failed)[0]
		b.pause(store.PauseRequest{Lane: "crm-lane", By: "ann@host", Reason: "hangs"})
		_, err := ops.Attempt(t.Context(), b, id, "", time.Hour, byAnn)
		wantError(t, err, "is not sent, because the lane crm-lane is paused by ann@host: hangs: run `bridge --namespace waybill resume crm-lane`")
		equal(t, "failed deliveries", b.count(store.Filter{Status: waybill.Failed}), 1)
	})
}

func TestCancelReachesARowThatAWorkerReleasesDuringIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupActions(t)
		b.fire(2)
		claimed, err := b.Claim(t.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{"crm"}, Limit: 1, Lease: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		taken, err := b.Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{claimed[0].Message}})
		if err != nil {
			t.Fatal(err)
		}
		releases := &hookedStore{Store: b.Store, committed: func() {
			if _, err := b.Release(t.Context(), store.ReleaseRequest{Claims: []waybill.Message{taken[0].Claim()}}); err != nil {
				t.Error(err)
			}
		}}
		cancelled, busy, err := ops.Cancel(t.Context(), releases, store.Filter{Receiver: "crm"}, byAnn)
		equal(t, "cancelled and busy", []any{cancelled, busy, err}, []any{2, 0, nil})
	})
}
