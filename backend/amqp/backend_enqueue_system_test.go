//go:build system || soak

package amqp_test

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestEnqueuedMessage(t *testing.T) {
	t.Parallel()
	b := setup(t, amqp.Options{Classic: true}, "") // a quorum queue adds a header
	b.enqueue(t, messages(42, 1))
	d, found, err := b.connect(t).Get(queue, true)
	if err != nil || !found {
		t.Fatalf("no message: %v", err)
	}
	const want = `{"delivery_id":42,"claimed_by":"relay:1:ab","claimed_at":"2026-11-30T09:00:00.000001Z"}`
	if string(d.Body) != want || d.ContentType != "application/json" || d.MessageId != "42/2026-11-30T09:00:00.000001Z" ||
		d.DeliveryMode != amqp091.Persistent || d.Expiration != "" || len(d.Headers) != 0 {
		t.Errorf("message %+v with body %s", d, d.Body)
	}
}

// The connection breaks after the queue has the messages, and before the confirms arrive.
// The error must not list the messages as not sent.
func TestEnqueueWithConfirmsLost(t *testing.T) {
	t.Parallel()
	onBothTypes(t, func(t *testing.T, opts amqp.Options) {
		b := setup(t, opts, "")
		b.enqueue(t, messages(1, 1))
		b.proxy.HoldToClient()
		returned := make(chan error, 1)
		go func() { returned <- b.Enqueue(t.Context(), queue, messages(2, 300)) }()
		awaitQueue(t, b.connect(t), 301, 0)
		b.proxy.Cut()
		wantPartial(t, <-returned, 0, 0, "closed")
		b.proxy.Restore()
		b.enqueueAgain(t, messages(400, 1))
	})
}

func TestEnqueueOnSilentNetwork(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		query   string
		relay   string // makes messages long
		timeout time.Duration
		text    string
	}{
		"no confirms":   {"", "relay", time.Second, "deadline exceeded"},
		"no writes":     {"", strings.Repeat("r", 200_000), time.Second, "deadline exceeded"},
		"no heartbeats": {"heartbeat=1", "relay", time.Minute, "closed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t, amqp.Options{}, c.query)
			b.enqueue(t, messages(1, 1))
			b.proxy.Hold()
			batch := messages(2, 100)
			for i := range batch {
				batch[i].ClaimedBy = c.relay
			}
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			begun := time.Now()
			wantError(t, b.Enqueue(ctx, queue, batch), c.text)
			if took := time.Since(begun); took > 30*time.Second {
				t.Errorf("enqueue took %s", took)
			}
			b.proxy.Restore()
			b.enqueueAgain(t, messages(500, 3))
		})
	}
}

func TestEnqueueQueueDeleted(t *testing.T) {
	t.Parallel()
	onBothTypes(t, func(t *testing.T, opts amqp.Options) {
		b := setup(t, opts, "")
		b.enqueue(t, messages(1, 10))
		if _, err := b.connect(t).QueueDelete(queue, false, false, false); err != nil {
			t.Fatal(err)
		}
		// The second batch would be returned too, so it is not sent.
		wantPartial(t, b.Enqueue(t.Context(), queue, messages(1, 700)), 200, 500, "the queue does not exist")
		b.enqueue(t, messages(20, 10)) // declares the queue again
		awaitQueue(t, b.connect(t), 10, 0)
	})
}

// A full queue rejects messages that do not fit. If it rejects all of them, Err is set.
func TestEnqueueQueueFull(t *testing.T) {
	t.Parallel()
	b := setup(t, amqp.Options{Classic: true}, "") // the limit of a quorum queue is not exact
	b.enqueue(t, messages(1, 1))
	services.BrokerOf(t, b.url).Policy(`{"max-length":3,"overflow":"reject-publish"}`)
	direct := b.connect(t)
	purge := func() {
		t.Helper()
		if _, err := direct.QueuePurge(queue, false); err != nil {
			t.Fatal(err)
		}
	}
	poll.Until(t, "the policy is in force", func() bool {
		purge()
		for range 5 {
			if err := direct.Publish("", queue, false, false, amqp091.Publishing{}); err != nil {
				t.Fatal(err)
			}
		}
		state, err := direct.QueueDeclarePassive(queue, true, false, false, false, nil)
		return err == nil && state.Messages == 3
	})
	purge()
	wantPartial(t, b.Enqueue(t.Context(), queue, messages(1, 10)), 0, 7, "0 messages not sent, 7 rejected", "full")
	wantPartial(t, b.Enqueue(t.Context(), queue, messages(20, 10)), 0, 10, "full")
	purge()
	b.enqueue(t, messages(20, 3)) // over the same connection
}

// TestEachDialBeginsWithTheNextNode has the exact order.
func TestSeveralHosts(t *testing.T) {
	t.Parallel()
	brokerURL := services.RabbitMQ(t)
	address, dials := droppingServer(t)
	b := open(t, strings.Replace(brokerURL, "@", "@"+address+",", 1), amqp.Options{})
	for range 2 {
		if err := b.Check(t.Context(), queue); err != nil {
			t.Fatal(err)
		}
	}
	if dials.Load() == 0 {
		t.Error("no connection has tried the first host")
	}
}

// droppingServer closes every connection at once, like a load balancer without a server.
func droppingServer(t *testing.T) (address string, dials *atomic.Int64) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	dials = new(atomic.Int64)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			dials.Add(1)
			conn.Close()
		}
	}()
	return listener.Addr().String(), dials
}

// Retries open at most one connection per second.
func TestEnqueueLimitsConnections(t *testing.T) {
	t.Parallel()
	address, dials := droppingServer(t)
	b := open(t, "amqp://user:secret@"+address, amqp.Options{})
	begun := time.Now()
	for range 1000 {
		wantPartial(t, b.Enqueue(t.Context(), queue, messages(1, 2)), 2, 0, address)
	}
	if n, limit := dials.Load(), 1+int64(time.Since(begun)/time.Second); n > limit {
		t.Errorf("%d connections, want at most %d", n, limit)
	}
}

func TestClose(t *testing.T) {
	t.Parallel()
	b := setup(t, amqp.Options{}, "")
	b.enqueue(t, messages(1, 1))
	if _, err := b.Depth(t.Context(), queue); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	}
	wantPartial(t, b.Enqueue(t.Context(), queue, messages(1, 2)), 2, 0, "closed by this program")
	_, err := b.Depth(t.Context(), queue)
	wantError(t, err, "closed by this program")
}
