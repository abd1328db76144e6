package relay

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/store"
)

// measuredQueue reports its depth.
type measuredQueue struct{ *testQueue }

func (q measuredQueue) Depth(context.Context, string) (backend.Depth, error) {
	ready := q.depth()
	return backend.Depth{Ready: &ready}, nil
}

// Package window has the same test for 40,000 rows and for faster workers.
func TestWorkersFindNoEmptyQueueWhileRowsAreDue(t *testing.T) {
	test(t, func(b *testBundle) {
		const rows, slots = 4000, 10
		b.fire("a", rows)
		for method, takes := range map[string]time.Duration{"Claim": 5 * time.Millisecond, "Lookup": time.Millisecond, "Lane": time.Millisecond} {
			b.before(method, func(context.Context, any) error { time.Sleep(takes); return nil })
		}
		b.work(slots, 2*time.Millisecond) // 5,000 a second
		b.run(Config{})
		b.settles(10 * time.Second)
		b.wantRuns(rows)
		b.queue.mu.Lock()
		defer b.queue.mu.Unlock()
		if empty := b.queue.empty - 2*slots; empty > rows/100 { // each slot waits before the burst and after it
			b.Errorf("workers found an empty queue %d times, want at most %d", empty, rows/100)
		}
	})
}

// The burst takes ten queue leases. Whatever happens, a row is enqueued again only when
// its message is gone, so no worker ever gets a stale message.
func TestBurstOutlastsItsLease(t *testing.T) {
	const rows = 300
	for name, disturb := range map[string]func(b *testBundle, config Config, stop func()){
		"undisturbed":        func(*testBundle, Config, func()) {},
		"queue flushed":      func(b *testBundle, _ Config, _ func()) { b.queue.flush() },
		"relay restarted":    func(b *testBundle, config Config, stop func()) { stop(); b.run(config) },
		"second relay added": func(b *testBundle, config Config, _ func()) { b.run(config) },
		"relay killed": func(b *testBundle, config Config, stop func()) {
			stop()
			b.queue.add(b.claim(40)[:20]) // it was enqueueing
			b.run(config)
		},
	} {
		for _, queue := range []string{"", ", depth known"} {
			t.Run(name+queue, func(t *testing.T) {
				test(t, func(b *testBundle) {
					config := Config{Backend: b.queue}
					if queue != "" {
						config.Backend = measuredQueue{b.queue}
					}
					b.fire("a", rows)
					b.work(4, 8*time.Second)
					_, stop := b.run(config)
					b.sleep(100 * time.Second)
					disturb(b, config, stop)
					b.settles(20 * time.Minute)
					b.wantRuns(rows)
				})
			})
		}
	}
}

func TestWorkersAreAwayForManyLeases(t *testing.T) {
	test(t, func(b *testBundle) {
		const rows = 600
		b.fire("a", rows)
		var stalled atomic.Bool
		b.run(Config{Hooks: Hooks{Windowed: func(_ string, window store.QueueState) { stalled.Store(window.Stalled) }}})
		b.sleep(10 * time.Minute)
		if sent := b.queue.depth(); sent != 200 {
			b.Errorf("%d messages were sent without workers, want the first window", sent)
		}
		if !stalled.Load() {
			b.Error("the lane is not reported as stalled")
		}
		b.work(10, 10*time.Millisecond)
		b.settles(time.Minute)
		b.wantRuns(rows)
		b.sleep(time.Second)
		if stalled.Load() {
			b.Error("the lane is still reported as stalled")
		}
	})
}

func TestQueueWithoutDepthGetsRareProbes(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 50)
		b.run(Config{Backend: b.queue})
		b.sleep(10 * time.Minute)
		if probes := b.queue.depth() - 50; probes < 10 || probes > 16 {
			b.Errorf("%d probes without workers, want them after 1, 2, 4, … s, and then one per lease", probes)
		}
	})
}

