// Package many has what a worker and a receiver of waybill.OnMany exchange. Middleware sits between the two, and its
// signature only has room for one delivery and one error.
package many

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
)

type callKey struct{}

// call is what the context of a call carries.
type call struct {
	deliveries any         // a []*D
	narrowed   bool        // the program has chosen one of the deliveries
	doubt      func(error) // nil outside the receiver
}

func callOf(ctx context.Context) *call {
	c, _ := ctx.Value(callKey{}).(*call)
	return c
}

// With returns a context with all deliveries of a call. D is waybill.Delivery, whose package imports this one.
func With[D any](ctx context.Context, deliveries []*D) context.Context {
	return context.WithValue(ctx, callKey{}, &call{deliveries: deliveries})
}

// From returns a copy of the list that With was given, or nil.
func From[D any](ctx context.Context) []*D {
	c := callOf(ctx)
	if c == nil {
		return nil
	}
	return slices.Clone(c.deliveries.([]*D))
}

// Narrow returns a context that stands for a single delivery, although From still returns all of them.
func Narrow(ctx context.Context) context.Context {
	c := callOf(ctx)
	if c == nil {
		return ctx
	}
	return context.WithValue(ctx, callKey{}, &call{deliveries: c.deliveries, narrowed: true})
}

// Several returns the deliveries that ctx stands for, or nil unless there is more than one. Code that asks for the
// current delivery has to check this first, because the first delivery of a call says nothing about the others. It must
// not change the list.
func Several[D any](ctx context.Context) []*D {
	if c := callOf(ctx); c != nil && !c.narrowed && len(c.deliveries.([]*D)) > 1 {
		return c.deliveries.([]*D)
	}
	return nil
}

// unclearError is the error of Unclear.
type unclearError struct{ text string }

func (e *unclearError) Error() string { return e.text }

// Unclear returns an error that no single event can be blamed for, and that can't occur once an event is alone. The
// events run again in smaller calls, without a wait and without using up an attempt. The error doesn't wrap its
// arguments, because a mark such as waybill.Permanent might then apply to the wrong event.
func Unclear(format string, args ...any) error { return &unclearError{fmt.Sprintf(format, args...)} }

// IsUnclear reports whether err is or wraps an error of Unclear.
func IsUnclear(err error) bool {
	_, is := errors.AsType[*unclearError](err)
	return is
}

// Watch is With for the receiver's own context. Once the receiver has returned, doubted returns what Doubt was given.
func Watch[D any](ctx context.Context, deliveries []*D) (_ context.Context, doubted func() error) {
	var reason atomic.Value
	ctx, cancel := context.WithCancelCause(ctx) // otherwise it ends with the run, because a middleware may still need it
	doubt := func(err error) {
		reason.Store(err)
		cancel(err)
	}
	return context.WithValue(ctx, callKey{}, &call{deliveries: deliveries, doubt: doubt}), func() error {
		err, _ := reason.Load().(error)
		return err
	}
}

// Doubt is for a function that has no right answer for all of Several's deliveries, and returns an Unclear error for it.
// If the receiver has called that function, the call fails with this error even if the receiver ignores it, and its
// context is cancelled, so that it doesn't act on the missing answer.
func Doubt(ctx context.Context, text string) error {
	err := Unclear("%s", text)
	if c := callOf(ctx); c.doubt != nil {
		c.doubt(err)
	}
	return err
}

// Failures is the error of a call that says which of its deliveries have failed.
type Failures struct {
	ByIndex map[int]error // never empty
}

// First returns the lowest index.
func (f *Failures) First() int { return slices.Min(slices.Collect(maps.Keys(f.ByIndex))) }

func (f *Failures) Error() string {
	return fmt.Sprintf("%d of the call's events failed, the first at index %d: %v", len(f.ByIndex), f.First(), f.ByIndex[f.First()])
}
