package relay

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/store"
)

// reject returns the answer of a queue that refuses some deliveries.
func (b *testBundle) reject(ids ...int64) func(context.Context, []waybill.Message) error {
	return func(_ context.Context, messages []waybill.Message) error {
		answer := &backend.EnqueueError{}
		var accepted []waybill.Message
		for _, message := range messages {
			if slices.Contains(ids, message.DeliveryID) {
				answer.Rejected = append(answer.Rejected, backend.Rejection{Message: message, Err: errors.New("too large")})
			} else {
				accepted = append(accepted, message)
			}
		}
		b.queue.add(accepted)
		if answer.Rejected == nil {
			return nil
		}
		return answer
	}
}

// A rejected message harms no other delivery, and is tried again after growing delays.
func TestRejectedMessage(t *testing.T) {
	test(t, func(b *testBundle) {
		ids := b.fire("a", 5)
		b.queue.answers(b.reject(ids[2]))
		var released int
		b.run(Config{Hooks: Hooks{Released: func(_ string, rows int) { released += rows }}})
		b.work(1, 0)
		b.sleep(63 * time.Second) // at once, then after 1, 2, 4 and each 8 s
		b.wantRuns(4)
		if released != 11 {
			b.Errorf("the row was released %d times in 63s, want 11", released)
		}
		b.log.Want(b.T, released, "level=WARN", "the queue rejected messages", "messages=1", "error=\"too large\"")
		b.log.Want(b.T, 0, "level=ERROR")
		b.queue.answers(nil)
		b.settles(9 * time.Second)
		b.wantRuns(5)
	})
}

// Another relay can lock a row for an instant that this one has just claimed. The row must not
// wait for its lease.
func TestRowThatIsLockedIsReleasedLater(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 1)
		b.queue.answers(func(ctx context.Context, messages []waybill.Message) error {
			b.queue.answers(nil)
			go b.store.Transaction(context.Background(), "", func(ctx context.Context, _ any, in store.Store) error {
				_, _ = in.Extend(ctx, messages[0], time.Minute)
				time.Sleep(50 * time.Millisecond)
				return errors.New("rolled back")
			})
			time.Sleep(time.Millisecond)
			return &backend.EnqueueError{NotSent: messages, Err: errDown}
		})
		b.run(Config{})
		b.work(1, 0)
		b.settles(10 * time.Second)
		b.wantRuns(1)
	})
}

// The next batch would be rejected as well, so the backlog stays where it is.
func TestQueueThatRejectsEverythingIsDown(t *testing.T) {
	test(t, func(b *testBundle) {
		ids := b.fire("a", 1000)
		b.queue.answers(b.reject(ids...))
		b.run(Config{NoWindow: true})
		b.sleep(10 * time.Second)
		if sizes := b.queue.sizes(); len(sizes) > 5 || sizes[0] != 100 || slices.Max(sizes[1:]) != 1 {
			b.Errorf("batches of %v, want 100 and then single rows", sizes)
		}
		b.log.Want(b.T, 1, "level=WARN", "the queue rejected messages", "messages=100", "delivery_id="+strconv.FormatInt(ids[0], 10), "error=\"too large\"")
		b.queue.answers(nil)
		b.sleep(16 * time.Second)
		b.wantWhole(len(ids))
	})
}

func TestAcceptedMessageResetsTheDelay(t *testing.T) {
	test(t, func(b *testBundle) {
		ids := b.fire("a", 1)
		r := b.new(Config{})
		for range 2 {
			b.queue.answers(b.reject(ids...))
			for _, delay := range []time.Duration{time.Second, 2 * time.Second} {
				b.once(r, 0, 0)
				if left := time.Until(b.store.Rows()[0].AvailableAt); left != delay {
					b.Errorf("the rejected row is due in %s, want %s", left, delay)
				}
				b.sleep(delay)
			}
			b.queue.answers(nil)
			b.once(r, 0, 1)
			b.sleep(time.Minute)
		}
	})
}

// While the queue is down, one row tries it now and then. All others stay pending.
func TestQueueOutageIsWaitedOut(t *testing.T) {
	test(t, func(b *testBundle) {
		ids := b.fire("a", 1000)
		b.queue.answers(notSent)
		b.run(Config{NoWindow: true})
		b.sleep(75 * time.Second)
		sizes := b.queue.sizes()
		// 100 at once, then one each after 1, 2, 4 and each 8 s, or a quarter less
		if len(sizes) < 12 || len(sizes) > 15 || sizes[0] != 100 || slices.Max(sizes[1:]) != 1 {
			b.Errorf("batches of %v in 75s, want 100 and then about 12 single rows", sizes)
		}
		before := len(b.queue.ids())
		b.queue.answers(nil)
		b.sleep(9 * time.Second)
		b.wantIDs("enqueued after the outage", b.queue.ids()[before:], ids)
		b.log.Want(b.T, 1, "level=INFO", "the queue works again")
	})
}

// Any message may be in the queue when its answer is lost, so all rows keep their claims.
func TestAnswerOfTheQueueIsLost(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 3)
		b.queue.answers(func(_ context.Context, messages []waybill.Message) error {
			b.queue.add(messages[:1])
			b.queue.answers(nil)
			return errDown
		})
		b.run(Config{})
		b.work(1, 0)
		b.settles(5 * time.Second)
		b.wantRuns(3)
		if n := b.count("Release"); n != 0 {
			b.Errorf("rows were released %d times", n)
		}
	})
}

func TestReleaseLeavesRowsOfAnotherRelay(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 3)
		other := b.new(Config{Backend: &testQueue{signal: make(chan struct{}, 1)}})
		b.queue.answers(func(ctx context.Context, messages []waybill.Message) error {
			b.sleep(2 * time.Minute)
			b.once(other, 0, 3)
			return notSent(ctx, messages)
		})
		if _, err := b.new(Config{}).Once(b.Context(), 0); err == nil {
			b.Error("Once returned no error")
		}
		for _, row := range b.store.Rows() {
			if row.ClaimedBy != other.ID() || row.EnqueuedAt.IsZero() {
				b.Errorf("row %d is held by %q, want the other relay", row.ID, row.ClaimedBy)
			}
		}
	})
}

func TestDatabaseOutageIsWaitedOut(t *testing.T) {
	for _, method := range []string{"Lane", "Claim", "Lookup"} {
		t.Run(method, func(t *testing.T) {
			test(t, func(b *testBundle) {
				const rows = 500
				b.fire("a", rows)
				b.work(2, 10*time.Millisecond)
				polls := 0
				b.run(Config{Hooks: Hooks{Polled: func(_ string, _ int, _ time.Duration, err error) {
					if err != nil {
						polls++
					}
				}}})
				b.sleep(500 * time.Millisecond)
				b.before(method, func(context.Context, any) error { return errDown })
				b.sleep(61 * time.Second)
				if polls < 10 || polls > 13 {
					b.Errorf("%d polls failed in a minute, want about 11", polls)
				}
				b.log.Want(b.T, polls, "level=ERROR", "poll failed", "connection refused")
				b.before(method, nil)
				b.settles(30 * time.Second)
				b.wantRuns(rows)
			})
		})
	}
}

func TestOutageWait(t *testing.T) {
	t.Parallel()
	for failures, longest := range map[int]time.Duration{1: 1, 2: 2, 3: 4, 4: 8, 1_000_000: 8} {
		longest *= time.Second
		if wait := outageWait(failures); wait > longest || wait < longest*3/4 {
			t.Errorf("%s after %d failures, want %s or up to a quarter less", wait, failures, longest)
		}
	}
}
