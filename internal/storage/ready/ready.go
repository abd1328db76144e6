// Package ready has what stores and queues need to check whether a process can deliver. Package launch
// calls these checks.
//
// Relays and workers need different rights. The role is in the context of Check, so that it passes
// through types that wrap a store or a queue.
package ready

import (
	"context"
	"errors"

	"github.com/waybill-go/waybill/internal/ambient/hint"
)

// Role is a set of Relay and Worker. The empty set needs no rights.
type Role uint8

// The roles of a process that delivers.
const (
	Relay Role = 1 << iota
	Worker
)

// Has reports whether the sets have a role in common.
func (r Role) Has(other Role) bool { return r&other != 0 }

// As returns the context for a Check that tries what a role needs.
func As(ctx context.Context, role Role) context.Context {
	roles := &hint.Roles{Relay: role.Has(Relay), Worker: role.Has(Worker)}
	return hint.With(ctx, func(h *hint.Hints) { h.Roles = roles })
}

// RoleOf returns the role for the check of a store. It is empty in programs that only fire or read.
func RoleOf(ctx context.Context) (role Role) {
	roles := hint.From(ctx).Roles
	if roles != nil && roles.Relay {
		role |= Relay
	}
	if roles != nil && roles.Worker {
		role |= Worker
	}
	return role
}

// TryQueue calls try with each role of the context. Without As, one working role is enough.
func TryQueue(ctx context.Context, try func(Role) error) error {
	if hint.From(ctx).Roles == nil {
		if err := try(Relay); err != nil && try(Worker) != nil {
			return err
		}
	}
	for _, role := range []Role{Worker, Relay} { // a relay's Busy must not hide another error
		if RoleOf(ctx).Has(role) {
			if err := try(role); err != nil {
				return err
			}
		}
	}
	return nil
}

// Busy is the error of a server that cannot do all of its work now, as when it is full or locked.
// The process is not ready. It still starts, because its workers can empty a full server.
type Busy struct{ Err error }

func (b Busy) Error() string { return b.Err.Error() }
func (b Busy) Unwrap() error { return b.Err }

// IsBusy reports whether err is a Busy.
func IsBusy(err error) bool { return errors.As(err, new(Busy)) }
