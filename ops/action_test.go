package ops_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

var byAnn = ops.Action{By: "ann@host", Reason: "the CRM is back"}

// testBundle has an SQLite store.
type testBundle struct {
	*testing.T
	*sqlite.Store
	path string // empty for a store in memory
}

func setupReceivers(t *testing.T, keys ...string) *testBundle {
	t.Helper()
	return &testBundle{T: t, Store: sqlitetest.Memory(t, registry(t, keys...))}
}

// setupShared is setupActions with a file, which other programs can open.
func setupShared(t *testing.T) *testBundle {
	t.Helper()
	b := &testBundle{T: t, path: filepath.Join(t.TempDir(), "waybill.db")}
	return b.program(registry(t, "mail", "crm"))
}

// program opens the file of setupShared with other receivers.
func (b *testBundle) program(reg *waybill.Registry) *testBundle {
	b.Helper()
	return &testBundle{b.T, sqlitetest.File(b.T, b.path, reg), b.path}
}

func setupActions(t *testing.T) *testBundle {
	t.Helper()
	return setupReceivers(t, "mail", "crm")
}

func registry(t *testing.T, keys ...string) *waybill.Registry {
	t.Helper()
	reg := waybill.NewRegistry()
	for _, key := range keys {
		run := func(context.Context, *waybill.Delivery) error { return nil }
		reg.Add(waybill.Receiver{Key: key, Event: "*", Run: run, Options: waybill.Options{Lane: key + "-lane"}})
	}
	if err := reg.Err(); err != nil {
		t.Fatal(err)
	}
	return reg
}

func (b *testBundle) fire(n int) []int64 { return fireOrders(b.T, b, n) }

func (b *testBundle) end(receiver string, ack store.Ack) []int64 {
	return endDue(b.T, b, receiver, ack)
}

// fireOrders fires events, with one delivery for each receiver, and returns their ids.
func fireOrders(t *testing.T, st store.Store, n int) []int64 {
	t.Helper()
	ids, err := st.FireAll(t.Context(), slices.Repeat([]any{waybill.Event{Name: "order.placed", Payload: []byte(`{}`)}}, n)...)
	if err != nil {
		t.Fatal(err)
	}
	return ids
}

