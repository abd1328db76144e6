package storetest

import (
	"context"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// sessions is how many of them race.
const sessions = 16

// What operators do races with relays, workers and applications. A deadlock or a timeout is
// an error.
var raceCases = []testCase{
	{"of retries against prunes delete nothing that is owed", func(b *testBundle) {
		b.setup("a")
		b.SetClock(-2 * hour)
		const events = 120
		b.ack(acksOf(b.take(b.claimed(events)...), store.Ack{Status: waybill.Failed})...)
		b.SetClock(0)
		var mu sync.Mutex
		retried, pruned := 0, 0
		b.race(
			func(other *testBundle) (more bool, err error) {
				n := 0
				err = other.act(func(ctx context.Context, in store.Store) (err error) {
					n, err = in.Retry(ctx, store.Filter{Limit: 7})
					return err
				})
				mu.Lock()
				defer mu.Unlock()
				retried += n
				return n > 0, err
			},
			func(other *testBundle) (more bool, err error) {
				n := 0
				for request := (store.PruneRequest{Keep: hour, Limit: 7}); err == nil; {
					var did store.Pruned
					did, err = other.Store.Prune(b.ctx, request)
					n += int(did.Events)
					request.After = did.Next
					if did.Next == 0 {
						break
					}
				}
				mu.Lock()
				defer mu.Unlock()
				pruned += n
				return n > 0, err
			},
		)
		equal(b, "retried and pruned", retried+pruned, events)
		equal(b, "owed deliveries", len(b.rows()), retried)
		equal(b, "deliveries that a relay claims", len(b.claim(events, "a")), retried)
	}},
	{"of cancels against claims end each delivery once", func(b *testBundle) {
		b.setup("a")
		const events = 120
		b.parcels(events)
		owed := func(other *testBundle) (bool, error) {
			rows, err := other.Rows(b.ctx)
			return len(rows) > 0, err
		}
		b.race(
			func(other *testBundle) (more bool, err error) {
				err = other.act(func(ctx context.Context, in store.Store) error {
					_, _, err := in.Cancel(ctx, store.Filter{Limit: 3})
					return err
				})
				if err != nil {
					return false, err
				}
				return owed(other)
			},
			func(other *testBundle) (more bool, err error) {
				if err := work(other, workerID); err != nil {
					return false, err
				}
				return owed(other)
			},
		)
		ended := b.history(store.HistoryFilter{Limit: -1})
		equal(b, "ended attempts", len(ended), events)
		equal(b, "deliveries", len(b.find(store.Filter{Limit: -1})), events)
	}},
	{"of replays against fires create each delivery once", func(b *testBundle) {
		b.setup("a")
		b.parcels(100)
		reg := waybill.NewRegistry("shop")
		b.declare(reg, "a", "new")
		const fires = 20 // of each session
		b.raceWith(reg,
			func(other *testBundle) (more bool, err error) {
				created := 0
				err = other.act(func(ctx context.Context, in store.Store) (err error) {
					created, err = in.Replay(ctx, "new", store.EventFilter{Limit: 7})
					return err
				})
				return created > 0, err
			},
			func(other *testBundle) (more bool, err error) {
				for range fires {
					if _, err = other.Store.FireAll(b.ctx, parcel{}); err != nil {
						return false, err
					}
				}
				return false, nil
			},
		)
		all := b.find(store.Filter{Receiver: "new", Limit: -1})
		equal(b, "deliveries of the new receiver", len(all), 100+sessions/2*fires)
	}},
}

// race repeats each step in half of the sessions until it returns false.
func (b *testBundle) race(first, second func(*testBundle) (more bool, err error)) {
	b.Helper()
	b.raceWith(b.reg, first, second)
}

func (b *testBundle) raceWith(reg *waybill.Registry, first, second func(*testBundle) (more bool, err error)) {
	b.Helper()
	var wg sync.WaitGroup
	begin := make(chan struct{})
	for i := range sessions {
		other, step := *b, first
		other.Harness = b.Second(b.T, reg, "")
		if i%2 == 1 {
			step = second
		}
		wg.Go(func() {
			<-begin
			for more := true; more && !b.Failed(); {
				yield()
				var err error
				if more, err = step(&other); err != nil {
					b.Error(err)
				}
			}
		})
	}
	close(begin)
	wg.Wait()
}

// yield belongs in each loop that waits for other sessions. A loop that never sleeps would stop simulated time, and a
// session that sleeps between two tries for a lock would never wake.
func yield() { time.Sleep(time.Millisecond) }

// act changes rows as package ops does: in a transaction that also fires an event.
func (b *testBundle) act(change func(ctx context.Context, in store.Store) error) error {
	return b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
		if err := change(ctx, in); err != nil {
			return err
		}
		_, err := in.FireAll(ctx, waybill.Event{Name: "waybill.action", Payload: []byte(`{}`)})
		return err
	})
}
