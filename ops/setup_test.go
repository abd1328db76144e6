package ops_test

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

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
	reg := waybill.NewRegistry("shop")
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
	taken, err := st.Take(ctx, waybill.TakeRequest{Worker: "worker", Messages: messages})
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

// recorded returns the payloads of the events waybill.action, without those of the chunks' ids.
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
	if diff := cmp.Diff(want, got, advice.IgnoreFingerprints); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func wantError(t testing.TB, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(advice.Plain(err.Error()), part) {
			t.Errorf("error %v, want %q in it", err, part)
		}
	}
}

var errOutage = errors.New("connection refused")

// storeBundle is one of the stores. Its receiver crm gets all events.
type storeBundle struct {
	*testing.T
	store.Store
	db  *stores.Database
	reg *waybill.Registry
}

func onEachStore(t *testing.T, test func(b *storeBundle)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(setupStore(t, db)) }, stores.Options{Namespace: "shop"})
}

func setupStore(t *testing.T, db *stores.Database) *storeBundle {
	reg := registry(t, "crm")
	return &storeBundle{T: t, Store: db.Open(reg), db: db, reg: reg}
}

func (b *storeBundle) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// declare adds a receiver. The test can change its targets later.
func (b *storeBundle) declare(key string, delay time.Duration, targets *[]waybill.Target) {
	receiver := *b.reg.Receiver("crm")
	receiver.Key, receiver.Delay = key, delay
	if targets != nil {
		receiver.Targets = func(context.Context, *waybill.Event) ([]waybill.Target, error) { return *targets, nil }
	}
	b.reg.Add(receiver)
}

func (b *storeBundle) fire(n int) []int64 { return fireOrders(b.T, b, n) }

func (b *storeBundle) end(receiver string, ack store.Ack) []int64 {
	defer bubble.Tick()
	return endDue(b.T, b, receiver, ack)
}

// pending returns a receiver's pending deliveries, newest first.
func (b *storeBundle) pending(receiver string) []store.Delivery {
	b.Helper()
	found, err := b.Deliveries(b.Context(), store.Filter{Receiver: receiver, Status: waybill.Pending})
	b.must(err)
	return found
}

func (b *storeBundle) retries(want int, filter store.Filter, action ops.Action) {
	b.Helper()
	bubble.Tick()
	defer bubble.Tick()
	n, _, err := ops.Retry(b.Context(), b, filter, action)
	b.must(err)
	equal(b, "retried", n, want)
}

func (b *storeBundle) cancels(want int, filter store.Filter, action ops.Action) {
	b.Helper()
	bubble.Tick()
	defer bubble.Tick()
	n, _, err := ops.Cancel(b.Context(), b, filter, action)
	b.must(err)
	equal(b, "cancelled", n, want)
}

func (b *storeBundle) replays(added, reopened int, request ops.ReplayRequest, action ops.Action) {
	b.Helper()
	bubble.Tick()
	defer bubble.Tick()
	did, err := ops.ReplayAll(b.Context(), b, request, action)
	b.must(err)
	equal(b, "replayed", did, ops.Replayed{Added: added, Reopened: reopened})
}

// hookedStore adds faults to the calls that a retry makes. All fields but the store are optional.
type hookedStore struct {
	store.Store
	down        error // of an outage
	beforeRetry func(store.Filter) error
	committed   func()
}

func (s *hookedStore) Transaction(ctx context.Context, txType string, f func(context.Context, any, store.Store) error) error {
	if s.down != nil {
		return s.down
	}
	err := s.Store.Transaction(ctx, txType, func(ctx context.Context, tx any, in store.Store) error {
		return f(ctx, tx, &hookedStore{Store: in, beforeRetry: s.beforeRetry})
	})
	if err == nil && s.committed != nil {
		s.committed()
	}
	return err
}

func (s *hookedStore) Retry(ctx context.Context, filter store.Filter) (int, error) {
	if s.beforeRetry != nil {
		if err := s.beforeRetry(filter); err != nil {
			return 0, err
		}
	}
	return s.Store.Retry(ctx, filter)
}

func (s *hookedStore) Now(ctx context.Context) (time.Time, error) {
	if s.down != nil {
		return time.Time{}, s.down
	}
	return s.Store.Now(ctx)
}
