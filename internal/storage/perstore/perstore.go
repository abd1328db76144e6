// Package perstore lets the relays, workers and services of one store share work in a process. So the idle
// cost of a program does not grow with its lanes.
package perstore

import (
	"context"
	"reflect"
	"sync"

	"github.com/waybill-go/waybill/store"
)

// Values has one T for each store that is in use. The zero value is ready to use.
type Values[T any] struct {
	mu      sync.Mutex
	byStore map[store.Store]*entry[T]
}

type entry[T any] struct {
	value T
	users int
}

// Join returns the value of a store, and calls create for its first user. leave reports whether the
// caller was the last one.
func (v *Values[T]) Join(st store.Store, create func() T) (value T, leave func() (last bool)) {
	if !reflect.ValueOf(st).Comparable() {
		return create(), func() bool { return true }
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.byStore == nil {
		v.byStore = map[store.Store]*entry[T]{}
	}
	e := v.byStore[st]
	if e == nil {
		e = &entry[T]{value: create()}
		v.byStore[st] = e
	}
	e.users++
	return e.value, func() bool {
		v.mu.Lock()
		defer v.mu.Unlock()
		if e.users--; e.users == 0 {
			delete(v.byStore, st)
		}
		return e.users == 0
	}
}

// Find returns the value of a store, if it has a user.
func (v *Values[T]) Find(st store.Store) (value T, found bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !reflect.ValueOf(st).Comparable() || v.byStore[st] == nil {
		return value, false
	}
	return v.byStore[st].value, true
}

// Exclusive lets only one caller in a process do a job for each store. The zero value is ready to use.
type Exclusive struct{ taken Values[chan struct{}] }

// Run waits until no other caller works for the store, and then calls work. It returns without a call if
// ctx ends first. So when one relay stops, another one continues its work.
func (e *Exclusive) Run(ctx context.Context, st store.Store, work func()) {
	taken, leave := e.taken.Join(st, func() chan struct{} { return make(chan struct{}, 1) })
	defer leave()
	select {
	case taken <- struct{}{}:
		defer func() { <-taken }()
		work()
	case <-ctx.Done():
	}
}
