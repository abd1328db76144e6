package waybill

import (
	"errors"
	"fmt"
	"slices"
)

// Remove deletes a receiver with the deploy. Call it in place of the receiver's declaration, in a program that runs a relay
// or a worker. Without it, a deleted receiver looks like one whose worker is down, so its events keep waiting.
//
// The receiver is removed within a minute of the start, or as soon after that as no running process declares it. Its
// waiting deliveries are cancelled, and if some of them were due before the deploy, the status reports those until you
// retry or dismiss them.
//
// Remove acts only once for a name, so a forgotten call can't delete a receiver that has come back. It does nothing if the
// name belongs to another service, or if another service declares it too. You can delete the call in a later release.
func (r *Registry) Remove(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := checkName("key", key)
	if err == nil && r.find(key) != nil {
		err = errRemovedAndDeclared
	}
	if err != nil {
		r.fail(fmt.Errorf("remove receiver %q: %w", key, err))
		return
	}
	r.removed = append(r.removed, key)
}

var errRemovedAndDeclared = errors.New("the program both declares and removes it: delete one of the two")

// Removed returns the keys that [Registry.Remove] was given.
func (r *Registry) Removed() []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Clip(r.removed)
}
