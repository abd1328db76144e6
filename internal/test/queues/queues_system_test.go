//go:build system || soak

package queues_test

import (
	"log/slog"
	"testing"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// RabbitMQ's client always reads its socket, so it doesn't work in simulated time.
func TestMainJobOnRabbitMQ(t *testing.T) {
	t.Parallel()
	for _, kind := range []stores.Kind{{Name: "postgres", New: stores.Postgres}, {Name: "mysql", New: stores.MySQL}} {
		t.Run(kind.Name, func(t *testing.T) {
			t.Parallel()
			deliverOrders(t, kind.New(t, patient), func() (backend.TaskBackend, error) {
				return amqp.Open(services.RabbitMQ(t), amqp.Options{Logger: slog.New(slog.DiscardHandler)})
			})
		})
	}
}
