package read

import (
	"context"

	"github.com/waybill-go/waybill/store"
)

// Fact is a value that only one kind of problem needs from the store. The problem declares it in its own file, so State
// doesn't need a field for it.
type Fact[T any] struct {
	read func(context.Context, store.Store, *State) (T, error)
}

// Reading is a Fact of any type.
type Reading interface {
	value(context.Context, store.Store, *State) (any, error)
}

// NewFact declares a fact. Its function can use everything in the state except for Queues and other facts.
func NewFact[T any](read func(context.Context, store.Store, *State) (T, error)) *Fact[T] {
	return &Fact[T]{read}
}

func (f *Fact[T]) value(ctx context.Context, st store.Store, s *State) (any, error) {
	return f.read(ctx, st, s)
}

// In returns the value that StateOf has read.
func (f *Fact[T]) In(s *State) T {
	value, ok := s.facts[f].(T)
	if !ok {
		panic("a problem uses a fact that wasn't read: set Reads in the problem's definition")
	}
	return value
}