// endDue runs the due deliveries of a receiver, which all end with the ack, and returns them.
func endDue(t *testing.T, st store.Store, receiver string, ack store.Ack) (ids []int64) {
	t.Helper()
	ctx := context.WithoutCancel(t.Context())
	claimed, err := st.Claim(ctx, store.ClaimRequest{Relay: "relay", Receivers: []string{receiver}, Limit: 1e6, Lease: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	var messages []waybill.Message
	for _, row := range claimed {
		messages, ids = append(messages, row.Message), append(ids, row.DeliveryID)
	}
	taken, err := st.Take(ctx, "worker", messages)
	if err != nil || len(taken) != len(messages) {
		t.Fatalf("took %d of %d rows, %v", len(taken), len(messages), err)
	}
	var acks []store.Ack
	for _, delivery := range taken {
		ack.Message = delivery.Claim()
		acks = append(acks, ack)
	}
	if _, err := st.Ack(ctx, acks); err != nil {
		t.Fatal(err)
	}
	return ids
}

var failed = store.Ack{Status: waybill.Failed, Error: "connection refused"}

func (b *testBundle) count(filter store.Filter) int {
	b.Helper()
	filter.Limit = -1
	found, err := b.Deliveries(context.WithoutCancel(b.Context()), filter)
	if err != nil {
		b.Fatal(err)
	}
	return len(found)
}

// recorded returns the payloads of the events waybill.action, without those of the batches' ids.
func (b *testBundle) recorded() (actions []map[string]any) {
	b.Helper()
	events, err := b.Events(context.WithoutCancel(b.Context()), store.EventFilter{Name: "waybill.action", Limit: -1})
	if err != nil {
		b.Fatal(err)
	}
	for _, event := range events {
		var action map[string]any
		if err := json.Unmarshal(event.Payload, &action); err != nil {
			b.Fatal(err)
		}
		actions = append(actions, action)
	}
	return actions
}

func (b *testBundle) wantRecorded(want ...map[string]any) {
	b.Helper()
	if diff := cmp.Diff(want, b.recorded()); diff != "" {
		b.Errorf("recorded actions (-want +got):\n%s", diff)
	}
}

func equal(t testing.TB, what string, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func wantError(t testing.TB, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("error %v, want %q in it", err, part)
		}
	}
}

func TestRetry(t *testing.T) {
	t.Parallel()
	b := setupActions(t)
	b.fire(5)
	ids := b.end("crm", failed)
	b.end("mail", failed)
	filter := store.Filter{Receiver: "crm", Limit: 3}
	dry := byAnn
	dry.DryRun = true
	n, err := ops.Retry(t.Context(), b, filter, dry)
	equal(t, "dry run", []any{n, err, b.count(store.Filter{Status: waybill.Failed}), len(b.recorded())}, []any{3, nil, 10, 0})
	n, err = ops.Retry(t.Context(), b, filter, byAnn)
	equal(t, "retry", []any{n, err}, []any{3, nil})
	equal(t, "the oldest are due", b.end("crm", failed), ids[:3])
	b.wantRecorded(map[string]any{
		"action": "retry", "by": "ann@host", "reason": "the CRM is back", "deliveries": 3.0,
		"filter": map[string]any{"receiver": "crm", "status": "failed", "limit": 3.0},
	})
	n, err = ops.Retry(t.Context(), b, store.Filter{IDs: ids[3:4]}, byAnn)
	equal(t, "retry by id", []any{n, err, b.recorded()[1]["filter"]}, []any{1, nil, map[string]any{"ids": []any{float64(ids[3])}, "status": "failed"}})
	n, err = ops.Retry(t.Context(), b, store.Filter{Receiver: "crm", Status: waybill.Cancelled}, byAnn)
	equal(t, "nothing to retry", []any{n, err, len(b.recorded())}, []any{0, nil, 2})
}

// A pending delivery that is due, or was never due, has no backoff to end.
func TestRetryEndsBackoffs(t *testing.T) {
	t.Parallel()
	b := setupActions(t)
	b.fire(2)
	b.end("crm", store.Ack{Status: waybill.Pending, Wait: time.Hour, Error: "connection refused"})
	filter := store.Filter{Status: waybill.Pending}
	n, err := ops.Retry(t.Context(), b, filter, ops.Action{DryRun: true})
	equal(t, "dry run", []any{n, err}, []any{2, nil})
	n, err = ops.Retry(t.Context(), b, filter, byAnn)
	equal(t, "retry", []any{n, err, len(b.end("crm", failed))}, []any{2, nil, 2})
}

func TestRefusedFilters(t *testing.T) {
	t.Parallel()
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
		_, err := ops.Retry(t.Context(), b, test.filter, byAnn)
		wantError(t, err, "retry: ", test.want)
		_, _, err = ops.Cancel(t.Context(), b, test.filter, byAnn)
		wantError(t, err, "cancel: ", test.want)
	}
	_, err := ops.Replay(t.Context(), b, "crm", store.EventFilter{Limit: -1}, byAnn)
	wantError(t, err, "the limit -1 is negative")
	_, err = ops.Prune(t.Context(), b, time.Hour, -1, byAnn)
	wantError(t, err, "the limit -1 is negative")
	_, err = ops.Prune(t.Context(), b, 0, 0, byAnn)
	wantError(t, err, "prune")
	equal(t, "pending deliveries", b.count(store.Filter{Status: waybill.Pending}), 2)
}

// Deliveries that fail again at once must not be sent again and again.
func TestRetryTakesEachDeliveryOnce(t *testing.T) {
	t.Parallel()
	b := setupActions(t)
	b.fire(1500)
	b.end("crm", failed)
	st := &hookedStore{Store: b, committed: func() { b.end("crm", failed) }}
	n, err := ops.Retry(t.Context(), st, store.Filter{Receiver: "crm"}, byAnn)
	equal(t, "retried", []any{n, err}, []any{1500, nil})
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
		n, err := ops.Retry(t.Context(), b, store.Filter{Receiver: "crm"}, action)
		equal(t, "retried", []any{n, err, time.Since(began)}, []any{5, nil, 2 * time.Second})
	})
}

// The row at fault is found by splitting its batch.
func TestOneRowAtFaultStopsNoOthers(t *testing.T) {
	t.Parallel()
	b := setupActions(t)
	b.fire(1200)
	ids := b.end("crm", failed)
	st := &hookedStore{Store: b, beforeRetry: func(filter store.Filter) error {
		if slices.Contains(filter.IDs, ids[700]) {
			return errors.New("the row is locked")
		}
		return nil
	}}
	n, err := ops.Retry(t.Context(), st, store.Filter{Receiver: "crm"}, byAnn)
	equal(t, "retried", n, 1199)
	wantError(t, err, fmt.Sprintf("delivery %d: ", ids[700]), "the row is locked")
	if strings.Contains(err.Error(), "\n") {
		t.Errorf("want one error, got %v", err)
	}
}

// If every row is refused, the change ends soon.
func TestManyRowsAtFault(t *testing.T) {
	t.Parallel()
	b := setupActions(t)
	b.fire(1200)
	b.end("crm", failed)
	calls := 0
	st := &hookedStore{Store: b, beforeRetry: func(store.Filter) error {
		calls++
		return errors.New("refused")
	}}
	_, err := ops.Retry(t.Context(), st, store.Filter{Receiver: "crm"}, byAnn)
	wantError(t, err, "stopped after 10 errors")
	if calls > 20 {
		t.Errorf("%d calls, want 20 at most", calls)
	}
}

