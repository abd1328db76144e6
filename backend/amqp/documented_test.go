package amqp

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/documented"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	documented.CompareLimits(t, "amqp", map[string]int64{
		"body in the outbox for RabbitMQ 3":  maxBody3,
		"body in the outbox for RabbitMQ 4":  maxBody4,
		"headers in the outbox for RabbitMQ": maxHeaders,
		"names in the outbox for RabbitMQ":   maxText,
	})
}
