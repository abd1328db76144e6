package amqp_test

import (
	"testing"

	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/loopback"
)

func TestConsumeWithoutSlots(t *testing.T) {
	t.Parallel()
	b := open(t, "amqp://"+loopback.Closed(), amqp.Options{})
	wantError(t, b.Consume(t.Context(), queue, 0, nil), "0 slots")
}
