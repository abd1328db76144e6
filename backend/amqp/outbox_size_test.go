package amqp

import (
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/memstore"
)

func TestBodiesAboveTheServersLimitDelayNoOthers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const each, limit = 20, 100
		database := memstore.New(t, waybill.NewRegistry("shop"))
		outbox, err := NewOutbox(database, "amqp://peer")
		if err != nil {
			t.Fatal(err)
		}
		broker, _ := startReplica(t, database)
		setLimit := func(bytes uint64) {
			broker.mu.Lock()
			defer broker.mu.Unlock()
			broker.maxBody = bytes
		}
		setLimit(limit)
		for i := range 2 * each {
			if err := outbox.PublishNow(t.Context(), "", "mails", false, false, amqp.Publishing{Body: make([]byte, limit+i%2)}); err != nil {
				t.Fatal(err)
			}
		}
		unsent := func(want int) {
			t.Helper()
			n := 0
			for _, row := range database.Rows() {
				if row.Status == string(waybill.Succeeded) {
					continue
				}
				if n++; row.Attempts != 1 || !strings.Contains(row.LastError, "raise its max_message_size") {
					t.Fatalf("a message has had %d attempts, with the error %q", row.Attempts, row.LastError)
				}
			}
			if n != want {
				t.Errorf("%d messages are unsent, want %d", n, want)
			}
		}
		time.Sleep(time.Minute)
		if n := broker.count(methodOpen); n != 2 {
			t.Errorf("the Outbox has connected %d times, want twice", n)
		}
		unsent(each)

		setLimit(limit + 1)
		time.Sleep(time.Minute)
		unsent(0)
	})
}
