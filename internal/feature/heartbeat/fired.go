package heartbeat

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/relayed"
)

// fired has an *atomic.Bool for each program that writes heartbeats. The key is its registry, because each transaction
// has a store of its own.
var fired sync.Map

// Fired notes an event for ApplicationHasFired.
func Fired(ctx context.Context, registry *waybill.Registry, plan *waybill.Plan) {
	if value, found := fired.Load(registry); found && plan.Suppressed == "" {
		firing := relayed.From(ctx)
		if !firing.Planned && !firing.OwnTransaction && !firing.OnBehalf && waybill.DeliveryFrom(ctx) == nil {
			value.(*atomic.Bool).Store(true)
		}
	}
}

// ApplicationHasFired reports whether the program has fired an event outside its relays and receivers.
func ApplicationHasFired(registry *waybill.Registry) bool {
	value, found := fired.Load(registry)
	return found && value.(*atomic.Bool).Load()
}
