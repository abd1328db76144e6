package heartbeat

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/relayed"
	"github.com/waybill-go/waybill/store"
)

// maxFired limits the names in a heartbeat, because a producer can put an id into each name.
const maxFired = 500

// fired has the names of events for each program that writes heartbeats. The key is its registry, because each
// transaction has a store of its own.
var fired sync.Map

type firedNames struct {
	sync.Mutex
	recent
	byApplication atomic.Bool
}

// Fired records an event for store.QueueState.Fired. An event counts for the program that has planned it.
func Fired(ctx context.Context, registry *waybill.Registry, plan *waybill.Plan) {
	if value, found := fired.Load(registry); found && plan.Suppressed == "" && !relayed.From(ctx).Planned {
		names := value.(*firedNames)
		if firing := relayed.From(ctx); !firing.OwnTransaction && !firing.OnBehalf && waybill.DeliveryFrom(ctx) == nil {
			names.byApplication.Store(true)
		}
		names.Lock()
		defer names.Unlock()
		if len(names.recent) < maxFired {
			names.add(plan.Event.Name, 24*time.Hour)
		}
	}
}

// ApplicationHasFired reports whether the program has fired an event outside its relays and receivers.
func ApplicationHasFired(registry *waybill.Registry) bool {
	value, found := fired.Load(registry)
	return found && value.(*firedNames).byApplication.Load()
}

// addFired adds the names to a row. Its first call for a registry begins to collect them.
func addFired(registry *waybill.Registry, row *store.Process) {
	value, _ := fired.LoadOrStore(registry, &firedNames{})
	names := value.(*firedNames)
	names.Lock()
	defer names.Unlock()
	if all := names.names(); len(all) > 0 {
		row.Queue = cmp.Or(row.Queue, &store.QueueState{})
		row.Queue.Fired = all
	}
}