func TestFlushedQueueCostsASecond(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 4000)
		b.work(10, 20*time.Millisecond) // 500 a second
		b.run(Config{})
		b.sleep(3 * time.Second)
		b.queue.flush()
		b.mu.Lock()
		before := len(b.runs)
		b.mu.Unlock()
		b.sleep(3 * time.Second)
		b.mu.Lock()
		defer b.mu.Unlock()
		// A second until the relay suspects a loss, and up to half a second until it is sure.
		if after := len(b.runs) - before; after < 750 {
			b.Errorf("%d runs in the 3s after the flush, want at least 1.5s of 500", after)
		}
	})
}

// Nothing else is due that could show that the queue has lost messages.
func TestLostMessagesOfAnIdleLane(t *testing.T) {
	for name, lose := range map[string]func(b *testBundle){
		"relay killed before the enqueue": func(b *testBundle) { b.claim(8) },
		"queue flushed": func(b *testBundle) {
			_, stop := b.run(Config{})
			synctest.Wait()
			stop()
			b.queue.flush()
		},
	} {
		t.Run(name, func(t *testing.T) {
			test(t, func(b *testBundle) {
				b.fire("a", 8)
				lose(b)
				b.work(1, 0)
				b.run(Config{})
				b.settles(5 * time.Second)
				b.wantRuns(8)
			})
		})
	}
}

// The message of an expired row can still be taken, so a second one would be stale.
func TestExpiredRowWaitsForItsMessage(t *testing.T) {
	for name, config := range map[string]Config{"first in, first out": {}, "unordered": {Unordered: true}, "no window": {NoWindow: true}} {
		t.Run(name, func(t *testing.T) {
			test(t, func(b *testBundle) {
				b.fire("a", 5)
				config.Backend = measuredQueue{b.queue}
				b.run(config)
				b.sleep(90 * time.Second)
				want := 10
				if name == "first in, first out" {
					want = 5
				}
				if sent := len(b.queue.ids()); sent != want {
					b.Errorf("%d messages for five rows after one and a half leases, want %d", sent, want)
				}
			})
		})
	}
}

func TestQueueThatKeepsNothingGetsFewMessages(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 1000)
		b.queue.answers(func(context.Context, []waybill.Message) error { return nil })
		b.run(Config{Backend: measuredQueue{b.queue}})
		b.sleep(30 * time.Second)
		if sent := len(b.queue.ids()); sent > 200+7 {
			b.Errorf("%d messages in 30s, want the first window and some probes", sent)
		}
	})
}

func TestClaimsNoMoreThanTheQueueHasRoomFor(t *testing.T) {
	test(t, func(b *testBundle) {
		ids := b.fire("a", 30)
		queue := &limitedQueue{testQueue: b.queue, room: 10, more: make(chan struct{}, 1)}
		b.run(Config{Backend: queue, Poll: time.Hour})
		b.sleep(time.Second)
		b.wantIDs("enqueued", b.queue.ids(), ids[:10])
		queue.free(5)
		synctest.Wait() // no time passes
		b.wantIDs("enqueued after there was room again", b.queue.ids(), ids[:15])
	})
}

// A relay that found its queue full and then its lane paused has nothing to look at.
func TestPauseOfALaneWithAFullQueue(t *testing.T) {
	for name, limited := range map[string]bool{"full window": false, "full queue": true} {
		t.Run(name, func(t *testing.T) {
			test(t, func(b *testBundle) {
				b.fire("a", 500)
				ctx, cancel := context.WithCancel(b.Context())
				defer cancel()
				polls := 0
				config := Config{Backend: b.queue, Hooks: Hooks{Polled: func(string, int, time.Duration, error) {
					if polls++; polls > 1000 {
						cancel() // time stands still in a loop without a wait
					}
				}}}
				if limited {
					more := make(chan struct{})
					time.AfterFunc(2*time.Second, func() { close(more) })
					config.Backend = &limitedQueue{testQueue: b.queue, room: 10, more: more}
				}
				time.AfterFunc(time.Second, func() { b.pause("default", "", 0) })
				time.AfterFunc(time.Minute, cancel)
				if err := b.new(config).Run(ctx); err != nil {
					b.Error(err)
				}
				if polls > 300 {
					b.Errorf("%d polls in a minute", polls)
				}
			})
		})
	}
}