// What was done before an outage or a signal is counted.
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
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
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
			n, err := ops.Retry(ctx, st, store.Filter{Receiver: "crm"}, byAnn)
			equal(t, "retried, and due", []int{n, b.count(store.Filter{Receiver: "crm", Status: waybill.Pending})}, []int{2000, 2000})
			if !errors.Is(err, test.want) {
				t.Errorf("error %v, want %v", err, test.want)
			}
		})
	}
}

var errOutage = errors.New("connection refused")

func TestCancel(t *testing.T) {
	t.Parallel()
	b := setupActions(t)
	events := b.fire(4)
	claimed, err := b.Claim(t.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{"crm"}, Limit: 2, Lease: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.Take(t.Context(), "worker", []waybill.Message{claimed[0].Message}); err != nil {
		t.Fatal(err)
	}
	filter := store.Filter{Receiver: "crm"}
	cancelled, busy, err := ops.Cancel(t.Context(), b, filter, ops.Action{DryRun: true})
	equal(t, "dry run", []any{cancelled, busy, err, b.count(store.Filter{Status: waybill.Cancelled})}, []any{2, 2, nil, 0})
	cancelled, busy, err = ops.Cancel(t.Context(), b, filter, byAnn)
	equal(t, "cancelled and busy", []any{cancelled, busy, err}, []any{2, 2, nil})
	cancelled, busy, err = ops.Cancel(t.Context(), b, store.Filter{Events: events, Limit: 3}, byAnn)
	equal(t, "cancelled with a limit", []any{cancelled, busy, err}, []any{3, 2, nil})
	equal(t, "left", b.count(store.Filter{Status: waybill.Pending}), 1)
	equal(t, "recorded actions", len(b.recorded()), 2)
}

func TestReplay(t *testing.T) {
	t.Parallel()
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
}

// An event whose targets cannot be found is reported, and the others are replayed.
func TestReplaySkipsEvents(t *testing.T) {
	t.Parallel()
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
	reg := waybill.NewRegistry()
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
}

func TestReplayNamesTheProgram(t *testing.T) {
	t.Parallel()
	b := setupActions(t)
	if err := b.Heartbeat(t.Context(), store.Process{ID: "shop-1", Kind: "worker", Receivers: []string{"reserve"}}); err != nil {
		t.Fatal(err)
	}
	_, err := ops.Replay(t.Context(), b, "reserve", store.EventFilter{}, byAnn)
	wantError(t, err, "receiver reserve is not declared in this program, but in worker shop-1", "use the replay command of that program")
	_, err = ops.Replay(t.Context(), b, "reserved", store.EventFilter{}, byAnn)
	wantError(t, err, `receiver "reserved" is not declared in this program: correct the name`)
}

func TestPrune(t *testing.T) {
	t.Parallel()
	b := setupReceivers(t, "crm")
	b.SetClockOffset(-48 * time.Hour)
	b.fire(1200)
	b.end("crm", failed)
	b.SetClockOffset(0)
	b.fire(1)
	pruned, err := ops.Prune(t.Context(), b, 24*time.Hour, 0, ops.Action{DryRun: true})
	equal(t, "dry run", []any{pruned, err, b.count(store.Filter{})}, []any{store.Pruned{Events: 1200, Attempts: 1200}, nil, 1201})
	pruned, err = ops.Prune(t.Context(), b, 24*time.Hour, 1100, byAnn)
	equal(t, "with a limit", []any{pruned.Events, err, b.count(store.Filter{})}, []any{int64(1100), nil, 101})
	pruned, err = ops.Prune(t.Context(), b, 24*time.Hour, 0, byAnn)
	equal(t, "the rest", []any{pruned, err, b.count(store.Filter{})}, []any{store.Pruned{Events: 100, Attempts: 100}, nil, 1})
	equal(t, "first record", b.recorded()[0], map[string]any{
		"action": "prune", "by": "ann@host", "reason": "the CRM is back", "events": 100.0, "filter": map[string]any{"older_than": "24h0m0s"},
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
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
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
		{name: "delivery that has succeeded", before: succeeded, err: "has succeeded: to send it again, run `bridge retry 1 --status succeeded --wait`"},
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
	onBothStores(t, func(b *storeBundle) {
		b.declare("parked", 0, &[]waybill.Target{{Name: "a", DueAt: time.Date(6000, 1, 1, 0, 0, 0, 0, time.UTC)}})
		b.fire(1)
		equal(b, "runs before the retry", len(b.end("parked", store.Ack{Status: waybill.Succeeded})), 0)
		b.retries(1, store.Filter{Receiver: "parked", Status: waybill.Pending}, ops.Action{Early: true})
		equal(b, "runs", len(b.end("parked", store.Ack{Status: waybill.Succeeded})), 1)
	})
}
