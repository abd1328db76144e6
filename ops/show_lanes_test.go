package ops_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var now = time.Date(2026, 12, 1, 9, 0, 0, 0, time.UTC)

// testStore has fixed counts and processes. It records pauses.
type testStore struct {
	store.Store // an empty one
	registry    *waybill.Registry
	counts      []store.Count
	processes   []store.Process
	pauses      []store.Pause
}

func (s *testStore) Info() store.Info                              { return store.Info{Registry: s.registry, Namespace: "shop"} }
func (s *testStore) Now(context.Context) (time.Time, error)        { return now, nil }
func (s *testStore) Counts(context.Context) ([]store.Count, error) { return s.counts, nil }
func (s *testStore) Pauses(context.Context) ([]store.Pause, error) { return s.pauses, nil }
func (s *testStore) Tallies(context.Context, time.Time) ([]store.Tally, error) {
	return nil, nil
}
func (s *testStore) Processes(context.Context) ([]store.Process, error) {
	return slices.Clone(s.processes), nil
}
func (s *testStore) Resume(_ context.Context, _, _ string) (bool, error) {
	return len(s.pauses) > 0, nil
}
func (s *testStore) Pause(_ context.Context, request store.PauseRequest) (store.Pause, error) {
	if !request.Replace {
		return store.Pause{}, errors.New("an operator's pause must replace an earlier one")
	}
	pause := store.Pause{Lane: request.Lane, Receiver: request.Receiver, By: request.By, Reason: request.Reason, Since: now}
	s.pauses = append(s.pauses, pause)
	return pause, nil
}

func setup(t *testing.T) *testStore {
	t.Helper()
	reg := waybill.NewRegistry("shop")
	run := func(context.Context, *waybill.Delivery) error { return nil }
	reg.Add(waybill.Receiver{Key: "mail.receipt", Event: "order.placed", Run: run, Options: waybill.Options{Lane: "mail"}})
	reg.Add(waybill.Receiver{Key: "audit", Event: "*", Run: run})
	if err := reg.Err(); err != nil {
		t.Fatal(err)
	}
	return &testStore{Store: memstore.New(t, reg), registry: reg, processes: []store.Process{
		{ID: "relay-1", Kind: "relay", SeenAt: now.Add(-5 * time.Second), Lanes: []string{"mail", "crm"}},
		{ID: "worker-1", Kind: "worker", SeenAt: now.Add(-5 * time.Second), Lanes: []string{"mail"}, Slots: 4, Receivers: []string{"crm.sync"}},
		{ID: "worker-2", Kind: "worker", SeenAt: now.Add(-time.Hour), Lanes: []string{"old"}, Receivers: []string{"removed"}},
	}}
}

type testQueue struct{ backend.TaskBackend }

func (testQueue) Depth(_ context.Context, queue string) (backend.Depth, error) {
	ready := 6
	if queue == "shop-mail" {
		return backend.Depth{Ready: &ready}, nil
	}
	return backend.Depth{}, errors.New("no answer")
}

func (s *testStore) History(_ context.Context, filter store.HistoryFilter) ([]store.Attempt, error) {
	if len(filter.Receivers) != 1 || filter.Receivers[0] != "mail.receipt" {
		return nil, errors.New("History was called for another lane")
	}
	return []store.Attempt{{Receiver: "mail.receipt"}}, nil
}

func (s *testStore) Deliveries(_ context.Context, filter store.Filter) ([]store.Delivery, error) {
	return []store.Delivery{{Receiver: filter.Receiver, DueAt: now}, {DueAt: now.Add(-time.Minute)}, {DueAt: now.Add(-time.Hour)}}, nil
}

func TestMeasure(t *testing.T) {
	t.Parallel()
	st := setup(t)
	st.counts = []store.Count{{Receiver: "mail.receipt", Status: waybill.Queued, Rows: 5}, {Receiver: "audit", Status: waybill.Queued, Rows: 9}}
	got, err := ops.Measure(t.Context(), st, testQueue{}, "mail")
	if err != nil {
		t.Fatal(err)
	}
	if got.Slots != 4 || len(got.Attempts) != 1 || len(got.Counts) != 1 || got.Counts[0].Rows != 5 || *got.Depth.Ready != 6 || !got.Now.Equal(now) {
		t.Errorf("Measure = %+v", got)
	}
}

func TestDueTimes(t *testing.T) {
	t.Parallel()
	got, err := ops.DueTimes(t.Context(), setup(t), "mail", 2)
	if diff := cmp.Diff([]time.Time{now.Add(-time.Minute), now}, got); err != nil || diff != "" {
		t.Errorf("DueTimes: %v (-want +got):\n%s", err, diff)
	}
}