// A queue that was down and has no room now gets nothing, and is not reported as down.
func TestQueueThatWasDownHasNoRoom(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 20)
		b.queue.answers(func(_ context.Context, messages []waybill.Message) error {
			return &backend.EnqueueError{Err: errDown, NotSent: messages}
		})
		_, stop := b.run(Config{Backend: &limitedQueue{testQueue: b.queue, room: 5}})
		defer stop()
		b.sleep(time.Minute)
		processes, err := b.store.Processes(b.Context())
		if err != nil || len(processes) != 1 || processes[0].Queue.Down != "" || len(b.queue.batches) != 1 {
			b.Errorf("%d batches, processes %+v, %v", len(b.queue.batches), processes, err)
		}
	})
}

// limitedQueue has room for some messages.
type limitedQueue struct {
	*testQueue
	room int
	more chan struct{}
}

func (q *limitedQueue) Room(string) (int, <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	sent := 0
	for _, batch := range q.batches {
		sent += len(batch)
	}
	return q.room - sent, q.more
}

func (q *limitedQueue) free(n int) {
	q.mu.Lock()
	q.room += n
	q.mu.Unlock()
	q.more <- struct{}{}
}

func TestRelayReportsThatItHasNoWindow(t *testing.T) {
	test(t, func(b *testBundle) {
		b.run(Config{NoWindow: true})
		b.sleep(time.Second)
		processes, err := b.store.Processes(b.Context())
		if err != nil || len(processes) != 1 || !processes[0].Queue.NoWindow {
			b.Errorf("the processes are %+v (%v), want one without a window", processes, err)
		}
	})
}

func TestFiguresAreInTheProcessTable(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 300)
		r, stop := b.run(Config{ID: "pod-7"})
		b.sleep(11 * time.Second)
		processes, err := b.store.Processes(b.Context())
		if err != nil || len(processes) != 1 {
			b.Fatalf("%d processes (%v), want one", len(processes), err)
		}
		row := processes[0]
		if row.ID != r.ID() || !strings.HasPrefix(row.ID, "pod-7:") || row.Kind != "relay" || !slices.Equal(row.Lanes, []string{"default"}) ||
			row.Queue == nil || row.Queue.Size != 200 || row.Queue.Waiting < 200 || row.Queue.NoWindow {
			b.Errorf("the row is %+v, with the queue %+v", row, row.Queue)
		}
		stop()
		if processes, _ := b.store.Processes(b.Context()); len(processes) != 0 {
			b.Errorf("%d processes after the stop", len(processes))
		}
	})
}

// The queue has a lasting backlog of plain tasks. The control enqueues the lane's tasks directly.
func TestLaneGetsItsShareBesideAForeignBacklog(t *testing.T) {
	for _, c := range []struct{ backlog, plain, own, relays int }{{250, 9, 1, 1}, {250, 9, 1, 3}, {1000, 6, 4, 1}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			test(t, func(b *testBundle) {
				reg := b.store.Info().Registry
				reg.AddLane("tasks", waybill.LaneOptions{External: true})
				reg.Add(waybill.Receiver{
					Key: "t", Event: "fired.t", Options: waybill.Options{Lane: "tasks"},
					Run: func(context.Context, *waybill.Delivery) error { return nil },
				})
				ran := func(enqueue func(), run func(waybill.Message)) (n int) {
					b.queue.flush()
					b.queue.add(make([]waybill.Message, c.backlog))
					for range 300 {
						b.queue.add(make([]waybill.Message, c.plain))
						for range c.own {
							enqueue()
						}
						for range c.plain + c.own {
							b.sleep(100 * time.Millisecond)
							if b.queue.depth() == 0 {
								continue
							}
							if message, _ := b.queue.next(b.Context()); message.DeliveryID != 0 {
								run(message)
								n++
							}
						}
					}
					return n
				}
				want := ran(func() { b.queue.add([]waybill.Message{{DeliveryID: 1}}) }, func(waybill.Message) {})
				for range c.relays {
					b.run(Config{Backend: measuredQueue{b.queue}, Lane: "tasks"})
				}
				got := ran(func() { b.fire("t", 1) }, func(m waybill.Message) { b.deliver(m, 0) })
				if got < want*98/100 {
					b.Errorf("%d tasks ran, and %d without a relay", got, want)
				}
				b.wantRuns(got)
			})
		})
	}
}
