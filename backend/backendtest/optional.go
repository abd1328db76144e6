package backendtest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// The cases in this file need an optional interface or a field of Harness.

func order(t *testing.T, b *testBundle) {
	messages := b.messages(100)
	b.enqueue(t, messages[:60])
	b.enqueue(t, messages[60:])
	stop := b.consume(t, 1, b.handle)
	b.awaitAll(t, messages)
	stop()
	inOrder := 0
	for _, message := range b.arrivals() {
		if inOrder < len(messages) && message.Equal(messages[inOrder]) {
			inOrder++
		}
	}
	if inOrder < len(messages) {
		t.Errorf("the messages arrived in another order: %v", b.arrivals())
	}
}

// notAMessage requires that a worker drops such a body and logs one warning.
func notAMessage(t *testing.T, b *testBundle) {
	bodies := []string{
		"", "{", "null", "{}", "[]", "not json", "\xff\xfe\x00", `{"delivery_id":1}`,
		`{"delivery_id":"1","claimed_by":"relay","claimed_at":"2026-11-30T09:00:00.000001Z"}`,
		`{"delivery_id":1,"claimed_by":"","claimed_at":"2026-11-30T09:00:00.000001Z"}`,
		`{"delivery_id":0,"claimed_by":"relay","claimed_at":"2026-11-30T09:00:00.000001Z"}`,
		strings.Repeat("x", 100_000),
	}
	messages := b.messages(len(bodies) + 1)
	for i, body := range bodies {
		b.enqueue(t, messages[i:i+1])
		b.Inject(t, []byte(body))
	}
	stop := b.consume(t, 2, b.handle)
	b.awaitAll(t, messages[:len(bodies)])
	poll.Until(t, "each body has a warning with the same text", func() bool { return b.repeatedWarnings() >= len(bodies) })
	stop()

	stop = b.consume(t, 2, b.handle) // other workers must not receive the bodies either
	b.enqueue(t, messages[len(bodies):])
	b.awaitAll(t, messages)
	stop()
	if n := b.repeatedWarnings(); n != len(bodies) {
		t.Errorf("%d warnings for %d bodies", n, len(bodies))
	}
}

// foreign requires that messages of other programs stay, and do not block the messages behind
// them. A worker logs a warning, but not one for each message.
func foreign(t *testing.T, b *testBundle) {
	const n = 10
	messages := b.messages(9)
	b.enqueue(t, messages[:3])
	kept := b.Foreign(t, n)
	poll.Until(t, "the foreign messages are in the queue", func() bool { return kept() == n })
	for _, sent := range []int{6, 9} { // the second time with a new worker
		b.enqueue(t, messages[sent-3:sent])
		stop := b.consume(t, 1, b.handle)
		b.awaitAll(t, messages[:sent])
		poll.Until(t, "the worker reports the foreign messages", func() bool { return b.repeatedWarnings() > 0 })
		stop()
	}
	poll.Until(t, "the foreign messages are still in the queue", func() bool { return kept() == n })
	if got := b.repeatedWarnings(); got >= n {
		t.Errorf("%d warnings for %d foreign messages", got, n)
	}
}

// foreignInStatus requires that status finds foreign messages, by Depth.Foreign or by a worker's heartbeat.
func foreignInStatus(t *testing.T, b *testBundle) {
	var reports heartbeat.Reports
	found := func() bool {
		depth, err := b.depth(t.Context(), 10*time.Second)
		return (err == nil && depth.Foreign) || reports.State() != nil
	}
	messages := b.messages(3)
	b.enqueue(t, messages)
	Consume(t, watched{b.Backend, &reports}, b.Queue, 1, b.handle)
	b.awaitAll(t, messages)
	if found() {
		t.Error("the lane's own messages count as foreign")
	}
	b.Foreign(t, 1)
	poll.Until(t, "Depth.Foreign is set", found)
}

// watched consumes with the context of a worker.
type watched struct {
	backend.TaskBackend
	reports *heartbeat.Reports
}

func (w watched) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	return w.TaskBackend.Consume(w.reports.Watch(ctx, queue), queue, slots, handle)
}

