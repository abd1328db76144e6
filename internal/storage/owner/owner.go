// Package owner gives each store one owner in a process. It holds everything that the store's relays and workers share,
// so the cost of an idle program doesn't grow with its lanes. Each part belongs to the package that calls Join for it:
//
//   - heartbeat: the writer of the heartbeats.
//   - relay: the latest readings of the lanes and of the running processes.
//   - feature: which relay runs each StoreService.
//   - incoming: which Firer fires the events that were inserted with SQL.
//   - executor: the connections for OnTx receivers, which the lanes divide between them.
//   - quarantine: which kinds of work are proven, and which are on trial.
//
// Programs create each relay and worker from just a store, and start and stop them in any order. So nobody can hand them
// the owner. They look it up by the store that they were given, and it exists for as long as any of them uses it.
//
// A wrapper has a different owner than the store inside it, because shared work must not bypass the methods that it
// overrides. If a wrapper isn't comparable, we can't recognize it again, so each of its users gets an owner of its own.
// State that belongs to the store behind all wrappers, and lasts as long as that does, goes in sqldb.Remembered.
package owner

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"github.com/waybill-go/waybill/store"
)

var (
	mu     sync.Mutex
	owners = map[store.Store]owner{}
)

// An owner has at most one part of each type.
type owner map[reflect.Type]*part

type part struct {
	value func() any // creates it on the first call, so that this doesn't happen under the lock of all stores
	users int
}

// Join returns the T of a store's owner, and calls create if it doesn't have one. Use a type of your own package. leave
// reports whether the caller was the last user, who has to stop whatever create has started.
func Join[T any](st store.Store, create func() T) (value T, leave func() (last bool)) {
	if !reflect.ValueOf(st).Comparable() {
		return create(), func() bool { return true }
	}
	kind := reflect.TypeFor[T]()
	mu.Lock()
	if owners[st] == nil {
		owners[st] = owner{}
	}
	o := owners[st]
	if o[kind] == nil {
		o[kind] = &part{value: sync.OnceValue(func() any { return create() })}
	}
	p := o[kind]
	p.users++
	mu.Unlock()

	return p.value().(T), func() bool {
		mu.Lock()
		defer mu.Unlock()
		p.users--
		if p.users == 0 {
			delete(o, kind)
		}
		if len(o) == 0 {
			delete(owners, st)
		}
		return p.users == 0
	}
}

// Find returns the T of a store's owner, if anybody is using one.
func Find[T any](st store.Store) (value T, found bool) {
	if !reflect.ValueOf(st).Comparable() {
		return value, false
	}
	mu.Lock()
	p := owners[st][reflect.TypeFor[T]()]
	mu.Unlock()
	if p == nil {
		return value, false
	}
	return p.value().(T), true
}

// Duty is background work that one user of a store does for all. The oldest offer runs, and when it ends, the next one
// takes over. So the work never keeps the context, logger or settings of a user that has stopped. The zero value is
// ready to use.
type Duty[T any] struct {
	mu     sync.Mutex
	offers []*offer[T] // the first one is running
}

type offer[T any] struct {
	by      T
	work    func()
	running sync.WaitGroup
}

// Offer calls work in a new goroutine once all earlier offers have ended, unless ctx has ended by then. withdraw ends
// the context of work, and waits for it if it has begun.
func (d *Duty[T]) Offer(ctx context.Context, by T, work func(context.Context)) (withdraw func()) {
	ctx, cancel := context.WithCancel(ctx)
	o := &offer[T]{by: by, work: func() {
		if ctx.Err() == nil {
			work(ctx)
		}
	}}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.offers = append(d.offers, o)
	if len(d.offers) == 1 {
		d.start(o)
	}
	return func() {
		cancel()
		d.mu.Lock()
		if i := slices.Index(d.offers, o); i > 0 {
			d.offers = slices.Delete(d.offers, i, i+1)
		}
		d.mu.Unlock()
		o.running.Wait()
	}
}

// start needs the lock.
func (d *Duty[T]) start(o *offer[T]) {
	o.running.Go(func() {
		o.work()
		d.mu.Lock()
		defer d.mu.Unlock()
		d.offers = slices.Delete(d.offers, 0, 1)
		if len(d.offers) > 0 {
			d.start(d.offers[0])
		}
	})
}

// Holder returns who is doing the work now.
func (d *Duty[T]) Holder() (by T, found bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.offers) == 0 {
		return by, false
	}
	return d.offers[0].by, true
}
