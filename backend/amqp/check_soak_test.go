//go:build soak

package amqp_test

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/engine/ready"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestCheckDuringAlarm(t *testing.T) {
	t.Parallel()
	node := services.OwnRabbitMQ(t)
	b, relay := open(t, node.URL, amqp.Options{}), ready.As(t.Context(), ready.Relay)
	node.Eval(`rabbit_disk_monitor:set_disk_free_limit("90000GB")`)
	poll.Until(t, "the alarm begins", func() bool { return ready.IsBusy(b.Check(relay, queue)) })
	for range 20 {
		wantError(t, b.Check(relay, queue), "accepts no messages", "disk")
	}
	if err := b.Check(ready.As(t.Context(), ready.Worker), queue); err != nil {
		t.Errorf("a worker: %v", err)
	}
	isZero := func(expression string) bool { return strings.TrimSpace(node.Eval(expression)) == "0" }
	poll.Until(t, "no blocked connection is left", func() bool { return isZero(`length(rabbit_networking:local_connections())`) })
	node.Eval(`rabbit_disk_monitor:set_disk_free_limit("50MB")`)
	poll.Until(t, "the alarm ends", func() bool { return b.Check(relay, queue) == nil })
	if !isZero(`lists:sum([maps:get(messages_unroutable_dropped_total, C, 0) || C <- maps:values(rabbit_global_counters:overview())])`) {
		t.Error("RabbitMQ counted a dropped message")
	}
}
