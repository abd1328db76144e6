package web

import (
	"context"
	"errors"
	"regexp"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
)

// failInOutbox declares an Outbox's receiver, and lets two of its tasks or messages fail. Their texts have our own nouns.
func (b *testBundle) failInOutbox(key string) {
	b.store.Info().Registry.Add(waybill.Receiver{
		Key: key, Event: key, Options: waybill.Options{Lane: "outbox", MaxAttempts: 1, Lease: time.Minute},
		Run: func(context.Context, *waybill.Delivery) error { return errors.New("no receiver for the delivery") },
	})
	headers := map[string]string{stored.AsynqHeader: `{"id":"a","type":"email:delivery"}`, "type": "email:delivery"}
	b.fire(2, waybill.Event{Name: key, Payload: []byte("{}"), Headers: headers})
	b.work()
	time.Sleep(2 * time.Minute)
}

var (
	ownNouns = regexp.MustCompile(`(?i).{0,30}(deliver(y|ies)|receiver).{0,30}`)
	// These are the user's texts, the names of a delivery's number, and parts of commands.
	keptNouns = regexp.MustCompile(`email:delivery|no receiver for the delivery|Delivery (Status|id)|--receiver|--wait delivery`)
)

func TestPagesOfAnOutboxUseItsNouns(t *testing.T) {
	for key, says := range map[string]struct{ tabs, problem string }{
		stored.AsynqOutbox("bulk"): {"Overview Tasks Errors Queues", "2 tasks in queue bulk"},
		stored.RabbitMQOutbox:      {"Overview Messages Errors Outboxes", "2 messages in waybill.rabbitmq"},
	} {
		t.Run(key, func(t *testing.T) {
			inBubble(t, func(b *testBundle) {
				b.store = sqlitetest.Memory(b.t, waybill.NewRegistry("shop"))
				b.failInOutbox(key)
				b.serve(withoutDeclarations{b.store}) // as with "bridge ui"
				for _, path := range []string{
					"deliveries", "", "receivers", "receiver?name=" + key, "errors", "delivery/1", "event/1", "limits",
					"limits?receiver=" + key, "limit?receiver=" + key, "pause?receiver=" + key,
					"retry?receiver=" + key, "retry?id=1", "cancel?q=status:failed",
				} {
					page := b.get("ada", path)
					b.shows(page, 200, says.tabs)
					for _, text := range ownNouns.FindAllString(keptNouns.ReplaceAllString(page.text(), ""), -1) {
						b.t.Errorf("the page %q says %q", path, text)
					}
				}
				b.shows(b.get("rita", ""), 200, says.problem+" failed for good")
				for _, path := range []string{"errors", "api/errors", "receiver?name=" + key} {
					b.shows(b.get("rita", path), 200, "email:delivery")
					b.shows(b.get("ada", path), 200, "no receiver for the")
				}
			})
		})
	}
}

func TestQueuesBesideReceivers(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.failInOutbox(stored.AsynqOutbox("bulk"))
		b.shows(b.get("rita", ""), 200, "Overview Deliveries Errors Receivers and queues", "Deliveries in the last hour", "2 tasks in queue bulk")
		b.shows(b.get("rita", "receiver?name=bulk"), 200, "Tasks in the last hour", "This queue isn't ordered")
		b.shows(b.get("rita", "receiver?name=crm.notify"), 200, "Deliveries in the last hour", "This receiver isn't ordered")
		b.shows(b.get("rita", "deliveries?q=queue:bulk"), 200, "Tasks · Waybill", "Queue and type")
		b.shows(b.get("rita", "deliveries"), 200, "Deliveries · Waybill", "Receiver and event")
	})
}
