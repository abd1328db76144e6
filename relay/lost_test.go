package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/store"
)

// lose deletes the messages at some places of the queue.
func (q *testQueue) lose(gone func(i int) bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := -1
	q.waiting = slices.DeleteFunc(q.waiting, func(waybill.Message) bool { i++; return gone(i) })
}

func TestAnyLossIsRepairedWithin15Seconds(t *testing.T) {
	const rows = 150
	losses := map[string]func(i int) bool{
		"all":         func(int) bool { return true },
		"the first":   func(i int) bool { return i == 0 },
		"one":         func(i int) bool { return i == 71 },
		"the last":    func(i int) bool { return i == rows-1 },
		"every third": func(i int) bool { return i%3 == 0 },
	}
	for loss, gone := range losses {
		for _, kind := range []string{"no depth", "depth", "unordered", "long poll", "three relays", "new relay", "long run", "two leases later"} {
			for _, traffic := range []int{0, 1} {
				t.Run(fmt.Sprintf("%s/%s/traffic %d", loss, kind, traffic), func(t *testing.T) {
					test(t, func(b *testBundle) {
						config := Config{Backend: measuredQueue{b.queue}, Unordered: kind == "unordered"}
						switch kind {
						case "no depth":
							config.Backend = b.queue
						case "long poll":
							config.Poll = time.Hour
						case "three relays":
							b.run(config)
							b.run(config)
						case "long run":
							config.Backend = b.queue
							b.fire("b", 1)
							if _, err := b.store.Take(b.Context(), waybill.TakeRequest{Worker: "busy", Messages: b.claim(1)}); err != nil {
								b.Fatal(err)
							}
						}
						b.fire("a", rows)
						_, stop := b.run(config)
						b.sleep(300 * time.Millisecond)
						switch kind {
						case "new relay":
							stop()
							b.run(config)
						case "two leases later":
							b.sleep(2 * time.Minute)
						}
						b.queue.lose(gone)
						b.work(4, time.Millisecond)
						for range 50 {
							if traffic > 0 {
								b.fire("a", traffic)
							}
							b.sleep(300 * time.Millisecond)
						}
						b.wantRuns(rows + 50*traffic)
					})
				})
			}
		}
	}
}

func TestStoppedWorkersDoNotMakeTheQueueGrow(t *testing.T) {
	for _, flush := range []bool{false, true} {
		t.Run(fmt.Sprint("flush ", flush), func(t *testing.T) {
			test(t, func(b *testBundle) {
				b.fire("a", 50)
				b.run(Config{Backend: measuredQueue{b.queue}})
				b.run(Config{Backend: measuredQueue{b.queue}})
				if b.sleep(time.Second); flush {
					b.queue.flush()
				}
				b.sleep(5 * time.Second)
				before := b.queue.depth()
				if b.sleep(10 * time.Minute); b.queue.depth() != before {
					b.Errorf("the queue grew from %d to %d messages", before, b.queue.depth())
				}
				b.work(1, 0)
				b.settles(5 * time.Second)
				b.wantRuns(50)
			})
		})
	}
}

// fixedDepth always shows messages of another sender.
type fixedDepth struct {
	*testQueue
	answer backend.Depth
}

func (q fixedDepth) Depth(context.Context, string) (backend.Depth, error) { return q.answer, nil }

func TestForeignMessagesDoNotHideALoss(t *testing.T) {
	for name, depth := range map[string]backend.Depth{
		"new ones all the time": {Ready: new(5), Oldest: new(time.Second)},
		"some that stay":        {Ready: new(5), Oldest: new(time.Hour), Foreign: true},
	} {
		t.Run(name, func(t *testing.T) {
			test(t, func(b *testBundle) {
				b.fire("a", 10)
				b.claim(10)
				b.work(1, 0)
				b.run(Config{Backend: fixedDepth{b.queue, depth}})
				b.settles(15 * time.Second)
				b.wantRuns(10)
			})
		})
	}
}

func TestQueueThatDropsCopiesGetsANewClaim(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 3)
		seen := b.claim(3)
		b.queue.answers(func(_ context.Context, messages []waybill.Message) error {
			b.queue.add(slices.DeleteFunc(slices.Clone(messages), func(m waybill.Message) bool { return slices.ContainsFunc(seen, m.Equal) }))
			return nil
		})
		b.work(1, 0)
		b.run(Config{Backend: measuredQueue{b.queue}})
		b.settles(time.Minute + 15*time.Second)
	})
}

// A worker can hold a message for long before it takes the row.
func TestFirstMessageStaysValid(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 1)
		b.run(Config{Backend: measuredQueue{b.queue}})
		message, _ := b.queue.next(b.Context())
		if b.sleep(30 * time.Second); b.queue.depth() != 1 {
			b.Errorf("%d copies, want one", b.queue.depth())
		}
		b.deliver(message, 0)
		b.wantRuns(1)
	})
}

func TestHealthyLaneLooksForNoLostMessages(t *testing.T) {
	test(t, func(b *testBundle) {
		b.before("Claim", func(_ context.Context, request any) error {
			if request.(store.ClaimRequest).Lost {
				b.Errorf("the relay asks for %+v", request)
			}
			return nil
		})
		b.work(4, time.Millisecond)
		b.run(Config{})
		for range 100 {
			b.fire("a", 1)
			b.sleep(170 * time.Millisecond)
		}
		b.wantRuns(100)
	})
}

