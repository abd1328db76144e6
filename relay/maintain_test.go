package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// pruningStore has old events with the ids 1 to old.
type pruningStore struct {
	store.Store
	mu       sync.Mutex
	old      int64
	own      time.Duration // Info.Keep
	keep     time.Duration
	rows     int
	requests []int64 // PruneRequest.After of each call
	fails    bool
	owed     bool // all events stay
}

func (s *pruningStore) Info() store.Info {
	info := s.Store.Info()
	info.Keep = s.own
	return info
}

func (s *pruningStore) Prune(_ context.Context, request store.PruneRequest) (store.Pruned, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keep, s.rows = request.Keep, request.Rows
	s.requests = append(s.requests, request.After)
	if s.fails {
		return store.Pruned{}, errors.New("a session locks the table")
	}
	next := min(request.After+1000, s.old)
	if next == request.After {
		return store.Pruned{}, nil
	}
	if s.owed {
		return store.Pruned{Next: next}, nil
	}
	return store.Pruned{Events: next - request.After, Next: next}, nil
}

// made returns the requests until now.
func (s *pruningStore) made() []int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests)
}

func (s *pruningStore) setOld(old int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.old = old
}

func TestOldEventsAreDeletedEachMinute(t *testing.T) {
	test(t, func(b *testBundle) {
		old := &pruningStore{Store: b.store, old: 2500}
		b.run(Config{Store: old})
		b.sleep(59 * time.Second)
		b.wantIDs("before the first minute is over", old.made(), nil)
		b.sleep(2 * time.Second)
		b.wantIDs("first prune", old.made(), []int64{0, 1000, 2000, 2500})
		old.setOld(600)
		b.sleep(time.Minute)
		b.wantIDs("second prune, because older events may have settled", old.made()[4:], []int64{0, 600})
		if old.keep != 30*24*time.Hour {
			b.Errorf("events are kept for %s, want 30 days", old.keep)
		}
		if b.count("Sample") != 3 {
			b.Errorf("%d samples in 3 minutes", b.count("Sample"))
		}
	})
}

func TestEventsThatStayAreReadSeldom(t *testing.T) {
	for events, want := range map[int64]int{5000: 61, 100_000: 7, 10_000_000: 2} {
		t.Run(fmt.Sprint(events), func(t *testing.T) {
			test(t, func(b *testBundle) {
				old := &pruningStore{Store: b.store, old: events, owed: true}
				b.run(Config{Store: old})
				b.sleep(61*time.Minute + time.Second)
				if got := len(slices.DeleteFunc(old.made(), func(after int64) bool { return after != 0 })); got != want {
					b.Errorf("%d owed events were read %d times in 61 minutes, want %d", events, got, want)
				}
			})
		})
	}
}

func TestPruneWithItsOwnSettings(t *testing.T) {
	for every, want := range map[time.Duration]int{10 * time.Second: 66, 5 * time.Minute: 3} {
		t.Run(every.String(), func(t *testing.T) {
			test(t, func(b *testBundle) {
				old := &pruningStore{Store: b.store}
				b.run(Config{Store: old, PruneEvery: every, PruneBatchSize: 7})
				b.sleep(11*time.Minute + time.Second)
				if got := len(old.made()); got != want || old.rows != 7 || b.count("Sample") != 12 {
					b.Errorf("%d prunes of %d rows and %d samples, want %d of 7 and 12", got, old.rows, b.count("Sample"), want)
				}
			})
		})
	}
}

func TestPruneFailsAlone(t *testing.T) {
	test(t, func(b *testBundle) {
		old := &pruningStore{Store: b.store, fails: true}
		b.work(1, 0)
		b.run(Config{Store: old})
		b.fire("a", 10)
		b.settles(time.Minute)
		b.sleep(3 * time.Minute)
		if len(old.made()) != 4 && len(old.made()) != 3 {
			b.Errorf("%d prunes in three minutes, want one each", len(old.made()))
		}
	})
}

func TestNegativeKeepDeletesNothing(t *testing.T) {
	test(t, func(b *testBundle) {
		old := &pruningStore{Store: b.store, old: 10, own: -1}
		r := b.new(Config{Store: old})
		b.once(r, 0, 0)
		_, stop := b.run(Config{Store: old})
		b.sleep(time.Hour)
		stop()
		if len(old.made()) > 0 {
			b.Errorf("%d prunes, want none", len(old.made()))
		}
		old.own = time.Hour
		b.once(b.new(Config{Store: old}), 0, 0)
		if len(old.made()) != 2 || old.keep != time.Hour {
			b.Errorf("Once has pruned %d times with a keep of %s, want twice with an hour", len(old.made()), old.keep)
		}
	})
}

func TestStateOfTheQueueIsInTheProcessTable(t *testing.T) {
	test(t, func(b *testBundle) {
		b.queue.answers(func(context.Context, []waybill.Message) error { return errDown })
		b.before("Listen", func(context.Context, any) error { return store.ErrNoNotifications })
		b.run(Config{})
		b.fire("a", 1)
		b.sleep(11 * time.Second)
		state := func() store.QueueState {
			processes, err := b.store.Processes(b.Context())
			if err != nil || len(processes) != 1 {
				b.Fatalf("%d processes (%v), want one", len(processes), err)
			}
			return *processes[0].Queue
		}
		if s := state(); s.Down != errDown.Error() || s.Polling == "" {
			b.Errorf("the state of the queue is %+v, want it down and without notifications", s)
		}
		b.queue.answers(nil)
		b.sleep(time.Minute)
		if s := state(); s.Down != "" {
			b.Errorf("the queue works again, and its state is %+v", s)
		}
	})
}
