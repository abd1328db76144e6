package ops_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// workedStore lets a relay and a worker make random steps before each call of an action.
type workedStore struct {
	store.Store
	b        *storeBundle
	random   *rand.Rand
	receiver string
	queued   []waybill.Message
	running  []waybill.Message
	selected bool // the action has made its first read
}

func (s *workedStore) work() {
	ctx := s.b.Context()
	for range s.random.IntN(6) {
		bubble.Tick()
		switch step := s.random.IntN(3); {
		case step == 0:
			claimed, err := s.Store.Claim(ctx, store.ClaimRequest{Relay: "relay", Receivers: []string{s.receiver}, Limit: 2, Lease: time.Hour})
			s.b.must(err)
			for _, row := range claimed {
				s.queued = append(s.queued, row.Message)
			}
		case step == 1 && len(s.queued) > 0:
			taken, err := s.Store.Take(ctx, waybill.TakeRequest{Worker: "worker", Messages: s.queued})
			s.b.must(err)
			s.queued = nil
			for _, d := range taken {
				s.running = append(s.running, d.Claim())
			}
		case step == 2 && len(s.running) > 0:
			ends := []waybill.Status{waybill.Pending, waybill.Pending, waybill.Failed, waybill.Succeeded}
			ack := store.Ack{Message: s.running[0], Status: ends[s.random.IntN(len(ends))], Error: "busy"}
			s.running = s.running[1:]
			_, err := s.Store.Ack(ctx, []store.Ack{ack})
			s.b.must(err)
		}
	}
	bubble.Tick()
}

func (s *workedStore) beforeCall() {
	if s.selected {
		s.work()
	}
}

func (s *workedStore) Deliveries(ctx context.Context, filter store.Filter) ([]store.Delivery, error) {
	s.beforeCall()
	s.selected = true
	return s.Store.Deliveries(ctx, filter)
}

func (s *workedStore) Matching(ctx context.Context, request store.CountRequest) (int, error) {
	s.beforeCall()
	return s.Store.Matching(ctx, request)
}

func (s *workedStore) Transaction(ctx context.Context, txType string, f func(context.Context, any, store.Store) error) error {
	s.beforeCall()
	s.selected = true
	return s.Store.Transaction(ctx, txType, f)
}

// all returns the deliveries of the receiver by id, without a step of the worker.
func (s *workedStore) all() map[int64]store.Delivery {
	rows, err := s.Store.Deliveries(s.b.Context(), store.Filter{Receiver: s.receiver, Limit: -1})
	s.b.must(err)
	byID := map[int64]store.Delivery{}
	for _, d := range rows {
		byID[d.ID] = d
	}
	return byID
}

// whileWorkersRun calls test for each seed, with a new receiver that has deliveries in all states.
func whileWorkersRun(t *testing.T, test func(s *workedStore, seed uint64, events []int64)) {
	onEachStore(t, func(b *storeBundle) {
		for seed := range soak.Size[uint64](40, 300) {
			s := &workedStore{Store: b.Store, b: b, random: rand.New(rand.NewPCG(seed, 0)), receiver: "crm"}
			events := b.fire(8)
			for range 6 {
				s.work()
			}
			test(s, seed, events)
			for _, claim := range s.running {
				_, err := b.Ack(b.Context(), []store.Ack{{Message: claim, Status: waybill.Succeeded}})
				b.must(err)
			}
			_, _, err := ops.Cancel(b.Context(), b, store.Filter{Receiver: "crm"}, ops.Action{Failed: true})
			b.must(err)
		}
	})
}

func TestCancelAccountsForEverySelectedDelivery(t *testing.T) {
	whileWorkersRun(t, func(s *workedStore, seed uint64, _ []int64) {
		ctx, filter, action := s.b.Context(), store.Filter{Receiver: "crm"}, byAnn
		isSelected := func(d store.Delivery) bool { return !d.Status.Settled() }
		if seed%4 == 3 {
			filter.Status = waybill.Queued
			isSelected = func(d store.Delivery) bool { return d.Status == waybill.Queued }
		}
		before := s.all()
		if seed%2 == 1 { // as after the question of a command or a button
			action.Set, action.DryRun = new(ops.Set), true
			_, _, err := ops.Cancel(ctx, s, filter, action)
			s.b.must(err)
			action.DryRun = false
		}
		cancelled, goingOn, err := ops.Cancel(ctx, s, filter, action)
		s.b.must(err)

		var wantCancelled, selectedOwed, owed int
		for id, d := range s.all() {
			switch {
			case d.Status == waybill.Cancelled && before[id].Status != waybill.Cancelled:
				wantCancelled++
			case !d.Status.Settled() && isSelected(before[id]):
				selectedOwed++
			}
			if !before[id].Status.Settled() {
				owed++
			}
		}
		if cancelled != wantCancelled || goingOn < selectedOwed || goingOn > owed-cancelled {
			s.b.Errorf("seed %d: of %d, it reports %d cancelled and %d going on, but they are %d and %d",
				seed, owed, cancelled, goingOn, wantCancelled, selectedOwed)
		}
	})
}

func TestRetryAndReplayAccountForEverySelectedDelivery(t *testing.T) {
	whileWorkersRun(t, func(s *workedStore, seed uint64, events []int64) {
		ctx, before := s.b.Context(), s.all()
		var changed int
		var err error
		isSelected := func(d store.Delivery) bool { return d.Status == waybill.Failed }
		if seed%2 == 0 {
			changed, _, err = ops.Retry(ctx, s, store.Filter{Receiver: "crm"}, byAnn)
		} else {
			isSelected = func(d store.Delivery) bool { return d.Status.Settled() && slices.Contains(events, d.EventID) }
			var did ops.Replayed
			did, err = ops.ReplayAll(ctx, s, ops.ReplayRequest{Receivers: []string{"crm"}, Events: store.EventFilter{IDs: events}, Reopen: true}, byAnn)
			changed = did.Added + did.Reopened
		}
		s.b.must(err)

		want := 0
		for id, d := range s.all() {
			isOwedAgain := before[id].Status.Settled() && !d.SettledAt.Equal(before[id].SettledAt)
			if isOwedAgain != isSelected(before[id]) {
				s.b.Errorf("seed %d: delivery %d was %s, and is %s", seed, id, before[id].Status, d.Status)
			}
			if isOwedAgain {
				want++
			}
		}
		if changed != want {
			s.b.Errorf("seed %d: it reports %d deliveries, but has changed %d", seed, changed, want)
		}
	})
}
