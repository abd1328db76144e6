package backendtest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// Every queue must pass the cases in this file.

// unchanged also requires that the queue logs no warning, except about occasional timeouts on the wall clock.
func unchanged(t *testing.T, b *testBundle) {
	relays := []string{
		"relay:1:ab", "a", "{braces}", "a:b:c:", ":", `quote " and backslash \`, "per%20cent %s %d", "<b>&amp;</b>",
		"hôte:日本:🚚", "two\nlines\tand a tab", "line\u2028separator", " spaces around ", "\x01\x7f", strings.Repeat("long ", 200),
	}
	var messages []waybill.Message
	for _, relay := range relays {
		for _, microseconds := range []int64{1, 999_999, 1_000_000, 1_764_500_000_000_001, 1_764_500_000_100_000, 4_102_444_799_999_999} {
			message := b.messages(1)[0]
			message.ClaimedBy, message.ClaimedAt = relay, time.UnixMicro(microseconds).UTC()
			messages = append(messages, message)
		}
	}
	messages[0].DeliveryID = 1<<63 - 1
	if err := deliverQuietly(t, b, messages); err != nil {
		t.Error(err)
	}
}

// deliverQuietly passes messages through the queue, and returns what is wrong with its log.
//
// One pause of a busy machine can make a whole batch time out, so the number of timeouts alone proves nothing. If most
// messages had one, it sends more, and only blames the queue if the same happens in every round.
func deliverQuietly(t *testing.T, b *testBundle, messages []waybill.Message) error {
	const rounds, perRound = 6, 20
	var timeouts []string
	for range rounds {
		before := len(b.timeouts())
		stop := b.consume(t, 4, b.handle)
		b.enqueue(t, messages)
		b.awaitAll(t, messages)
		stop()
		if warnings := b.warnings(t); len(warnings) > 0 {
			return fmt.Errorf("the queue works, and has logged warnings:\n%s", strings.Join(warnings, ""))
		}
		if timeouts = b.timeouts(); len(timeouts)-before <= len(messages)/2 {
			return nil
		}
		messages = b.messages(perRound)
	}
	return fmt.Errorf("the queue has logged a timeout for most messages in %d rounds in a row, for example:\n%s", rounds, timeouts[0])
}

// largeBatch also requires that the queue does not repeat each message.
func largeBatch(t *testing.T, b *testBundle) {
	messages := b.messages(b.Large)
	b.enqueue(t, messages)
	stop := b.consume(t, 16, b.handle)
	b.awaitAll(t, messages)
	stop()
	if n := len(b.arrivals()); n >= 2*len(messages) {
		t.Errorf("%d messages arrived %d times in total", len(messages), n)
	}
}

func severalQueues(t *testing.T, b *testBundle) {
	other := &testBundle{Harness: b.Harness}
	other.Queue += "-other"
	stopOther := other.consume(t, 2, other.handle)
	stop := b.consume(t, 2, b.handle)
	messages := b.messages(20)
	b.enqueue(t, messages[:10])
	other.enqueue(t, messages[10:])
	b.awaitAll(t, messages[:10])
	other.awaitAll(t, messages[10:])
	stop()
	stopOther()
	b.wantMissing(t, messages[10:])
	other.wantMissing(t, messages[:10])
}

func severalSenders(t *testing.T, b *testBundle) {
	stopFirst := b.consume(t, 3, b.handle)
	stopSecond := b.consume(t, 3, b.handle)
	messages := b.messages(120)
	var senders sync.WaitGroup
	for i := range 4 {
		senders.Go(func() { b.enqueue(t, messages[i*30:(i+1)*30]) })
	}
	senders.Wait()
	b.awaitAll(t, messages)
	stopFirst()
	stopSecond()
}

// sameDelivery enqueues a delivery again while its first message waits, and after it was
// handled. A message with a new claim must always arrive. The queue may drop a duplicate.
func sameDelivery(t *testing.T, b *testBundle) {
	first := b.messages(10)
	second := claimedAgain(first)
	third := claimedAgain(second)
	b.enqueue(t, first)
	b.enqueue(t, first)
	b.enqueue(t, second)
	stop := b.consume(t, 2, b.handle)
	b.awaitAll(t, first)
	b.awaitAll(t, second)
	b.enqueue(t, first)
	b.enqueue(t, third)
	b.awaitAll(t, third)
	stop()
}

// slots requires that one handler runs for each slot, and never more.
func slots(t *testing.T, b *testBundle) {
	const limit = 4
	var running, most atomic.Int64
	finish := make(chan struct{})
	stop := b.consume(t, limit, func(ctx context.Context, message waybill.Message) error {
		n := running.Add(1)
		defer running.Add(-1)
		for old := most.Load(); n > old && !most.CompareAndSwap(old, n); old = most.Load() {
		}
		<-finish
		return b.handle(ctx, message)
	})
	messages := b.messages(40)
	b.enqueue(t, messages)
	poll.Until(t, "every slot runs a handler", func() bool { return running.Load() == limit })
	never(t, "more handlers run than there are slots", func() bool { return running.Load() > limit })
	close(finish)
	b.awaitAll(t, messages)
	stop()
	if n := most.Load(); n != limit {
		t.Errorf("up to %d handlers ran at the same time, want %d", n, limit)
	}
}

// busyWorker requires that a worker without a free slot receives no message that another
// worker could handle.
func busyWorker(t *testing.T, b *testBundle) {
	var begun atomic.Int64
	finish := make(chan struct{})
	handle := func(ctx context.Context, message waybill.Message) error {
		begun.Add(1)
		<-finish
		return b.handle(ctx, message)
	}
	stopFirst, stopSecond := b.consume(t, 1, handle), b.consume(t, 1, handle)
	messages := b.messages(4)
	b.enqueue(t, messages[:1])
	b.enqueue(t, messages[1:2])
	poll.Until(t, "both workers run a handler", func() bool { return begun.Load() == 2 })
	finish <- struct{}{}
	finish <- struct{}{}
	b.awaitAll(t, messages[:2])
	b.enqueue(t, messages[2:])
	poll.Until(t, "both workers run a handler for a message of one batch", func() bool { return begun.Load() == 4 })
	close(finish)
	b.awaitAll(t, messages)
	stopFirst()
	stopSecond()
}

// handlerFails requires that a worker continues. The queue may repeat or drop the message.
func handlerFails(t *testing.T, b *testBundle) {
	const failures = 5
	var calls atomic.Int64
	stop := b.consume(t, 2, func(ctx context.Context, message waybill.Message) error {
		if calls.Add(1) <= failures {
			return errors.New("the database is not reachable")
		}
		return b.handle(ctx, message)
	})
	messages := b.messages(20)
	b.enqueue(t, messages)
	if b.Redelivers {
		b.awaitAll(t, messages)
	}
	poll.Until(t, "the other messages arrive", func() bool { return len(b.arrivals()) >= len(messages)-failures })
	stop()
}

// stopWhileRunning requires that Consume waits for the handlers and starts no more. The
// other messages stay in the queue for the next worker.
func stopWhileRunning(t *testing.T, b *testBundle) {
	const limit = 3
	var begun atomic.Int64
	finish, stopped := make(chan struct{}), make(chan struct{})
	stop := b.consume(t, limit, func(ctx context.Context, message waybill.Message) error {
		if ctx.Err() == nil { // see Harness.Drains
			begun.Add(1)
		}
		<-finish
		return b.handle(ctx, message)
	})
	messages := b.messages(12)
	b.enqueue(t, messages)
	poll.Until(t, "every slot runs a handler", func() bool { return begun.Load() == limit })
	go func() {
		defer close(stopped)
		stop()
	}()
	never(t, "Consume returned while handlers were running", func() bool { return isClosed(stopped) })
	close(finish)
	<-stopped
	if n := begun.Load(); n != limit {
		t.Errorf("%d handlers ran, want %d and none after the stop", n, limit)
	}
	stop = b.consume(t, limit, b.handle)
	b.awaitAll(t, messages)
	stop()
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func stoppedBefore(t *testing.T, b *testBundle) {
	messages := b.messages(3)
	b.enqueue(t, messages)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := b.Backend.Consume(ctx, b.Queue, 2, b.handle); err != nil {
		t.Errorf("consume: %v", err)
	}
	if !b.Drains {
		b.wantMissing(t, messages)
	}
	stop := b.consume(t, 2, b.handle)
	b.awaitAll(t, messages)
	stop()
}
