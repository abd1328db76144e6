package relay

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/port/hint"
	"github.com/waybill-go/waybill/store"
)

// crowdedStore answers as a store with 200,000 claimed rows. It counts the calls that read them.
type crowdedStore struct {
	batchingStore
	scans atomic.Int64
}

func (s *crowdedStore) Lanes(ctx context.Context, names []string) (map[string]store.Lane, error) {
	if !hint.From(ctx).Brief {
		s.scans.Add(1)
	}
	lanes, err := s.batchingStore.Lanes(ctx, names)
	for name, lane := range lanes {
		if lane.RereadIn = 10 * time.Second; hint.From(ctx).Brief {
			lane = store.Lane{Pauses: lane.Pauses, DueIn: lane.DueIn}
		}
		lanes[name] = lane
	}
	return lanes, err
}

func (s *crowdedStore) Lane(ctx context.Context, name string) (store.Lane, error) {
	lanes, err := s.Lanes(ctx, []string{name})
	return lanes[name], err
}

func (s *crowdedStore) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	if request.Expired {
		s.scans.Add(1)
	}
	return s.Store.Claim(ctx, request)
}

func TestBesideManyClaimedRows(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]func(*testBundle, *crowdedStore){
		"they are read seldom": func(b *testBundle, s *crowdedStore) {
			b.work(1, 100*time.Millisecond)
			b.fire("a", 700)
			before := s.scans.Load()
			b.sleep(time.Minute)
			if n := s.scans.Load() - before; n < 5 || n > 7 {
				b.Errorf("they were read %d times in a minute, want about 6", n)
			}
		},
		"a pause begins within a second": func(b *testBundle, _ *crowdedStore) {
			b.pause("default", "", 0)
			b.sleep(time.Second)
			b.fire("a", 1)
			b.sleep(time.Second)
			b.wantIDs("messages", b.queue.ids(), nil)
		},
		"a lost queue is sent again": func(b *testBundle, _ *crowdedStore) {
			b.fire("a", 150)
			b.sleep(time.Second)
			b.queue.flush()
			b.work(10, time.Millisecond)
			b.settles(15 * time.Second)
		},
		"an expired run is claimed again": func(b *testBundle, _ *crowdedStore) {
			b.fire("a", 1)
			message, _ := b.queue.next(b.Context())
			taken, err := b.store.Take(b.Context(), "dead", []waybill.Message{message})
			if err != nil {
				b.Fatal(err)
			}
			b.work(1, time.Millisecond)
			b.sleep(taken[0].Lease)
			b.settles(11 * time.Second)
		},
	} {
		for _, lanes := range [][]string{{"default"}, {"mail", "default"}} {
			t.Run(fmt.Sprint(name, lanes), func(t *testing.T) {
				test(t, func(b *testBundle) {
					s := &crowdedStore{batchingStore: batchingStore{b.store}}
					for _, lane := range lanes {
						b.run(Config{Store: s, Lane: lane})
						b.sleep(time.Second)
					}
					f(b, s)
				})
			})
		}
	}
}