// rejected requires that the other messages of the batch are enqueued, and that the error
// has no Err.
func rejected(t *testing.T, b *testBundle) {
	stop := b.consume(t, 2, b.handle)
	messages := b.messages(5)
	heal := b.Reject(t, messages[2].DeliveryID)
	err := patiently(t, func() error { return b.Backend.Enqueue(t.Context(), b.Queue, messages) })
	if notSent, rejected := named(t, err, messages); notSent != 0 || rejected != 1 {
		t.Fatalf("%d messages not sent and %d rejected, want 0 and 1: %v", notSent, rejected, err)
	}
	if partial, _ := errors.AsType[*backend.EnqueueError](err); partial.Err != nil {
		t.Errorf("one message was rejected, and Err is not nil: %v", partial.Err)
	}
	b.awaitAll(t, slices.Delete(slices.Clone(messages), 2, 3))
	heal()
	b.enqueue(t, claimedAgain(messages[2:3]))
	b.awaitAll(t, claimedAgain(messages[2:3]))
	stop()
	b.wantMissing(t, messages[2:3])
}

// crash kills a worker that holds 4 of 8 messages.
func crash(t *testing.T, b *testBundle) {
	messages := b.messages(8)
	b.enqueue(t, messages)
	held := CrashConsumer(t, b.Process, b.Queue, 4)
	stop := b.consume(t, 2, b.handle)
	defer stop()
	if b.Redelivers {
		b.awaitAll(t, messages)
		return
	}
	b.awaitAll(t, slices.DeleteFunc(slices.Clone(messages), func(m waybill.Message) bool {
		return slices.ContainsFunc(held, m.Equal)
	}))
	b.enqueue(t, claimedAgain(held))
	b.awaitAll(t, claimedAgain(held))
}

func check(t *testing.T, b *testBundle) {
	if err := patiently(t, func() error { return b.Backend.(backend.Checker).Check(t.Context(), b.Queue) }); err != nil {
		t.Errorf("check a queue that works: %v", err)
	}
}

// room requires that Enqueue accepts as many messages as fit, and reports the others as not
// sent.
func room(t *testing.T, b *testBundle) {
	limiter := b.Backend.(backend.Limiter)
	finish := make(chan struct{})
	stop := b.consume(t, 4, func(ctx context.Context, message waybill.Message) error {
		<-finish
		return b.handle(ctx, message)
	})
	var n int
	poll.Until(t, "the queue has room", func() bool { n, _ = limiter.Room(b.Queue); return n >= 4 })
	messages := b.messages(n + 7)
	err := b.Backend.Enqueue(t.Context(), b.Queue, messages)
	if notSent, rejected := named(t, err, messages); notSent != 7 || rejected != 0 {
		t.Fatalf("%d messages not sent and %d rejected, want 7 and 0: %v", notSent, rejected, err)
	}
	left, more := limiter.Room(b.Queue)
	if left != 0 {
		t.Errorf("a full queue has room for %d messages", left)
	}
	select {
	case <-more:
		t.Error("a full queue signalled more room")
	default:
	}
	close(finish)
	select {
	case <-more:
	case <-time.After(time.Minute):
		t.Fatal("the queue did not signal room after the handlers had returned")
	}
	b.awaitAll(t, messages[:n])
	b.enqueue(t, messages[n:])
	b.awaitAll(t, messages)
	stop()
}

// transaction requires that messages exist only if their transaction was committed.
func transaction(t *testing.T, b *testBundle) {
	queue := b.Backend.(backend.TxEnqueuer)
	messages := b.messages(20)
	if err := queue.EnqueueTx(t.Context(), struct{}{}, b.Queue, messages); !errors.Is(err, backend.ErrOtherDatabase) {
		t.Errorf("enqueue with an unknown type of transaction: %v, want ErrOtherDatabase", err)
	}
	stop := b.consume(t, 2, b.handle)
	rollback := errors.New("roll back")
	err := b.Transaction(t, func(tx any) error {
		return errors.Join(queue.EnqueueTx(t.Context(), tx, b.Queue, messages[:10]), rollback)
	})
	if err == nil || strings.TrimSpace(err.Error()) != rollback.Error() {
		t.Errorf("enqueue in a transaction that rolls back: %v", err)
	}
	err = b.Transaction(t, func(tx any) error { return queue.EnqueueTx(t.Context(), tx, b.Queue, messages[10:]) })
	if err != nil {
		t.Fatalf("enqueue in a transaction: %v", err)
	}
	b.awaitAll(t, messages[10:])
	stop()
	b.wantMissing(t, messages[:10])
}
