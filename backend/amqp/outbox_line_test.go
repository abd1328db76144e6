package amqp

import (
	"log/slog"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

// Otherwise the first message would either fail for good within an hour, or hold up its route for an hour.
func TestFailedRouteIsProbedWithoutUsingUpAttempts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, broker := waybilltest.SQLite(t, waybill.NewRegistry("shop")), new(peer)
		outbox, err := NewOutbox(st, "amqp://peer", OutboxOptions{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		st.Info().Registry.Receiver(outboxName).Backoff = waybill.Backoff{Base: time.Hour, Max: time.Hour}
		broker.alter = func(method uint32, answer []byte) ([]byte, time.Duration) {
			if method == methodPublish {
				answer[10] = 120 // basic.nack, as for a full queue
			}
			if method == methodQueue {
				answer[15] = 1 // the number of its messages
			}
			return answer, 0
		}
		connection := broker.open(t, "amqp")
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() { _ = outbox.runOn(t.Context(), connection) })
		for range 3 {
			if err := outbox.PublishNow(t.Context(), "", "mails", false, false, amqp.Publishing{}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(100 * time.Second)
		}
		if attempts, err := st.History(t.Context(), store.HistoryFilter{}); len(attempts) != 1 {
			t.Errorf("%d attempts, want only the first message's first one: %v", len(attempts), err)
		}
		broker.mu.Lock()
		broker.alter = nil
		broker.mu.Unlock()
		time.Sleep(longestRouteWait + 10*time.Second)
		if rows, err := st.Deliveries(t.Context(), store.Filter{Status: waybill.Succeeded}); len(rows) != 3 {
			t.Errorf("%d of 3 messages have been published: %v", len(rows), err)
		}
	})
}

// The queue holds 50 messages, and its consumer takes one every 4 ms.
func TestFullQueueIsFilledAsFastAsItIsEmptied(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const total, capacity, each = 300, 50, 4 * time.Millisecond
		st, broker := waybilltest.SQLite(t, waybill.NewRegistry("shop")), new(peer)
		outbox, err := NewOutbox(st, "amqp://peer", OutboxOptions{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		for range total {
			if err := outbox.PublishNow(t.Context(), "", "mails", false, false, amqp.Publishing{}); err != nil {
				t.Fatal(err)
			}
		}
		var emptyAt time.Time
		broker.alter = func(method uint32, answer []byte) ([]byte, time.Duration) {
			switch backlog := max(time.Until(emptyAt), 0); {
			case method == methodQueue:
				answer[15] = byte(backlog / each)
			case method == methodPublish && backlog >= capacity*each:
				answer[10] = 120 // basic.nack
			case method == methodPublish:
				emptyAt = time.Now().Add(backlog + each)
			}
			return answer, 0
		}
		connection := broker.open(t, "amqp")
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() { _ = outbox.runOn(t.Context(), connection) })
		time.Sleep(total*each + 500*time.Millisecond)
		if rows, err := st.Deliveries(t.Context(), store.Filter{Status: waybill.Succeeded, Limit: -1}); len(rows) != total {
			t.Errorf("%d of %d messages have been published: %v", len(rows), total, err)
		}
		if attempts, err := st.History(t.Context(), store.HistoryFilter{Limit: 2 * total}); len(attempts) != total {
			t.Errorf("%d attempts for %d messages: %v", len(attempts), total, err)
		}
	})
}
