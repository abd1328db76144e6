package backendtest

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// enqueueHung requires that Enqueue returns an error at its deadline.
func enqueueHung(t *testing.T, b *testBundle) {
	b.enqueue(t, b.messages(5)) // opens a connection
	messages := b.messages(20)
	release := b.Hang(t)
	for range 2 {
		var err error
		wantPrompt(t, "enqueue", func(timeout time.Duration) { err = b.send(t, messages, timeout) })
		if err == nil {
			t.Error("enqueue returned no error, although the server did not answer")
		}
		if _, rejected := named(t, err, messages); rejected > 0 {
			t.Errorf("%d messages were rejected by a server that did not answer", rejected)
		}
	}
	release()
	stop := b.consume(t, 4, b.handle)
	b.retryUntilAll(t, messages)
	stop()
}

// consumeHung requires that a worker can stop, and that a later one receives messages.
func consumeHung(t *testing.T, b *testBundle) {
	finish := make(chan struct{})
	stop := b.consume(t, 4, func(ctx context.Context, message waybill.Message) error {
		defer func() { <-finish }()
		return b.handle(ctx, message)
	})
	messages := b.messages(10)
	b.enqueue(t, messages[:5])
	poll.Until(t, "every slot has started", func() bool { return len(b.arrivals()) >= 4 })
	close(finish)
	b.awaitAll(t, messages[:5])
	release := b.Hang(t)
	stop()
	release()
	stop = b.consume(t, 4, b.handle)
	b.retryUntilAll(t, messages[5:])
	stop()
}

// enqueueDown requires an error. With ReportsNotSent, the error must soon list all messages
// as not sent. At first a connection may still seem to work.
func enqueueDown(t *testing.T, b *testBundle) {
	b.enqueue(t, b.messages(5))
	messages := b.messages(20)
	up := b.Down(t)
	poll.Until(t, "no message is reported as sent", func() bool {
		err := b.send(t, messages, 5*time.Second)
		if err == nil {
			t.Fatal("enqueue returned no error without a server")
		}
		notSent, rejected := named(t, err, messages)
		if rejected > 0 {
			t.Fatalf("%d messages were rejected without a server", rejected)
		}
		return notSent == len(messages) || !b.ReportsNotSent
	})
	up()
	stop := b.consume(t, 4, b.handle)
	b.retryUntilAll(t, messages)
	stop()
}

// consumeDown requires that a worker waits for the server, and can stop before it is up.
func consumeDown(t *testing.T, b *testBundle) {
	messages := b.messages(5)
	b.enqueue(t, messages)
	up := b.Down(t)
	stop := b.consume(t, 4, b.handle)
	never(t, "a message arrived without a server", func() bool { return len(b.arrivals()) > 0 })
	stop()
	stop = b.consume(t, 4, b.handle)
	up()
	b.retryUntilAll(t, messages)
	stop()
}

// outage requires that neither Consume nor the context of a handler ends.
func outage(t *testing.T, b *testBundle) {
	var begun atomic.Int64
	finish := make(chan struct{})
	stop := b.consume(t, 4, func(ctx context.Context, message waybill.Message) error {
		ranBefore := begun.Add(1) <= 4 // a later copy can arrive while the test stops
		<-finish
		if err := ctx.Err(); err != nil && ranBefore {
			t.Errorf("the outage ended the context of a handler: %v", err)
		}
		return b.handle(ctx, message)
	})
	messages := b.messages(10)
	b.enqueue(t, messages)
	poll.Until(t, "every slot runs a handler", func() bool { return begun.Load() == 4 })
	up := b.Down(t)
	close(finish)
	poll.Until(t, "the handlers return", func() bool { return len(b.arrivals()) >= 4 })
	up()
	b.retryUntilAll(t, messages)
	stop()
}

// restart requires that a worker continues with a server that has lost all messages.
func restart(t *testing.T, b *testBundle) {
	var begun atomic.Int64
	finish := make(chan struct{})
	stop := b.consume(t, 4, func(ctx context.Context, message waybill.Message) error {
		if begun.Add(1) > 10 {
			<-finish // keeps the other messages in the queue until the server is killed
		}
		return b.handle(ctx, message)
	})
	messages := b.messages(80)
	b.enqueue(t, messages[:60])
	poll.Until(t, "10 messages arrive", func() bool { return len(b.arrivals()) >= 10 })
	b.Restart(t)
	close(finish)
	b.retryUntilAll(t, messages)
	stop()
}
