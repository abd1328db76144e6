//go:build system || soak

package amqp_test

import (
	"context"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/schedule"
)

func TestOutboxPublishesAMessageForEachKey(t *testing.T) {
	t.Parallel()
	onEachStore(t, func(s *shop) {
		waybill.EveryKey(s.store.Info().Registry, "scan", func(customer string, _ time.Time) (waybill.Envelope, error) {
			return s.Event(exchange, "scan.due", true, amqp091.Publishing{Body: []byte(customer)})
		})
		clock := s.store.(stores.Store)
		clock.SetClockOffset(-400 * 24 * time.Hour)
		if err := s.transact(func(ctx context.Context, tx waybill.Tx) error {
			return schedule.Set(ctx, s.store, tx, "scan", "acme", "@yearly")
		}); err != nil {
			s.Fatal(err)
		}
		clock.SetClockOffset(0)
		s.run(s.Outbox)
		if d := s.receive(); string(d.Body) != "acme" || d.RoutingKey != "scan.due" || len(d.MessageId) != 36 {
			s.Errorf("message %+v", d)
		}
		_, err := s.Event(exchange, "scan.due", true, amqp091.Publishing{Expiration: "10s"})
		wantError(s, err, "not a number of milliseconds")
	})
}
