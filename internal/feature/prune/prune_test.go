package prune_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/store"
)

// testBundle is a store with old events, with the ids 1 to old. A batch has 1,000.
type testBundle struct {
	store.Store
	keep  time.Duration
	takes time.Duration // of a batch
	owed  bool          // all events stay
	fails bool

	mu       sync.Mutex
	old      int64
	requests []store.PruneRequest
}

func (b *testBundle) Info() store.Info {
	return store.Info{Registry: b.Store.Info().Registry, Keep: b.keep}
}

func (b *testBundle) Prune(_ context.Context, request store.PruneRequest) (store.Pruned, error) {
	time.Sleep(b.takes)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests = append(b.requests, request)
	next := min(request.After+1000, b.old)
	switch {
	case b.fails:
		return store.Pruned{}, errors.New("a session locks the table")
	case next == request.After:
		return store.Pruned{}, nil
	case b.owed:
		return store.Pruned{Next: next}, nil
	}
	return store.Pruned{Events: next - request.After, Next: next}, nil
}

// run starts a Pruner, which ends with the test.
func (b *testBundle) run(t *testing.T, settings prune.Settings) *logtest.Log {
	b.Store = memstore.New(t, waybill.NewRegistry("shop"))
	logger, log := logtest.New()
	var running sync.WaitGroup
	running.Go(func() { prune.New(b, logger, settings).Run(t.Context(), func(error) {}) })
	t.Cleanup(running.Wait)
	synctest.Wait()
	return log
}

// during returns the requests that are made in a time.
func (b *testBundle) during(d time.Duration) []store.PruneRequest {
	time.Sleep(d)
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	made := b.requests
	b.requests = nil
	return made
}

func wantBatchesAfter(t *testing.T, what string, requests []store.PruneRequest, want ...int64) {
	t.Helper()
	var got []int64
	for _, request := range requests {
		got = append(got, request.After)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s: batches after the events %v, want %v", what, got, want)
	}
}

func inBubble(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	synctest.Test(t, test)
}

func TestOldEventsAreDeletedEachMinute(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := &testBundle{old: 2500}
		log := b.run(t, prune.Settings{})
		wantBatchesAfter(t, "before the first minute is over", b.during(59*time.Second))
		first := b.during(2 * time.Second)
		wantBatchesAfter(t, "first prune", first, 0, 1000, 2000, 2500)
		log.Want(t, 1, "old events deleted", "events=2500")
		if first[0].Keep != 30*24*time.Hour {
			t.Errorf("events are kept for %s, want 30 days", first[0].Keep)
		}
		b.mu.Lock()
		b.old = 600
		b.mu.Unlock()
		wantBatchesAfter(t, "second prune, because older events may have settled", b.during(time.Minute), 0, 600)
	})
}

func TestEventsThatStayAreReadSeldom(t *testing.T) {
	bubble.Slow(t)
	for events, want := range map[int64]int{5000: 61, 100_000: 7, 10_000_000: 2} {
		t.Run(fmt.Sprint(events), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b := &testBundle{old: events, owed: true}
				b.run(t, prune.Settings{})
				passes := slices.DeleteFunc(b.during(61*time.Minute+time.Second), func(r store.PruneRequest) bool {
					return r.After != 0
				})
				if len(passes) != want {
					t.Errorf("%d owed events were read %d times in 61 minutes, want %d", events, len(passes), want)
				}
			})
		})
	}
}

func TestLongPruneWorksTwoFifthsOfTheTimeAndReportsEachMinute(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := &testBundle{old: 10_000_000, takes: time.Second}
		log := b.run(t, prune.Settings{})
		if n := len(b.during(time.Minute + 200*time.Second)); n != 80 {
			t.Errorf("%d batches of a second in 200 s, want 80", n)
		}
		log.Want(t, 3, "old events deleted", "events=24000")
	})
}

func TestPruneThatDeletesNothingWorksAFifthOfTheTime(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := &testBundle{old: 10_000_000, takes: time.Second, owed: true}
		b.run(t, prune.Settings{})
		if n := len(b.during(time.Minute + 200*time.Second)); n != 40 {
			t.Errorf("%d batches of a second in 200 s, want 40", n)
		}
	})
}

func TestFailedPruneIsRepeatedAMinuteLater(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := &testBundle{fails: true}
		log := b.run(t, prune.Settings{})
		wantBatchesAfter(t, "three minutes", b.during(3*time.Minute+time.Second), 0, 0, 0)
		log.Want(t, 3, "old events not deleted", "a session locks the table")
	})
}

func TestOnceBeginsWithTheOldestEvent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := &testBundle{Store: memstore.New(t, waybill.NewRegistry("shop")), old: 1500}
		logger, _ := logtest.New()
		prune.New(b, logger, prune.Settings{}).Once(t.Context())
		wantBatchesAfter(t, "Once", b.during(0), 0, 1000, 1500)
	})
}
