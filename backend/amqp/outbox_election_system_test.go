//go:build system || soak

package amqp_test

import (
	"slices"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/store"
)

func TestEachServiceElectsItsOwnPublisher(t *testing.T) {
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
	b.awaitCount(2, "process WHERE kind = 'worker' AND 'rabbitmq' = ANY(lanes)")

	// In release 0.15.0, the second service's publisher writes this lane, and it has to take part in the same election.
	wantNoError(t, st.Heartbeat(t.Context(), store.Process{ID: "host:1:aa", Kind: "worker", Lanes: []string{"rabbitmq@apart"}}))
	processes, err := st.Processes(t.Context())
	wantNoError(t, err)
	for _, p := range processes {
		if !slices.Equal(p.Lanes, []string{"rabbitmq"}) {
			t.Errorf("the %s %s is in the lanes %q", p.Kind, p.ID, p.Lanes)
		}
	}
}