// switchingQueue is a queue that loses its messages at each switch.
type switchingQueue struct {
	measuredQueue
	switches chan error
}

var _ backend.Switcher = (*switchingQueue)(nil)

func (q *switchingQueue) Watch(ctx context.Context, _ string, switched func(error)) {
	for {
		select {
		case reason := <-q.switches:
			switched(reason)
		case <-ctx.Done():
			return
		}
	}
}

// switching starts a relay on a switchingQueue.
func (b *testBundle) switching(config Config) *switchingQueue {
	queue := &switchingQueue{measuredQueue{b.queue}, make(chan error)}
	config.Backend = queue
	b.run(config)
	return queue
}

// messages returns those in the queue, by delivery.
func (q *testQueue) messages() []waybill.Message {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.SortedFunc(slices.Values(q.waiting), func(a, b waybill.Message) int { return int(a.DeliveryID - b.DeliveryID) })
}

// Only what waits is sent again, under the same claims.
func TestSwitchSendsWaitingMessagesAgain(t *testing.T) {
	test(t, func(b *testBundle) {
		const rows, taken = 150, 30
		b.fire("a", rows)
		queue := b.switching(Config{})
		b.sleep(time.Second)
		for range taken {
			message, _ := b.queue.next(b.Context())
			b.deliver(message, 0)
		}
		waiting := b.queue.messages()
		b.queue.flush()
		queue.switches <- errDown
		b.sleep(time.Millisecond)
		again := b.queue.messages()
		if !slices.EqualFunc(again, waiting, waybill.Message.Equal) {
			b.Errorf("%d messages were sent again, want the %d that waited, with their claims", len(again), len(waiting))
		}
		queue.switches <- nil // what waits in the other queue is delivered
		b.sleep(100 * time.Millisecond)
		if n := len(b.queue.messages()); n != rows-taken {
			b.Errorf("%d messages wait after the return, want %d", n, rows-taken)
		}
		b.work(10, 0)
		b.settles(time.Second)
		b.wantRuns(rows)
		b.log.Want(b.T, 1, "level=INFO", "messages enqueued again", "messages=120")
	})
}

// The batch that meets the switch goes to the other queue, so it is not sent again.
func TestSwitchDuringEnqueue(t *testing.T) {
	test(t, func(b *testBundle) {
		queue := b.switching(Config{})
		b.queue.answers(func(_ context.Context, messages []waybill.Message) error {
			b.queue.answers(nil)
			queue.switches <- errDown
			time.Sleep(time.Millisecond)
			b.queue.add(messages)
			return nil
		})
		b.fire("a", 50)
		b.sleep(time.Second)
		if n := len(b.queue.messages()); n != 50 {
			b.Errorf("%d messages for 50 rows", n)
		}
	})
}

// Nothing is sent twice when the database fails in between.
func TestDatabaseFailsDuringSwitch(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 150)
		queue := b.switching(Config{})
		b.sleep(time.Second)
		b.queue.flush()
		claims := 0
		b.before("Claim", func(_ context.Context, request any) error {
			if claims++; claims == 2 || claims == 3 {
				return errors.New("no answer")
			}
			return nil
		})
		queue.switches <- errDown
		b.sleep(5 * time.Second)
		if n := len(b.queue.messages()); n != 150 {
			b.Errorf("%d messages for 150 rows", n)
		}
	})
}

// The rows wait in the database when the other queue does not work either.
func TestBothQueuesAreDown(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 150)
		queue := b.switching(Config{})
		b.sleep(time.Second)
		b.queue.flush()
		b.queue.answers(notSent)
		queue.switches <- errDown
		b.sleep(30 * time.Second)
		b.queue.answers(nil)
		b.work(10, 0)
		b.settles(20 * time.Second)
		b.wantRuns(150)
	})
}

// The relay never finds the lane quiet, because new deliveries come all the time.
func TestQueueReturnsWithoutItsMessages(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 20)
		b.run(Config{Backend: measuredQueue{b.queue}})
		b.sleep(100 * time.Millisecond)
		b.queue.answers(notSent)
		b.fire("a", 1)
		b.sleep(3 * time.Second)
		b.queue.flush()
		b.queue.answers(nil)
		b.work(2, time.Millisecond)
		for range 50 {
			b.fire("a", 1)
			b.sleep(200 * time.Millisecond)
		}
		b.settles(time.Second)
		b.wantRuns(71)
	})
}

func TestFallbackIsInTheProcessTable(t *testing.T) {
	test(t, func(b *testBundle) {
		queue := b.switching(Config{})
		for _, reason := range []error{errDown, nil} {
			queue.switches <- reason
			b.sleep(11 * time.Second)
			processes, err := b.store.Processes(b.Context())
			want := ""
			if reason != nil {
				want = reason.Error()
			}
			if err != nil || len(processes) != 1 || processes[0].Queue.Fallback != want {
				b.Errorf("processes %+v (%v), want the reason %q", processes, err, want)
			}
		}
	})
}
