package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/store"
)

// pruningStore records the requests of prunes, and has no old events.
type pruningStore struct {
	store.Store
	keep  time.Duration // for Info
	fails bool

	mu       sync.Mutex
	requests []store.PruneRequest
}

func (s *pruningStore) Info() store.Info {
	info := s.Store.Info()
	info.Keep = s.keep
	return info
}

func (s *pruningStore) Prune(_ context.Context, request store.PruneRequest) (store.Pruned, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests = append(s.requests, request)
	if s.fails {
		return store.Pruned{}, errors.New("a session locks the table")
	}
	return store.Pruned{}, nil
}

// made returns the requests until now.
func (s *pruningStore) made() []store.PruneRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests)
}

func TestRunPrunesAndSamplesWithItsSettings(t *testing.T) {
	for every, want := range map[time.Duration]int{0: 11, 10 * time.Second: 66, 5 * time.Minute: 3} {
		t.Run(every.String(), func(t *testing.T) {
			test(t, func(b *testBundle) {
				old := &pruningStore{Store: b.store}
				b.run(Config{Store: old, PruneEvery: every, PruneBatchSize: 7})
				b.sleep(11*time.Minute + time.Second)
				made, samples := old.made(), b.count("Sample")
				if len(made) != want || made[0].Rows != 7 || samples != 12 {
					b.Errorf("prunes %+v and %d samples, want %d of 7 rows and 12", made, samples, want)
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
	t.Parallel()
	testWith(t, nil, func(b *testBundle) {
		old := &pruningStore{Store: b.store, keep: -1}
		r := b.new(Config{Store: old})
		b.once(r, 0, 0)
		_, stop := b.run(Config{Store: old})
		b.sleep(time.Hour)
		stop()
		if len(old.made()) > 0 {
			b.Errorf("%d prunes, want none", len(old.made()))
		}
		old.keep = time.Hour
		b.once(b.new(Config{Store: old}), 0, 0)
		if made := old.made(); len(made) != 1 || made[0].KeepOf("shop") != stored.Forever {
			b.Errorf("Once has made the requests %+v, want one that follows the recorded time", made)
		}
	})
}

func TestSlowSampleDelaysNoPrune(t *testing.T) {
	test(t, func(b *testBundle) {
		b.before("Sample", func(ctx context.Context, _ any) error {
			<-ctx.Done()
			return ctx.Err()
		})
		b.run(Config{})
		b.sleep(61 * time.Second)
		if n := b.count("Prune"); n != 1 {
			b.Errorf("%d prunes beside a sample that hangs, want 1", n)
		}
	})
}

func TestTheOldestRelayPrunesForAllWhicheverStopsFirst(t *testing.T) {
	for _, order := range [][]int{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			test(t, func(b *testBundle) {
				old := &pruningStore{Store: b.store, fails: true}
				running, stops, logs := []int{1, 2, 3}, map[int]func(){}, map[int]*logtest.Log{}
				for _, n := range running {
					b.log = nil
					_, stops[n] = b.run(Config{Store: old, PruneBatchSize: n})
					logs[n] = b.log
					b.sleep(time.Millisecond)
				}
				for _, n := range order {
					oldest, before := running[0], len(old.made())
					logged := len(logs[oldest].Lines("old events not deleted"))
					b.sleep(61 * time.Second)
					if made := old.made()[before:]; len(made) != 1 || made[0].Rows != oldest {
						b.Errorf("relays %v have made the prunes %+v, want one with the settings of the oldest", running, made)
					}
					logs[oldest].Want(b, logged+1, "old events not deleted")
					stops[n]()
					running = slices.DeleteFunc(running, func(other int) bool { return other == n })
				}
				if calls := b.callsIn(time.Hour); calls > 0 || len(old.made()) != 3 {
					b.Errorf("%d calls after the last stop and %d prunes in all, want none and 3", calls, len(old.made()))
				}
			})
		})
	}
}

// incomparableStore can't be the key of a map.
type incomparableStore struct {
	store.Store
	_ []int
}

func TestEachWrapperHasItsOwnServices(t *testing.T) {
	test(t, func(b *testBundle) {
		wrappers := []*pruningStore{{Store: b.store}, {Store: b.store}, {Store: b.store}}
		for _, st := range []store.Store{wrappers[0], wrappers[0], wrappers[1], incomparableStore{Store: wrappers[2]}} {
			b.run(Config{Store: st})
		}
		b.sleep(61 * time.Second)
		for i, wrapper := range wrappers {
			if n := len(wrapper.made()); n != 1 {
				b.Errorf("wrapper %d has seen %d prunes, want 1", i, n)
			}
		}
	})
}
