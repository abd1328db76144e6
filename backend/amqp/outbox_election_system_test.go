//go:build system || soak

package amqp_test

import (
	"slices"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/store"
)

// Release 0.14.0 leaves its messages to the oldest worker of the lane "rabbitmq", and only the first service publishes them.
func TestOnlyTheFirstServiceTakesPartInTheElectionOfThePreviousRelease(t *testing.T) {
	b := postgresBilling(t)
	var st store.Store
	for n, service := range []string{"shop", "billing"} {
		st = b.db.Open(waybill.NewRegistry(service))
		outbox, err := amqp.NewOutbox(st, b.url, amqp.OutboxOptions{Logger: b.options.Logger})
		wantNoError(t, err)
		b.start(outbox.Run)
		b.awaitCount(1, "declaration WHERE name = 'waybill.rabbitmq'")
		b.awaitCount(n+1, "process WHERE kind = 'worker' AND running = 1")
	}
	b.awaitCount(1, "process WHERE kind = 'worker' AND 'rabbitmq' = ANY(lanes)")
	processes, err := st.Processes(t.Context())
	wantNoError(t, err)
	for _, p := range processes {
		if !slices.Equal(p.Lanes, []string{"rabbitmq"}) {
			t.Errorf("this release sees the %s %s in the lanes %q", p.Kind, p.ID, p.Lanes)
		}
	}
}
