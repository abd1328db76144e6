package relay

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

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
	test(t, func(b *testBundle) {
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
		if made := old.made(); len(made) != 1 || made[0].Keep != time.Hour {
			b.Errorf("Once has made the requests %+v, want one with a keep of an hour", made)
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
