package amqp

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

// Small messages share their statements. With several megabytes in one, PostgreSQL would write them to temporary files.
func TestBudgetOfAnInboxTransaction(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for size, want := range map[int]int{200: 100, 10_000: 100, 100_000: 11, 5 << 20: 1} {
			r := &inboxReader{deliveries: make(chan amqp.Delivery, inboxPrefetch)}
			message := amqp.Delivery{Body: make([]byte, size)}
			for range inboxPrefetch {
				r.deliveries <- message
			}
			if got := len(r.gather(message)); got != want {
				t.Errorf("a transaction has %d messages of %d bytes, want %d", got, size, want)
			}
		}
	})
}
