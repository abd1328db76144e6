package relay

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/store"
)

// silent sets a store whose Listen works and which never notifies by itself. notify does.
func (b *testBundle) silent() (st store.Store, notify func()) {
	listening := &silentStore{Store: b.store, notify: make(chan func(), 1)}
	return listening, func() {
		notify := <-listening.notify
		notify()
		listening.notify <- notify
	}
}

type silentStore struct {
	*memstore.Store
	notify chan func()
}

func (s *silentStore) Listen(ctx context.Context, request store.ListenRequest) error {
	request.Notify()
	s.notify <- request.Notify
	<-ctx.Done()
	return nil
}

func TestFireNotifiesTheRelay(t *testing.T) {
	test(t, func(b *testBundle) {
		b.run(Config{Poll: time.Hour})
		b.sleep(time.Minute)
		ids := b.fire("a", 1)
		synctest.Wait() // no time passes
		b.wantIDs("enqueued", b.queue.ids(), ids)
	})
}

// Stores leave out notifications that soon follow another one.
func TestNotifiedRelayKeepsLooking(t *testing.T) {
	for _, after := range []time.Duration{0, 5 * time.Millisecond, 255 * time.Millisecond, store.NotifiedFor - 1} {
		t.Run(after.String(), func(t *testing.T) {
			test(t, func(b *testBundle) {
				st, notify := b.silent()
				b.run(Config{Store: st, Poll: time.Hour})
				synctest.Wait()
				notify()
				b.sleep(after)
				ids := b.fire("a", 1)
				b.sleep(max(lookGap, after))
				b.wantIDs("enqueued within the time since the notification", b.queue.ids(), ids)
			})
		})
	}
}

func TestNotifiedRelayStopsLooking(t *testing.T) {
	test(t, func(b *testBundle) {
		st, notify := b.silent()
		b.run(Config{Store: st, Poll: time.Hour})
		synctest.Wait()
		notify()
		b.sleep(600 * time.Millisecond)
		claims := b.count("Claim")
		if claims != 8 {
			b.Errorf("%d claims in the 500ms after a notification, want 8", claims)
		}
		b.sleep(50 * time.Minute)
		if later := b.count("Claim"); later != claims {
			b.Errorf("%d claims after these 500ms, want none", later-claims)
		}
		goOn := make(chan struct{})
		b.before("Claim", func(context.Context, any) error { <-goOn; return nil })
		notify()
		synctest.Wait()
		for range 1000 {
			notify()
		}
		close(goOn)
		synctest.Wait()
		if later := b.count("Claim"); later != claims+2 {
			b.Errorf("%d claims for 1000 notifications during a claim, want that claim and another one", later-claims)
		}
	})
}

type gatheringQueue struct {
	*testQueue
	length time.Duration
}

func (q gatheringQueue) GatherFor(int) time.Duration { return q.length }

func TestRowsGatherIfTheQueueAsks(t *testing.T) {
	for length, want := range map[time.Duration]int{100 * time.Millisecond: 11, 30 * time.Millisecond: 35, 100 * time.Microsecond: 100} {
		t.Run(length.String(), func(t *testing.T) {
			test(t, func(b *testBundle) {
				b.run(Config{Poll: time.Hour, Backend: gatheringQueue{b.queue, length}, NoWindow: true})
				b.sleep(time.Minute)
				before := b.count("Claim")
				for i := range 100 {
					b.fire("a", 1)
					b.sleep(lookGap - time.Microsecond) // so that a row and a poll never come at the same instant
					if waiting := i + 1 - len(b.queue.ids()); waiting > 10 || (i == 0 && waiting > 0) {
						b.Fatalf("%d of %d rows wait for the relay", waiting, i+1)
					}
				}
				if claims := b.count("Claim") - before; claims < want-2 || claims > want {
					b.Errorf("%d claims in a second, want about %d", claims, want)
				}
				b.fire("a", 1000)
				b.sleep(100 * time.Millisecond)
				if n := len(b.queue.ids()); n != 1100 {
					b.Errorf("%d of 1100 rows are enqueued: a backlog must not wait", n)
				}
			})
		})
	}
}

func TestAGatheringEndsWithAClaimEvenWithoutANotification(t *testing.T) {
	test(t, func(b *testBundle) {
		const length = 60 * time.Millisecond
		st, notify := b.silent()
		b.run(Config{Store: st, Poll: time.Hour, Backend: gatheringQueue{b.queue, length}, NoWindow: true})
		b.sleep(time.Minute + 500*time.Millisecond)
		b.fire("a", 1)
		notify()
		b.sleep(time.Millisecond)
		b.fire("a", 1)
		b.sleep(length)
		if n := len(b.queue.ids()); n != 2 {
			b.Errorf("%d of 2 rows are enqueued after the gathering", n)
		}
	})
}

// The poll finds rows while no notifications arrive.
func TestListenFails(t *testing.T) {
	for _, c := range []struct {
		err                error
		minTries, maxTries int // in nine minutes
		level              string
	}{{errDown, 68, 94, "WARN"}, {store.ErrNoNotifications, 1, 1, "INFO"}} {
		t.Run(c.err.Error(), func(t *testing.T) {
			test(t, func(b *testBundle) {
				var heard []error
				b.before("Listen", func(context.Context, any) error { return c.err })
				b.run(Config{Hooks: Hooks{Listening: func(_ string, err error) { heard = append(heard, err) }}})
				b.sleep(9 * time.Minute)
				if n := b.count("Listen"); n < c.minTries || n > c.maxTries || len(heard) != n || !errors.Is(heard[0], c.err) {
					b.Errorf("the relay listened %d times and reported %v", n, heard)
				}
				b.log.Want(b.T, len(heard), "level="+c.level, "no notifications, so rows are found by polling")
				b.fire("a", 1)
				b.sleep(time.Second + time.Millisecond)
				if len(b.queue.ids()) != 1 {
					b.Error("the poll did not find the row")
				}
				b.before("Listen", nil)
				b.sleep(2 * time.Minute)
				if last := heard[len(heard)-1]; last != nil {
					b.Errorf("the relay last reported %v, want that it listens", last)
				}
			})
		})
	}
}

func TestBrokenListenerIsReplacedSoon(t *testing.T) {
	test(t, func(b *testBundle) {
		b.run(Config{})
		b.sleep(time.Hour)
		b.store.StopListening(errDown)
		b.sleep(time.Second)
		if n := b.count("Listen"); n != 2 {
			b.Errorf("the relay listened %d times, want again within a second", n)
		}
	})
}
