package heartbeat

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill/store"
)

// AddTally adds up what the store was given.
func (s *testStore) AddTally(_ context.Context, did []store.Tally) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.noTally {
		return errors.New("a session locks the row")
	}
	for _, tally := range did {
		s.sum.Add(tally)
	}
	return nil
}

func TestCountsGoToTheStoreOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bundle := setup(t)
		stop := bundle.start("me")
		add := func() {
			bundle.tally.Add(store.Tally{Receiver: "a", Succeeded: 2, Retried: 1})
			bundle.tally.Add(store.Tally{Receiver: "a", Succeeded: 1, Expired: 1})
			bundle.tally.Add(store.Tally{Receiver: "b", Failed: 1})
		}
		want := func(times int64) {
			t.Helper()
			synctest.Wait()
			a, b := bundle.store.sum.did["a"], bundle.store.sum.did["b"]
			if a.Succeeded != 3*times || a.Retried != times || a.Expired != times || b.Failed != times {
				t.Errorf("the store has %+v and %+v, want everything %d times", a, b, times)
			}
		}
		add()
		time.Sleep(time.Minute)
		want(1)
		bundle.store.noTally = true
		add()
		time.Sleep(time.Minute)
		want(1)
		if _, writes := bundle.store.read("me"); writes != 13 {
			t.Errorf("%d heartbeats in two minutes, want 13, even if counts cannot be written", writes)
		}
		bundle.store.noTally = false
		add()
		stop()
		want(3)
	})
}
