package relay

import (
	"context"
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
							if _, err := b.store.Take(b.Context(), "busy", b.claim(1)); err != nil {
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
