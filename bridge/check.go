package bridge

import (
	"context"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/engine/ready"
	"github.com/waybill-go/waybill/store"
)

// Check returns why Run cannot deliver now, as /readyz does for the commands. It checks the
// permissions in the store and the queue, and that both accept writes.
func Check(ctx context.Context, st store.Store, queue backend.TaskBackend) error {
	if st == nil || queue == nil {
		return errIncomplete
	}
	return needs(st, queue).Check(ctx)
}

func needs(st store.Store, queue backend.TaskBackend) ready.Process {
	process := ready.Process{Store: st, Role: ready.Relay | ready.Worker, Queue: queue, Lanes: map[string]ready.Role{}}
	for lane, options := range st.Info().Registry.Lanes() {
		if !options.External && !options.InRelay {
			process.Lanes[lane] = process.Role
		}
	}
	return process
}
