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
	"github.com/waybill-go/waybill/internal/test/memstore"
)

// tableQueue is a queue in the store's database. Messages of a transaction arrive with its
// commit.
type tableQueue struct {
	*testQueue
	pending []waybill.Message
	asked   int
	refuse  func(ctx context.Context, messages []waybill.Message) error
}

func (q *tableQueue) EnqueueTx(ctx context.Context, tx any, queue string, messages []waybill.Message) error {
	q.asked++
	q.pending = nil
	if _, ok := tx.(*memstore.Tx); !ok || queue != "waybill-default" {
		return fmt.Errorf("a transaction of type %T for queue %s", tx, queue)
	}
	if q.refuse != nil {
		if err := q.refuse(ctx, messages); err != nil {
			return err
		}
	}
	q.pending = messages
	return nil
}

func (b *testBundle) tableQueue() *tableQueue {
	queue := &tableQueue{testQueue: b.queue}
	b.afterwards("Commit", func() error {
		if len(queue.pending) > 0 {
			_ = b.queue.Enqueue(context.Background(), "", queue.pending)
		}
		queue.pending = nil
		return nil
	})
	return queue
}

// wantWhole fails the test unless every claimed row has its message, and every message
// its row.
func (b *testBundle) wantWhole(n int) {
	b.Helper()
	claimed := 0
	for _, row := range b.store.Rows() {
		if row.Status == "claimed" {
			claimed++
		}
	}
	if claimed != n || b.queue.depth() != n {
		b.Errorf("%d rows are claimed and %d messages are in the queue, want %d of each", claimed, b.queue.depth(), n)
	}
}

func TestClaimAndEnqueueAreOneTransaction(t *testing.T) {
	test(t, func(b *testBundle) {
		b.fire("a", 250)
		queue := b.tableQueue()
		enqueued := 0
		r := b.new(Config{Backend: queue, Hooks: Hooks{Enqueued: func(_ string, messages int, _ error) { enqueued += messages }}})
		b.once(r, 0, 250)
		b.wantWhole(250)
		if queue.asked != 3 || enqueued != 250 {
			b.Errorf("the queue was asked %d times and %d messages were reported, want 3 times and 250", queue.asked, enqueued)
		}
	})
}

// Whatever fails, the rows and their messages are in the database together, or neither.
func TestTransactionFails(t *testing.T) {
	for name, c := range map[string]struct {
		arrange  func(b *testBundle, queue *tableQueue)
		enqueued int
		err      bool
		log      string
	}{
		"the queue is in another database": {func(_ *testBundle, queue *tableQueue) {
			queue.refuse = func(context.Context, []waybill.Message) error { return backend.ErrOtherDatabase }
		}, 5, false, "the queue is in another database"},
		"the queue refuses every transaction": {func(_ *testBundle, queue *tableQueue) {
			queue.refuse = func(context.Context, []waybill.Message) error { return errDown }
		}, 5, false, "claim and enqueue in one transaction failed"},
		"one message is at fault": {func(b *testBundle, queue *tableQueue) {
			bad := b.store.Rows()[2].ID
			queue.refuse = func(_ context.Context, messages []waybill.Message) error {
				if slices.ContainsFunc(messages, func(m waybill.Message) bool { return m.DeliveryID == bad }) {
					return errors.New("too large")
				}
				return nil
			}
			b.queue.answers(b.reject(bad))
		}, 4, false, "the queue rejected messages"},
		"the queue is down": {func(b *testBundle, queue *tableQueue) {
			queue.refuse = func(context.Context, []waybill.Message) error {
				return errDown
			}
			b.queue.answers(notSent)
		}, 0, true, ""},
		"the claim fails": {func(b *testBundle, _ *tableQueue) {
			b.before("Claim", func(context.Context, any) error { return errDown })
		}, 0, true, ""},
		"the commit fails": {func(b *testBundle, queue *tableQueue) {
			b.before("Commit", func(context.Context, any) error {
				if len(queue.pending) > 0 {
					return errDown
				}
				return nil
			})
		}, 0, true, ""},
		"the queue hangs": {func(b *testBundle, queue *tableQueue) {
			queue.refuse = func(ctx context.Context, _ []waybill.Message) error {
				<-ctx.Done()
				return ctx.Err()
			}
		}, 5, false, "claim and enqueue in one transaction failed"},
	} {
		t.Run(name, func(t *testing.T) {
			test(t, func(b *testBundle) {
				b.fire("a", 5)
				queue := b.tableQueue()
				c.arrange(b, queue)
				n, err := b.new(Config{Backend: queue}).Once(b.Context(), 5)
				if n != c.enqueued || errors.Is(err, errDown) != c.err {
					b.Errorf("Once returned %d and %v, want %d messages", n, err, c.enqueued)
				}
				b.wantWhole(c.enqueued)
				if c.log != "" {
					b.log.Want(b.T, 1, c.log)
				}
			})
		})
	}
}

func TestQueueThatRefusesTransactionsIsAskedLessOften(t *testing.T) {
	test(t, func(b *testBundle) {
		queue := b.tableQueue()
		queue.refuse = func(context.Context, []waybill.Message) error { return errDown }
		r := b.new(Config{Backend: queue})
		for range 55 {
			b.fire("a", 1)
			b.once(r, 0, 1)
			b.sleep(time.Second)
		}
		if queue.asked < 10 || queue.asked > 13 {
			b.Errorf("asked %d times in a minute, want about 11", queue.asked)
		}
		queue.refuse = nil
		b.sleep(15 * time.Second)
		asked := queue.asked
		b.fire("a", 1)
		if _, err := r.Once(b.Context(), 1); err != nil {
			b.Error(err)
		}
		if queue.asked != asked+1 {
			b.Errorf("asked %d times when it works again, want 1", queue.asked-asked)
		}
	})
}

func TestStopDuringATransaction(t *testing.T) {
	for _, fails := range []bool{false, true} {
		t.Run(fmt.Sprintf("fails %t", fails), func(t *testing.T) {
			test(t, func(b *testBundle) {
				b.fire("a", 3)
				queue := b.tableQueue()
				ctx, cancel := context.WithCancel(context.Background())
				defer cancel()
				queue.refuse = func(context.Context, []waybill.Message) error {
					cancel()
					if fails {
						return errDown
					}
					return nil
				}
				if err := b.new(Config{Backend: queue}).Run(ctx); err != nil {
					b.Error(err)
				}
				if fails {
					b.wantWhole(0)
				} else {
					b.wantWhole(3)
				}
				b.log.Want(b.T, 0, "level=ERROR")
			})
		})
	}
}
