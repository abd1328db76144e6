// Package hint has the values that Waybill passes through a program's own queue or receiver. Those implement a small
// interface that stays open, so a context is the only way through them.
//
// Don't add a hint for a store. Add a field to its request, or a method to store.Store.
package hint

import (
	"context"
)

// Hints are further arguments of a call. The zero value of each field asks for the plain behaviour.
type Hints struct {
	// Roles says which rights the Check of a store or queue tries. It is nil if the caller does not say.
	// See package ready.
	Roles *Roles

	// Reporter gets what only the Consume of a queue can see. It belongs to package heartbeat.
	Reporter any

	// Stopping is closed when the worker of a receiver begins to stop. The receiver's context does not
	// show that, because it lasts until the end of the drain.
	Stopping <-chan struct{}
}

// Roles are the jobs of a process that need rights.
type Roles struct{ Relay, Worker bool }

type key struct{}

// From returns the hints of a context.
func From(ctx context.Context) Hints {
	if hints, ok := ctx.Value(key{}).(*Hints); ok {
		return *hints
	}
	return Hints{}
}

// With returns a context that has the hints of ctx, as changed by set.
func With(ctx context.Context, set func(*Hints)) context.Context {
	hints := From(ctx)
	set(&hints)
	return context.WithValue(ctx, key{}, &hints)
}

// ForReceiver returns the context of a run. It drops the hints for the worker's own calls, because a
// receiver can pass its context to a store, a queue or another worker.
func ForReceiver(ctx context.Context, stopping <-chan struct{}) context.Context {
	return context.WithValue(ctx, key{}, &Hints{Stopping: stopping})
}
